import { EngineError } from "../../base/errors.ts";
import { readAccess } from "../../http-routing/mod.ts";
import { closedSides, type Participant } from "../../network/mod.ts";
import { type PolicyLock, policyLockKind } from "../../swarm/resources/policy.ts";
import { lockNameOf, lockOf, lockViolation, routeVerdict } from "../../swarm/resources/policy-lock.ts";
import type { Draft, View } from "../../swarm/state/objects.ts";
import { workloadIn } from "../../swarm/state/policy.ts";
import { routingObjectsIn, routingState } from "../../swarm/state/route-openings.ts";
import type { Service } from "../../wire/gen/swarm_objects_pb.ts";
import { writeResource } from "./resources.ts";

/** Limits the size of a lock whose stack gives each job a new name. */
const maxRemoved = 1000;

/** @throws {EngineError} `conflict` if the change opens a side of a locked stack. */
export function checkLock(view: View, before: Participant | undefined, after: Participant): void {
  const violation = lockViolation(view, { before, after });
  if (violation !== undefined) throw new EngineError("conflict", violation);
}

/**
 * Completes a write that has just created, updated or removed a service.
 * @throws {EngineError} `conflict` if it opens an HTTP route of a locked stack.
 */
export function protectRoutes(draft: Draft, { id, before }: { readonly id: string; readonly before?: Service }): void {
  const { violation, callers } = routeVerdict(draft, { before, after: draft.get("service", id) });
  if (violation !== undefined) throw new EngineError("conflict", violation);
  for (const caller of callers) draft.put("service", caller);
}

/** Keeps `docker stack rm` and a deploy of the old file from opening a locked stack. */
export function recordRemoval(draft: Draft, service: Service): void {
  const workload = workloadIn(draft, service);
  const { identity } = workload;
  const lock = lockOf(draft, identity);
  if (lock === undefined) return;
  const others = lock.removed.filter(({ name }) => name !== identity.name);
  const { requested } = readAccess(service, routingState(routingObjectsIn(draft)));
  const routers = requested.some(({ guards }) => guards.length > 0) ? requested : undefined;
  const next: PolicyLock = {
    removed: [...others, { name: identity.name, closed: closedSides(workload), routers }].slice(-maxRemoved),
  };
  writeResource(draft, { kind: policyLockKind.name, name: lockNameOf(identity), json: JSON.stringify(next) });
}
