// Compares what the index of routes finds with a plain reading of all services and all former routes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { seededRandom } from "../../../lib/base/random.ts";
import { seedsOf } from "../../../lib/base/testing-search.ts";
import { type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { objects, seal, store } from "../../../swarm/manager/control/testing-services.ts";
import { ObjectStore, resourcesOf, type View } from "../../../swarm/shared/mod.ts";
import {
  closedRoutes,
  findOpenings,
  formerRoutesIn,
  formerRoutesKind,
  routeImpact,
  routingIn,
} from "../../http-routing/mod.ts";
import { closedRoutesAmong, withoutLiftedRoutes } from "../../http-routing/protection/closed-routes.ts";
import { byHost } from "../../http-routing/protection/rerouting.ts";
import { protectRoutes } from "../../http-routing/protection/route-verdict.ts";
import { refreshedRoutes } from "../../http-routing/protection/routing.ts";
import { readAllAccess } from "../../http-routing/protection/testing.ts";
import { basicAuth, type Labels, openSwarm, password, router, signIn, specWith } from "./testing-routes.ts";

const names = ["prod_web", "prod_admin", "prod_auth", "test_web", "test_auth", "copy_web", "copy_admin"];
const hosts = ["a.example", "a.example", "b.example", "c.example", "d.example", "e.test"];

const routeLabels: readonly ((host: string, name: string) => Labels)[] = [
  (host) => ({ "com.docker.lb.hosts": host }),
  (host) => ({ "com.docker.lb.hosts": host }),
  (host) => ({ "com.docker.lb.hosts": host, "com.docker.lb.context_root": "/admin" }),
  (host) => ({ "com.docker.lb.hosts": `${host},f.example` }),
  (host) => ({ "com.docker.lb.hosts": host.replace(/^[bc]/, "*") }),
  (host) => ({ "com.docker.lb.hosts": "g.example", "com.docker.lb.redirects": `http://${host},https://g.example` }),
  (host, name) => router(`Host(\`${host}\`)`, "m", name),
  (host) => router(`Host(\`${host}\`) && PathPrefix(\`/admin\`)`, "m"),
  (host) => ({ ...router(`Host(\`${host}\`)`, "", "away"), "traefik.http.routers.away.service": "app" }),
  () => ({ "traefik.http.services.app.loadbalancer.server.port": "80" }),
  () => ({}),
];
const furtherLabels: readonly Labels[] = [
  ...[password, password, signIn, basicAuth, basicAuth, {}, {}],
  { "traefik.http.middlewares.m.compress": "true" },
  { "traefik.http.middlewares.m.forwardauth.address": "http://auth/" },
  { "weft.http.users": "off" },
  { "weft.allow.clients": "192.0.2.0/24" },
  { "weft.http.shares-with": "prod,test,copy" },
];

function scan(view: View, services = view.list("service")) {
  const access = readAllAccess(services, routingIn(view).networkOf);
  const former = new Map(resourcesOf(view, formerRoutesKind).map(({ name, value }) => [name, value]));
  return { access, former, routesOn: byHost([...access.values()].flatMap(({ routes }) => routes)) };
}

function sorted(all: Iterable<unknown>): readonly string[] {
  return Array.from(all, (one) => JSON.stringify(one)).sort((a, b) => a.localeCompare(b));
}

function compareOpenings(view: View, edit: Readonly<Record<"before" | "after", Service | undefined>>): number {
  const { openings, callers } = routeImpact({ ...routingIn(view), former: formerRoutesIn(view) }, [edit]);
  const others = view.list("service").filter(({ id }) => id !== (edit.before ?? edit.after)?.id);
  const next = [...others, edit.after ?? []].flat().map((one) => callers.find(({ id }) => id === one.id) ?? one);
  const { access: before, former } = scan(view);
  const expected = findOpenings({ before, after: scan(view, next).access, former });

  // If several services have the same route, either may be named.
  const refused = (all: typeof openings) => new Set(all.map(({ route, missing }) => `${route} ${missing.length > 0}`));
  assert.deepEqual(refused(openings), refused(expected));
  return openings.length;
}

function compareState(view: View): void {
  const { access, former, routesOn } = scan(view);
  const routesOf = ({ owner, routes, requested }: NonNullable<ReturnType<typeof access.get>>) => [
    owner,
    routes,
    requested,
  ];
  assert.deepEqual(sorted(refreshedRoutes(routingIn(view)).all().map(routesOf)), sorted(access.values().map(routesOf)));

  const closed = closedRoutes(formerRoutesIn(view).all(), routingIn(view));
  assert.deepEqual(
    sorted(closed.map(({ match }) => match)),
    sorted(closedRoutesAmong(former, routesOn).map(({ match }) => match)),
  );
  for (const [group, { history }] of former) assert.equal(withoutLiftedRoutes(history, { group, routesOn }), history);
}

test("the index finds what a scan finds, through refusals, failed commits, restarts and new leaders", async (t) => {
  let openingCount = 0;
  const seeds = seedsOf({ sample: 8, round: 200 });
  for (const seed of seeds) {
    const random = seededRandom(seed);
    const pick = <T>(all: readonly T[]) => all[random.below(all.length)] as T;
    await openSwarm();
    const load = () => ObjectStore.load({ store, seal, clock: systemClock });
    let [leader, other] = [objects, await load()];

    for (let step = 0; step < 40; step++) {
      const id = pick(names);
      const before = leader.get("service", id);
      const spec = specWith(id, { ...pick(routeLabels)(pick(hosts), id), ...pick(furtherLabels) });
      const isRemoval = before !== undefined && random.below(4) === 0;
      const after = isRemoval ? undefined : { ...(before ?? create(ServiceSchema, { id })), spec };
      openingCount += compareOpenings(leader, { before, after });

      const fail = () => Promise.reject(new Error("the disk is full"));
      const failing = random.below(8) === 0 ? t.mock.method(store, "commit", fail) : undefined;
      const writing = leader.write((draft) => {
        if (after === undefined) draft.delete("service", id);
        else draft.put("service", after);
        protectRoutes(draft, { before, after: draft.get("service", id) });
      });
      await writing.catch((error: Error) => assert.match(error.message, /with this change|the disk is full/));
      failing?.mock.restore();

      compareState(pick([leader, other]));
      if (random.below(8) === 0) [leader, other] = [other, leader];
      if (random.below(12) === 0) {
        other[Symbol.dispose]();
        other = await load();
      }
    }
  }
  assert.ok(openingCount > 3 * seeds.length, `only ${openingCount} openings`);
});
