import { EngineError } from "../../base/errors.ts";
import { closedSides, type Participant } from "../../network/mod.ts";
import { type PolicyLock, policyLockKind } from "../../swarm/resources/policy.ts";
import { lockNameOf, lockOf, lockViolation } from "../../swarm/resources/policy-lock.ts";
import type { Draft, View } from "../../swarm/state/objects.ts";
import { workloadIn } from "../../swarm/state/policy.ts";
import type { Service } from "../../wire/gen/swarm_objects_pb.ts";
import { writeResource } from "./resources.ts";

/** Limits the size of a lock whose stack gives each job a new name. */
const maxRemoved = 1000;

/** @throws {EngineError} `conflict` if the change opens a side of a locked stack. */
export function checkLock(view: View, before: Participant | undefined, after: Participant): void {
  const violation = lockViolation(view, { before, after });
  if (violation !== undefined) throw new EngineError("conflict", violation);
}

/** Keeps `docker stack rm` and a deploy of the old file from opening a locked stack. */
export function recordRemoval(draft: Draft, service: Service): void {
  const workload = workloadIn(draft, service);
  const { identity } = workload;
  const lock = lockOf(draft, identity);
  if (lock === undefined) return;
  const others = lock.removed.filter(({ name }) => name !== identity.name);
  const next: PolicyLock = {
    removed: [...others, { name: identity.name, closed: closedSides(workload) }].slice(-maxRemoved),
  };
  writeResource(draft, { kind: policyLockKind.name, name: lockNameOf(identity), json: JSON.stringify(next) });
}
