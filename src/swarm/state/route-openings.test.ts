// manager/control/route-protection.test.ts has the usual openings, with their events and locks. These are the borders.
import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { defaultSettings, defaultTraefik, proxyService, withRules } from "../../http-routing/mod.ts";
import { ServiceSchema } from "../../wire/gen/swarm_objects_pb.ts";
import { routeImpact } from "./route-openings.ts";

type Labels = Readonly<Record<string, string>>;
/** Labels by the name of the service. `prod_web` is in the stack `prod`, and `web` in none. */
type Services = Readonly<Record<string, Labels>>;

const proxies = create(ServiceSchema, {
  id: "proxies",
  spec: withRules(proxyService({ ...defaultSettings, readsTraefik: true }), { traefik: defaultTraefik }),
});

function servicesOf(services: Services) {
  return Object.entries(services).map(([name, own]) => {
    const labels = { "com.docker.stack.namespace": /^(.*)_/.exec(name)?.[1] ?? "", "weft.port.http": "80", ...own };
    return create(ServiceSchema, {
      id: name,
      spec: { annotations: { name, labels }, task: { networks: [{ target: "net" }] } },
    });
  });
}

function openings(existing: Services, changed: Services): readonly string[] {
  const services = [proxies, ...servicesOf({ prod_auth: {}, sso_auth: {}, test_auth: {}, ...existing })];
  const swarm = {
    services: () => services,
    secrets: () => [],
    networkOf: (name: string) => ({ name, driver: "overlay" }),
  };
  const edits = servicesOf(changed).map((after) => ({ before: services.find(({ id }) => id === after.id), after }));
  return routeImpact(swarm, edits).openings.map(({ route, effect }) => `${route} ${effect}`);
}

const users = "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=";
const open = (host = "a.example") => ({ "com.docker.lb.hosts": host });
const closed = (host?: string) => ({ ...open(host), "weft.http.users": users });
const signIn = (by: string, host?: string) => ({ ...open(host), "weft.http.auth": `http://${by}/verify` });
const mistake = { "com.docker.lb.port": "http" };

function router(name: string, host: string, middlewares = ""): Labels {
  return {
    [`traefik.http.routers.${name}.rule`]: `Host(\`${host}\`)`,
    [`traefik.http.routers.${name}.middlewares`]: middlewares,
    "traefik.http.middlewares.password.basicauth.users": users,
  };
}

const ofOneService = (before: Labels, after: Labels) => openings({ prod_web: before }, { prod_web: after });

test("a sign-in may stay, or come into the stack, but not go to another stack", () => {
  assert.deepEqual(ofOneService(signIn("sso_auth"), signIn("prod_auth")), []);
  assert.deepEqual(ofOneService(signIn("sso_auth"), signIn("sso_auth", "b.example")), []);
  assert.deepEqual(ofOneService(signIn("sso_auth"), signIn("test_auth", "b.example")), [
    "b.example/ gets its sign-in from test_auth instead of sso_auth",
  ]);
});

test("only services outside of stacks may share a route unasked, and only at the same priority", () => {
  assert.deepEqual(openings({ web: open() }, { canary: open() }), []);
  const taken = ["a.example/ loses requests to canary"];
  assert.deepEqual(openings({ web: open() }, { canary: { ...open(), "weft.http.priority": "100" } }), taken);
  assert.deepEqual(openings({ prod_web: open() }, { canary: open() }), taken);
  assert.deepEqual(openings({ web: open() }, { test_web: open() }), ["a.example/ loses requests to test_web"]);
});

test("another stack may not take a path of a protected site, even with a password of its own", () => {
  const path = { test_web: { ...closed(), "com.docker.lb.context_root": "/admin" } };
  for (const prod_web of [closed(), { ...closed(), ...mistake }])
    assert.deepEqual(openings({ prod_web }, path), ["a.example/admin loses requests to test_web"]);
});

test("a name that is given up may fall to a wildcard", () => {
  assert.deepEqual(openings({ prod_web: closed(), test_web: open("*.example") }, { prod_web: {} }), []);
});

test("each service's opening is reported, and only once", () => {
  const before = { prod_web: closed(), prod_api: closed("b.example") };
  assert.deepEqual(openings(before, { prod_web: open("new.example,a.example"), prod_api: open("c.example") }), [
    "a.example/ loses its password",
    "c.example/ loses its password",
  ]);
});

test("a new open router exposes a service only if all its others were protected", () => {
  const admin = router("admin", "admin.example", "password");
  const added = router("added", "added.example");
  assert.deepEqual(ofOneService(admin, { ...admin, ...added }), ["added.example/ loses its password"]);
  const partly = { ...admin, ...router("site", "a.example") };
  assert.deepEqual(ofOneService(partly, { ...partly, ...added }), []);
});

test("a router that changes its host keeps its guards", () => {
  const others = { ...router("a", "a.example", "password"), ...router("z", "z.example") };
  const before = { ...others, ...router("b", "b.example", "password") };
  assert.match(
    ofOneService(before, { ...others, ...router("b", "c.example") }).join(),
    /^c.example\/ loses its password$/,
  );
});

test("a protected router may go while an open one is renamed", () => {
  const before = { ...router("admin", "admin.example", "password"), ...router("site", "a.example") };
  assert.deepEqual(ofOneService(before, router("renamed", "a.example")), []);
});
