// A manager whose services have HTTP routes, and a model of what their visitors get.

import assert from "node:assert/strict";
import { create } from "@bufbuild/protobuf";
import { silentLog } from "../../../lib/base/log.ts";
import { NetworkSchema, type Service, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { objects, openServices, services, specOf, versionOf } from "../../../swarm/manager/control/testing-services.ts";
import { swarmChangeOf } from "../../../swarm/shared/swarm-changes.ts";
import {
  defaultSettings,
  defaultTraefik,
  describeRouteOpening,
  findOpenings,
  proxyService,
  routeImpact,
  routeTable,
  routingIn,
  versionsAt,
  withRules,
} from "../../http-routing/mod.ts";
import { readAllAccess } from "../../http-routing/protection/testing.ts";
import { ReceivedRoutes } from "../../http-routing/received-routes.ts";
import { RoutePublisher } from "../../http-routing/route-publisher.ts";
import { httpRoutingSwarmHooks } from "../../http-routing/swarm-hooks.ts";
import { policySwarmHooks } from "../swarm-hooks.ts";

export type Labels = Readonly<Record<string, string>>;

export const features = [policySwarmHooks, httpRoutingSwarmHooks(new ReceivedRoutes(silentLog))];
const proxies = { ...defaultSettings, readsTraefik: true };
export const users = "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=";
export const site = { "com.docker.lb.hosts": "a.example" };
export const admin = { ...site, "com.docker.lb.context_root": "/admin" };
export const password = { "weft.http.users": users };
export const signIn = { "weft.http.auth": "http://auth/verify" };
export const basicAuth = { "traefik.http.middlewares.m.basicauth.users": users };
export const router = (rule: string, middlewares = "", name = "r") => ({
  [`traefik.http.routers.${name}.rule`]: rule,
  [`traefik.http.routers.${name}.middlewares`]: middlewares,
});
export const traefik = { ...router("Host(`a.example`)", "m"), ...basicAuth };

export async function openSwarm(): Promise<void> {
  await openServices(features);
  await objects.write((draft) => {
    for (const id of ["prod", "test", "copy"])
      draft.put("network", create(NetworkSchema, { id, spec: { annotations: { name: id } } }));
  });
  await services.createService(withRules(proxyService(proxies), { traefik: defaultTraefik }));
}

export const stored = (name: string) => objects.list("service").find(({ spec }) => spec?.annotations?.name === name);

/** The spec of a service such as `prod_web`: it is in the stack and on the network `prod`, with the alias `web`. */
export function specWith(name: string, own: Labels) {
  const [stack = "", alias = ""] = name.split("_");
  const labels = { "com.docker.stack.namespace": stack, "weft.port.http": "80", ...own };
  return specOf(name, {
    task: { networks: [{ target: stack, aliases: [alias] }] },
    spec: { annotations: { name, labels } },
  });
}

/** Changes a service such as `prod_web`, checks that the event agrees with the warnings, and returns these. */
export async function change(name: string, to: Labels | "rollback" | "remove"): Promise<string> {
  const spec = specWith(name, typeof to === "object" ? to : {});
  const before = stored(name);
  const inEvents: string[] = [];
  using _events = objects.changes.listen((batch) => {
    inEvents.push(
      ...batch.flatMap(
        (one) => swarmChangeOf(one, { view: objects, batch }, features)?.attributes["http.opened"] ?? [],
      ),
    );
  });
  const rollback = to === "rollback" ? "previous" : "";
  if (before === undefined) await services.createService(spec);
  else if (to === "remove") await services.removeService(name);
  else await services.updateService(name, versionOf(before), spec, { rollback, registryAuthFrom: "spec" });
  const { openings } = routeImpact(routingIn(objects), [{ before, after: stored(name) }]);
  assert.equal(inEvents.join(), [...new Set(openings.map(({ route }) => route))].join());
  assert.deepEqual(openings, uncachedOpenings(before, stored(name)));
  return openings.map(describeRouteOpening).join("\n");
}

/** Nothing is known of copies, so all their labels are read and all their routes are compared. */
function uncachedOpenings(before: Service | undefined, after: Service | undefined) {
  const accessAt = (side: "before" | "after") => {
    const versions = new Map([
      ...objects.list("service").map((one) => [one.id, one] as const),
      ...versionsAt(side, [{ before, after }]),
    ]);
    return readAllAccess(
      [...versions.values()].filter((one) => one !== undefined),
      routingIn(objects).networkOf,
    );
  };
  return findOpenings({ before: accessAt("before"), after: accessAt("after") });
}

export const requests = ["a.example", "b.example"].flatMap((host) =>
  ["/", "/admin", "/admins", "/admin/x"].flatMap((path) => ["GET", "POST"].map((method) => ({ host, path, method }))),
);

/** Looks up each request in the table that a proxy would get, as HAProxy does. */
export function visit() {
  const task = create(TaskSchema, { spec: proxyService(proxies).task ?? assert.fail() });
  const received = new ReceivedRoutes(silentLog);
  for (const { kind, id, data } of new RoutePublisher().changes(objects, [task], [])) received.receive(kind, id, data);
  const table = routeTable(received.services(), ({ cluster }) => cluster === undefined);
  const nameOf = (id = "") => objects.get("service", id)?.spec?.annotations?.name ?? "";
  return requests.map(({ host, path, method }) => {
    const keys = [...table.plainRoutes.keys()].filter((one) => `${host}${path}/`.startsWith(one));
    const [key = ""] = keys.sort((a, b) => b.length - a.length);
    const ruled = table.conditional.findLast(
      (one) =>
        !one.isTls &&
        one.hosts.includes(host) &&
        one.rank > (table.ranks.get(`http:${key}`) ?? -1) &&
        `${path}/`.startsWith(one.isPartial || one.path === "/" ? one.path : `${one.path}/`) &&
        one.conditions?.every(
          ({ subject, values, isNegated = false }) => values.includes(subject === "path" ? path : method) !== isNegated,
        ),
    );
    const { targets = [], chain } = ruled?.backend ?? table.plainRoutes.get(key) ?? {};
    const checks = (chain?.middlewares ?? []).flatMap((one) => {
      if (one.kind === "forward-auth") return nameOf(one.callee.target?.serviceId);
      return one.kind === "passwords" || one.kind === "allow" ? one.kind : [];
    });
    return { request: `${method} ${host}${path}`, reached: targets.map(({ serviceId }) => nameOf(serviceId)), checks };
  });
}

/** The services that get `/` and `/admin`. */
export function siteAndAdmin(): readonly string[] {
  return visit().flatMap(({ request, reached }) => (/^GET a.example\/(admin)?$/.test(request) ? reached.join() : []));
}
