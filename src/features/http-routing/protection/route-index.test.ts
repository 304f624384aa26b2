import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { viewOf } from "../../../swarm/shared/mod.ts";
import { defaultSettings } from "../haproxy/settings.ts";
import { proxyService } from "../proxy-service.ts";
import { withRules } from "../proxy-sets.ts";
import { defaultTraefik } from "../traefik-settings/model.ts";
import { hostsOf, RouteIndex } from "./route-index.ts";
import { preloadRouting, routingIn } from "./routing.ts";
import { routingAmong } from "./testing.ts";

const proxies = create(ServiceSchema, {
  spec: withRules(proxyService({ ...defaultSettings, readsTraefik: true }), { traefik: defaultTraefik }),
});

function serviceOf(name: string, labels: Readonly<Record<string, string>>): Service {
  const annotations = { name, labels: { "weft.port.http": "80", ...labels } };
  return create(ServiceSchema, { id: name, spec: { annotations, task: { networks: [{ target: "net" }] } } });
}

function routed(name: string, { host = name, user = "ann" } = {}): Service {
  return serviceOf(name, {
    [`traefik.http.routers.${name}.rule`]: `Host(\`${host}.example\`)`,
    [`traefik.http.routers.${name}.middlewares`]: "m",
    ...(user !== "" && { "traefik.http.middlewares.m.basicauth.users": `${user}:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=` }),
  });
}

test("a service is read again only when those that define its middleware stop agreeing on it", () => {
  const { routes, networkOf } = routingAmong([proxies, routed("kept", { user: "" }), routed("defining")]);
  const accessBeside = (other: Service) => {
    routes.set(other.id, other);
    routes.refresh(networkOf);
    return routes.around({ names: ["kept"], hosts: [] })[0];
  };
  const first = accessBeside(routed("other"));
  assert.equal(first?.routes[0]?.isServed, true);
  assert.equal(accessBeside(routed("other", { host: "renamed" })), first);
  assert.equal(accessBeside(routed("other", { user: "bob" }))?.routes[0]?.isServed, false);
});

test("a change that was only assumed leaves the order of the routers that lead to a service", () => {
  const callerOf = (name: string) =>
    serviceOf(name, {
      [`traefik.http.routers.${name}.rule`]: `Host(\`${name}.example\`)`,
      [`traefik.http.routers.${name}.service`]: "app",
    });
  const app = serviceOf("app", { "traefik.http.services.app.loadbalancer.server.port": "80" });
  const { routes, networkOf } = routingAmong([proxies, app, callerOf("first"), callerOf("second")]);
  const hostsOfApp = () => {
    routes.refresh(networkOf);
    return routes.around({ names: ["app"], hosts: [] }).flatMap(hostsOf);
  };
  assert.deepEqual(hostsOfApp(), ["first.example", "second.example"]);

  {
    using _removed = routes.assume(new Map([["first", undefined]]));
    assert.deepEqual(hostsOfApp(), ["second.example"]);
  }
  assert.deepEqual(hostsOfApp(), ["first.example", "second.example"]);
});

test("many services are preloaded in turns, after which none is read again", async (t) => {
  const services = Array.from({ length: 100 }, (_, index) =>
    serviceOf(`web${index}`, { "com.docker.lb.hosts": `${index}.example` }),
  );
  const view = viewOf(services.map((object) => ({ kind: "service", object })));
  const { mock } = t.mock.method(RouteIndex.prototype, "refresh");
  const readCount = () => mock.calls.reduce((sum, { result = [] }) => sum + result.length, 0);
  const inTurns: number[] = [];
  let next = setImmediate(function note() {
    inTurns.push(readCount());
    mock.resetCalls();
    next = setImmediate(note);
  });
  await preloadRouting(view, new AbortController().signal);
  clearImmediate(next);
  const all = inTurns.reduce((sum, count) => sum + count);
  assert.ok(all >= 90 && Math.max(...inTurns) < all / 5, inTurns.join());

  const { routes, networkOf } = routingIn(view);
  assert.deepEqual(routes.refresh(networkOf), []);
});
