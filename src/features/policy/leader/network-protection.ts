// `docker stack rm` removes a stack's networks, whose rules `weft policy network` may have set. They return only with a
// label that says who may connect.

import { policyLabels } from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { isLifted, liftingAdvice, liftingLabel, protects } from "../../../lib/base/labels/protecting.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import type { Network } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { Draft } from "../../../swarm/shared/mod.ts";
import { formerLabelsOf, writeFormerLabels } from "./former-labels.ts";

/** Completes the creation or removal of a network. @throws {EngineError} `conflict` if it returns without its rules. */
export function protectNetwork(draft: Draft, { before, after }: Record<"before" | "after", Network | undefined>): void {
  const { name = "", labels = {} } = (before ?? after)?.spec?.annotations ?? {};
  const stack = labels[stackLabel];
  if (stack === undefined) return;
  const former = formerLabelsOf(draft, stack);
  const others = former.networks.filter((one) => one !== name);
  if (after === undefined) {
    const isClosed = protects(labels, policyLabels.from) && !isLifted(labels, policyLabels.mode);
    if (isClosed) writeFormerLabels(draft, stack, { ...former, networks: [...others, name] });
  } else if (former.networks.includes(name)) {
    if (!Object.hasOwn(labels, policyLabels.from)) {
      const found = `network ${name} was protected when it was removed, and this change would open it to all callers`;
      throw new EngineError("conflict", `${found}. ${liftingAdvice([liftingLabel(policyLabels.from)])}`);
    }
    writeFormerLabels(draft, stack, { ...former, networks: others });
  }
}
