// Tells clients which HTTP routes a change of services opens or stops.

import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { Call } from "../../../lib/api/call.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { keptProtectionNotes } from "../../../lib/base/labels/protecting.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { UpdateStatus_UpdateState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { RouteModules, ServiceChange } from "../../../swarm/feature/mod.ts";
import { byName } from "../../../swarm/shared/mod.ts";
import {
  affectsRoutes,
  describeRefusal,
  describeRouteOpening,
  factsOf,
  forecastRoutes,
  foreignAliasWarnings,
  formerRoutesIn,
  ignoredRouters,
  isRouted,
  misspeltSignIns,
  ownerOf,
  portsAroundGuards,
  type Routing,
  readAccess,
  routeImpact,
  routingIn,
  versionsAt,
} from "../mod.ts";
import { httpOpeningsBody } from "./bodies.ts";
import { routeRefusal } from "./route-policy.ts";

/** The warnings for a change that has been made. The leader's write has found its openings too, but Docker's protocol returns only the service. */
export function protectionWarnings(change: ServiceChange, modules: RouteModules): readonly string[] {
  const { before, after } = change;
  if (!isRouted(after) && !affectsRoutes(before, after)) return [];
  const swarm = routingIn(modules.swarm.control().view());
  const labels = after.spec?.annotations?.labels ?? {};
  return [
    ...routeImpact(swarm, [change]).openings.map(describeRouteOpening),
    ...foreignAliasWarnings(readAccess(after, factsOf(swarm))),
    ...misspeltSignIns(labels),
    ...ignoredRouters(labels),
  ];
}

/** Names the protecting labels that a rollback has kept. */
export function rollbackWarnings({ before, after }: ServiceChange): readonly string[] {
  if (after.updateStatus?.state !== UpdateStatus_UpdateState.ROLLBACK_STARTED) return [];
  return keptProtectionNotes(before?.previousSpec?.annotations?.labels ?? {}, after.spec?.annotations?.labels ?? {});
}

export async function previewOpenings(call: Call, modules: RouteModules) {
  const { services, removed } = decodeBody(httpOpeningsBody, await call.json(), "changes of services");
  const view = modules.swarm.control().view();
  const storedAs = (name: string) => view.find(byName.service, name)[0];
  const meta = { createdAt: timestampFromDate(modules.clock.wall()) };
  const written = services.map((body) => {
    const spec = modules.parseServiceSpec(body);
    const name = spec.annotations?.name ?? "";
    const before = storedAs(name);
    return { before, after: { ...(before ?? create(ServiceSchema, { id: `new ${name}`, meta })), spec } };
  });
  const swarm = routingIn(view);
  const secrets = new Map(written.flatMap(({ after }) => plannedSecretsOf(after)));
  const planned: Routing = {
    routes: swarm.routes,
    networkOf: (id) => swarm.networkOf(id) ?? { name: id, driver: "overlay" },
    secretOf: (name) => swarm.secretOf(name) ?? secrets.get(name),
  };
  const edits = [...written, ...removed.map((name) => ({ before: storedAs(name), after: undefined }))];
  const { openings } = routeImpact({ ...planned, former: formerRoutesIn(view) }, edits);
  const problems = forecastRoutes({ swarm, planned, edits, refusal: routeRefusal(view, { isPlanned: true }) });

  using _after = planned.routes.assume(versionsAt("after", edits));
  const after = factsOf(planned);
  return {
    problems,
    openings: openings.map((one) => ({
      route: one.route,
      service: one.owner.name,
      effect: one.effect,
      refusal: one.missing.length === 0 ? "" : describeRefusal([one]),
    })),
    openPorts: written.flatMap(({ after: service }) =>
      portsAroundGuards(readAccess(service, after)).map((text) => ({ service: ownerOf(service).name, text })),
    ),
  };
}

/** The secrets that a deployment has yet to create, by name. A label may name one as a certificate. */
function plannedSecretsOf(service: Service) {
  const runtime = service.spec?.task?.runtime;
  const labels = { [stackLabel]: ownerOf(service).stack };
  return (runtime?.case === "container" ? runtime.value.secrets : [])
    .filter(({ secretId }) => secretId === "")
    .map(({ secretName: name }) => [name, { id: name, labels }] as const);
}
