// No change opens an HTTP route unless a label says so. All of this runs inside the write of the change.

import { EngineError } from "../../../lib/base/errors.ts";
import { routingLabel, signInLabel, withLabelsOf } from "../../../lib/base/labels/protecting.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { Draft, RollbackPlan, View } from "../../../swarm/shared/mod.ts";
import { formerRoutesIn } from "./former-records.ts";
import { describeRefusal } from "./openings.ts";
import { rememberRoutes } from "./remember-routes.ts";
import { type RouteImpact, routeImpact, type ServiceEdit, versionsAt } from "./route-openings.ts";
import { refreshedRoutes, routingIn } from "./routing.ts";

interface RouteVerdict extends RouteImpact {
  readonly edit: ServiceEdit;
  /** Why the edit is refused; undefined if it is not. */
  readonly violation: string | undefined;
}

/** A removal is never refused. The proxies close what it would open: see closed-routes.ts. */
function routeVerdict(view: View, edit: ServiceEdit): RouteVerdict {
  const impact = routeImpact({ ...routingIn(view), former: formerRoutesIn(view) }, [edit]);
  const refused = impact.openings.filter(({ missing }) => missing.length > 0);
  const isRefused = edit.after !== undefined && refused.length > 0;
  return { ...impact, edit, violation: isRefused ? describeRefusal(refused) : undefined };
}

/** Writes what must be stored with a change of a service, so that later changes open no route. */
function applyRouteVerdict(draft: Draft, { edit, callers, access }: RouteVerdict): void {
  for (const caller of callers) draft.put("service", caller);
  if (access === undefined) return;

  // The draft gets a rollback only afterwards.
  const routing = routingIn(draft);
  using _after = routing.routes.assume(new Map([...versionsAt("after", [edit]), ...callers.map(withId)]));
  rememberRoutes(draft, access, refreshedRoutes(routing));
}

function withId(service: Service): readonly [string, Service] {
  return [service.id, service];
}

/**
 * Completes a write that has just created, updated or removed a service.
 * @throws {EngineError} `conflict` if it opens an HTTP route, and no label says so.
 */
export function protectRoutes(draft: Draft, edit: ServiceEdit): void {
  const verdict = routeVerdict(draft, edit);
  if (verdict.violation !== undefined) throw new EngineError("conflict", verdict.violation);
  applyRouteVerdict(draft, verdict);
}

/**
 * A refusal shall not keep a bad version running, so the present labels stay in a rollback if the previous ones would
 * open a route: first only those of the sign-in, then all of HTTP routing. Other networks can still open one.
 */
export function planRouteRollback(view: View, service: Service, previous: ServiceSpec): RollbackPlan {
  const verdictOn = (spec: ServiceSpec) => routeVerdict(view, { before: service, after: { ...service, spec } });
  let spec = previous;
  let verdict = verdictOn(spec);
  for (const kept of [signInLabel, routingLabel]) {
    const { annotations } = spec;
    if (verdict.violation === undefined || annotations === undefined) break;
    const labels = withLabelsOf(annotations.labels, service.spec?.annotations?.labels ?? {}, kept);
    spec = { ...spec, annotations: { ...annotations, labels } };
    verdict = verdictOn(spec);
  }
  return { spec, violation: verdict.violation, apply: (draft) => applyRouteVerdict(draft, verdict) };
}
