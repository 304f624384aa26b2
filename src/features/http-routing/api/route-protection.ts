// Tells clients which HTTP routes a change of services opens or stops.

import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { Call } from "../../../lib/api/call.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { keptProtectionNotes } from "../../../lib/base/labels/protecting.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { type Secret, SecretSchema, type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { UpdateStatus_UpdateState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { RouteModules, ServiceChange } from "../../../swarm/feature/mod.ts";
import {
  affectsRoutes,
  describeRefusal,
  describeRouteOpening,
  type EditedSwarm,
  type FormerRoutes,
  forecastRoutes,
  foreignAliasWarnings,
  formerRoutesKind,
  ignoredRouters,
  isRouted,
  misspeltSignIns,
  ownerOf,
  portsAroundGuards,
  readAccess,
  readRoutingObjects,
  routeImpact,
  routingState,
  servicesAt,
} from "../mod.ts";
import { httpOpeningsBody } from "./bodies.ts";
import { routeRefusal } from "./route-policy.ts";

async function readSwarm({ swarm, networks }: RouteModules): Promise<EditedSwarm> {
  const { services, secrets, networkOf } = await readRoutingObjects(swarm.control(), networks);
  return { services: () => services, secrets: () => secrets, networkOf };
}

export async function readFormerRoutes({
  swarm,
}: Pick<RouteModules, "swarm">): Promise<ReadonlyMap<string, FormerRoutes>> {
  return new Map((await swarm.control().resources(formerRoutesKind)).map(({ name, value }) => [name, value]));
}

/** The warnings for a change that has been made. The leader's write has found its openings too, but Docker's protocol returns only the service. */
export async function protectionWarnings(change: ServiceChange, modules: RouteModules): Promise<readonly string[]> {
  const { before, after } = change;
  if (!isRouted(after) && !affectsRoutes(before, after)) return [];
  const swarm = await readSwarm(modules);
  const labels = after.spec?.annotations?.labels ?? {};
  return [
    ...routeImpact(swarm, [change]).openings.map(describeRouteOpening),
    ...foreignAliasWarnings(readAccess(after, routingState(swarm))),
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
  const swarm = await readSwarm(modules);
  const stored = new Map(swarm.services().map((one) => [ownerOf(one).name, one]));
  const meta = { createdAt: timestampFromDate(modules.clock.wall()) };
  const written = services.map((body) => {
    const spec = modules.parseServiceSpec(body);
    const name = spec.annotations?.name ?? "";
    const before = stored.get(name);
    return { before, after: { ...(before ?? create(ServiceSchema, { id: `new ${name}`, meta })), spec } };
  });
  const former = await readFormerRoutes(modules);
  const planned: EditedSwarm = {
    ...swarm,
    networkOf: (id) => swarm.networkOf(id) ?? { name: id, driver: "overlay" },
    secrets: () => [...written.flatMap(({ after }) => plannedSecretsOf(after)), ...swarm.secrets()],
    former,
  };
  const edits = [...written, ...removed.map((name) => ({ before: stored.get(name), after: undefined }))];
  const { openings } = routeImpact(planned, edits);
  const after = routingState(planned, servicesAt("after", { services: swarm.services(), edits }));
  return {
    problems: forecastRoutes({
      before: routingState(swarm),
      after,
      edits,
      refusal: await routeRefusal(modules, { isPlanned: true }),
    }),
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

/** The secrets that a deployment has yet to create. A label may name one as a certificate. */
function plannedSecretsOf(service: Service): readonly Secret[] {
  const runtime = service.spec?.task?.runtime;
  const labels = { [stackLabel]: ownerOf(service).stack };
  return (runtime?.case === "container" ? runtime.value.secrets : [])
    .filter(({ secretId }) => secretId === "")
    .map(({ secretName: name }) => create(SecretSchema, { id: name, spec: { annotations: { name, labels } } }));
}
