// The lock of a stack: no change may open a side of its services.
import { closedSides, describeOpening, type Identity, openedSides, type Participant } from "../../network/mod.ts";
import type { Service } from "../../wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../wire/gen/swarm_specs_pb.ts";
import type { View } from "../state/objects.ts";
import { withPolicyOf, workloadIn } from "../state/policy.ts";
import { parseJson, resourceId } from "./kind.ts";
import { type PolicyLock, policyLockKind } from "./policy.ts";

export function lockNameOf({ stack, name }: Identity): string {
  return stack ?? name;
}

export function lockOf(view: Pick<View, "get">, identity: Identity): PolicyLock | undefined {
  const stored = view.get("resource", resourceId(policyLockKind.name, lockNameOf(identity)));
  return stored && (policyLockKind.schema.safeParse(parseJson(stored.spec?.json ?? "")).data ?? { removed: [] });
}

/**
 * Why a lock forbids a change; undefined if none does.
 * @param before undefined for a new service.
 */
export function lockViolation(
  view: Pick<View, "get">,
  { before, after }: { readonly before: Participant | undefined; readonly after: Participant },
): string | undefined {
  const { identity } = before ?? after;
  const lock = lockOf(view, identity);
  if (lock === undefined) return undefined;
  const name = lockNameOf(identity);
  const refusal = (effect: string) =>
    `the network policy of ${name} is locked, and this change would ${effect}. Keep its labels, or run "weft policy unlock ${name}"`;
  if (lockNameOf(after.identity) !== name) return refusal(`move ${identity.name} to another stack`);
  const required = lock.removed.find((one) => one.name === identity.name)?.closed ?? [];
  const opened =
    before === undefined ? required.filter((side) => !closedSides(after).includes(side)) : openedSides(before, after);
  return opened.length === 0 ? undefined : refusal(`open ${describeOpening(identity.name, opened)}`);
}

/**
 * The spec that a rollback leads to. A lock shall not keep a bad version running, so the present rules stay if the
 * previous ones would open a side. Other networks can still open one.
 */
export function rollbackTarget(
  view: Pick<View, "get">,
  service: Service,
  previous: ServiceSpec,
): { readonly spec: ServiceSpec; readonly violation: string | undefined } {
  const before = workloadIn(view, service);
  const target = (spec: ServiceSpec) => ({
    spec,
    violation: lockViolation(view, { before, after: workloadIn(view, { ...service, spec }) }),
  });
  const whole = target(previous);
  return whole.violation === undefined ? whole : target(withPolicyOf(previous, before.labels));
}
