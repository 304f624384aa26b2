// policy/leader/route-protection.test.ts has the usual openings, with their events and locks. These are the borders.

import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { defaultSettings } from "../haproxy/settings.ts";
import { proxyService } from "../proxy-service.ts";
import { withRules } from "../proxy-sets.ts";
import { defaultTraefik } from "../traefik-settings/model.ts";
import { routeImpact } from "./route-openings.ts";
import { routingAmong } from "./testing.ts";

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

function openings(existing: Services, changed: Services, removed?: string): readonly string[] {
  const services = [proxies, ...servicesOf({ prod_auth: {}, sso_auth: {}, test_auth: {}, ...existing })];
  const swarm = routingAmong(services);
  const edits = servicesOf(changed).map((after) => ({ before: services.find(({ id }) => id === after.id), after }));
  const removals = services.filter(({ id }) => id === removed).map((before) => ({ before, after: undefined }));
  return routeImpact(swarm, [...edits, ...removals]).openings.map(({ route, effect }) => `${route} ${effect}`);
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

const at = (path: string, labels: Labels = open()) => ({ ...labels, "com.docker.lb.context_root": path });
const first = { "weft.http.priority": "100" };

test("only the route's own sign-in service may have an open path, and only below the site", () => {
  const site = { prod_web: signIn("prod_auth") };
  assert.deepEqual(openings(site, { prod_auth: at("/oauth2") }), []);
  assert.deepEqual(openings(site, { prod_auth: { ...open(), ...first } }), [
    "a.example/ loses its sign-in, because prod_auth gets its requests",
  ]);
  assert.deepEqual(openings(site, { sso_auth: at("/oauth2") }), [
    "a.example/oauth2 loses its sign-in, because sso_auth gets its requests",
  ]);
});

test("a service that is its own sign-in opens a path like any other", () => {
  const before = {
    ...router("site", "a.example", "self"),
    ...router("other", "b.example"),
    "traefik.http.middlewares.self.forwardauth.address": "http://prod_web/verify",
  };
  const path = { "traefik.http.routers.path.rule": "Host(`a.example`) && PathPrefix(`/public`)" };
  assert.deepEqual(ofOneService(before, { ...before, ...path }), ["a.example/public loses its sign-in"]);
});

test("a removed service leaves its protected requests to an open one below its path, and the proxies close those above", () => {
  const opened = ["a.example/admin loses its password, because test_web gets its requests"];
  assert.deepEqual(openings({ prod_web: closed() }, { test_web: at("/admin") }, "prod_web"), opened);
  assert.deepEqual(openings({ prod_web: at("/admin", closed()), test_web: open() }, {}, "prod_web"), []);
});

test("another stack may take a route that is given up, but a wildcard may not win over one that stays", () => {
  assert.deepEqual(openings({ prod_web: open() }, { test_web: open() }, "prod_web"), []);
  assert.deepEqual(openings({ prod_web: open() }, { test_web: { ...open("*.example"), ...first } }), [
    "a.example/ loses requests to test_web",
  ]);
});

test("a first sign-in may be in any stack", () => {
  assert.deepEqual(ofOneService(open(), signIn("sso_auth")), []);
  assert.deepEqual(ofOneService(closed(), signIn("sso_auth")), []);
});

const toHttps = {
  ...router("plain", "a.example", "https"),
  "traefik.http.routers.plain.entrypoints": "web",
  "traefik.http.routers.plain.priority": "100",
  "traefik.http.middlewares.https.redirectscheme.scheme": "https",
};

test("a redirect to HTTPS opens nothing, and does not count as an open route", () => {
  const site = router("site", "a.example", "password");
  const secure = { ...site, "traefik.http.routers.site.tls": "true", ...toHttps };
  assert.deepEqual(ofOneService(site, secure), []);
  assert.deepEqual(ofOneService(secure, { ...secure, ...router("added", "b.example") }), [
    "b.example/ loses its password",
  ]);
  assert.deepEqual(openings({ prod_web: open() }, { prod_plain: toHttps }), []);
  assert.deepEqual(openings({ prod_web: open() }, { test_web: toHttps }), ["a.example/ is also requested by test_web"]);
});

test("another stack may take a name that only redirects", () => {
  const redirect = {
    ...router("old", "a.example", "away"),
    "traefik.http.routers.old.service": "noop@internal",
    "traefik.http.middlewares.away.redirectregex.regex": ".*",
    "traefik.http.middlewares.away.redirectregex.replacement": "https://b.example/",
  };
  assert.deepEqual(openings({ prod_web: redirect }, { test_web: { ...open(), ...first } }), []);
});

test("a closed route that takes requests removes no password", () => {
  assert.deepEqual(openings({ prod_web: closed() }, { test_web: { ...closed(), ...mistake, ...first } }), [
    "a.example/ loses requests to test_web",
  ]);
});

test("a route with two sign-ins may keep both", () => {
  const both = (host: string) => ({
    ...router("site", host, "one,two"),
    "traefik.http.middlewares.one.forwardauth.address": "http://sso_auth/",
    "traefik.http.middlewares.two.forwardauth.address": "http://test_auth/",
  });
  assert.deepEqual(ofOneService(both("a.example"), both("b.example")), []);
});

test("labels with a mistake lose their password, unless the route goes too", () => {
  const before = { ...closed(), ...mistake };
  assert.deepEqual(ofOneService(before, { ...open(), ...mistake }), ["a.example/ loses its password"]);
  assert.deepEqual(ofOneService(before, {}), []);
});

test("of several routers that change, the warning names the first that lacks a guard", () => {
  const routers = (domain: string, ...middlewares: readonly string[]) => ({
    ...router("a", `a.${domain}`, middlewares[0]),
    ...router("b", `b.${domain}`, middlewares[1]),
    ...router("z", "z.example"),
    "traefik.http.middlewares.list.ipallowlist.sourcerange": "10.0.0.0/8",
  });
  assert.deepEqual(ofOneService(routers("example", "password", "password"), routers("test", "password", "")), [
    "b.test/ loses its password",
  ]);
  assert.deepEqual(ofOneService(routers("example", "password,list", "password"), routers("test", "password", "")), [
    "a.test/ loses its address list and password",
  ]);
});
