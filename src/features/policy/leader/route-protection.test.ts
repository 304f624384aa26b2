import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { seededRandom } from "../../../lib/base/random.ts";
import { seedsOf } from "../../../lib/base/testing-search.ts";
import { services, specOf } from "../../../swarm/manager/control/testing-services.ts";
import {
  admin,
  basicAuth,
  change,
  type Labels,
  openSwarm,
  password,
  router,
  signIn,
  site,
  siteAndAdmin,
  stored,
  traefik,
  users,
  visit,
} from "./testing-routes.ts";

beforeEach(openSwarm);

const closedSite = { ...site, ...password };
const noPassword = { "weft.http.users": "off" };
const sharing = { "weft.http.shares-with": "test,prod" };
const invalid = { "com.docker.lb.port": "http" };
const tenants = (domain: string) => `HostRegexp(\`^.+\\.${domain}$\`)`;
const lateCertificate = { "weft.http.priority": "100", "com.docker.lb.ssl_cert": "later" };
const redirecting = (from: string) => ({
  "com.docker.lb.hosts": "*.example",
  "com.docker.lb.redirects": `${from},https://elsewhere.test`,
});
const withAdmin = (...names: readonly string[]) => ({
  ...router(names.map((name) => `Host(\`${name}.example\`)`).join(" || "), "", "site"),
  ...router("Host(`a.example`) && PathPrefix(`/admin`)", "m"),
  "traefik.http.routers.r.priority": "100",
  ...basicAuth,
});
const cases: readonly (readonly [what: string, first: Labels, name: string, second: Labels, warning?: RegExp])[] = [
  ["an old file", closedSite, "prod_web", site, /HTTP route a.example\/ of prod_web loses its password\./],
  ["an old file with a mistake", closedSite, "prod_web", { ...site, ...invalid }, /loses its password/],
  ["an old file after a mistake", { ...closedSite, ...invalid }, "prod_web", site, /loses its password/],
  ["Docker's labels beside Traefik's", traefik, "prod_web", { ...traefik, ...site }, /loses its password/],
  ["a new name without the password", traefik, "prod_web", { "com.docker.lb.hosts": "b.example" }, /b.example/],
  ["dropping a lost middleware", router("Host(`a.example`)", "m"), "prod_web", router("Host(`a.example`)"), /unknown/],
  [
    "a rule without its addresses",
    { ...site, "weft.http.rule": "ClientIP(`10.0.0.0/8`)" },
    "prod_web",
    site,
    /address/,
  ],
  ["an open path", closedSite, "test_api", admin, /a.example\/admin of prod_web loses its password, because test_api/],
  ["a priority", site, "test_web", { ...site, "weft.http.priority": "100" }, /loses requests to test_web/],
  ["a copy of the stack", site, "test_web", site, /loses requests to test_web/],
  ["TLS passthrough", closedSite, "test_web", { ...site, "com.docker.lb.ssl_passthrough": "true" }, /password/],
  ["a certificate that is still missing", site, "test_web", { ...site, ...lateCertificate }, /loses requests/],
  ["a redirect", site, "test_web", redirecting("https://a.example"), /a.example\/ of prod_web loses requests to test/],
  ["a redirect of a protected path", closedSite, "test_web", redirecting("https://a.example/x"), /a.example\/x of/],
  ["a redirect of an open path", site, "test_web", redirecting("https://a.example/x")],
  ["a redirect in the stack", closedSite, "prod_old", redirecting("https://a.example/x")],
  ["an alias without the protected path", withAdmin("a"), "prod_web", withAdmin("a", "b"), /b.example\/admin of/],
  ["an expression for the name", site, "test_web", router(tenants("example")), /loses requests/],
  ["an expression for other names", closedSite, "test_web", router(tenants("test"))],
  ["two expressions", router(tenants("test")), "test_web", router(tenants("example"))],
  ["another password", closedSite, "prod_web", { ...site, "weft.http.users": `jo${users}` }],
  ["a sign-in instead", closedSite, "prod_web", { ...site, "weft.http.auth": "https://id.example/" }],
  ["Weft's labels instead", traefik, "prod_web", closedSite],
  ["a mistake", closedSite, "prod_web", { ...closedSite, ...invalid }],
  ["no route", closedSite, "prod_web", {}],
  ["a path of an open site", site, "test_api", admin, /loses requests to test_api/],
  ["a copy that would wait behind the original", closedSite, "test_web", site, /is also requested by test_web/],
  ["the sign-in's own path", { ...site, ...signIn }, "prod_auth", { ...site, "com.docker.lb.context_root": "/oauth2" }],
  ["a canary", site, "prod_canary", site],
  ["a site around the path", { ...admin, ...password }, "test_web", site],
  ["a name below a wildcard", { "com.docker.lb.hosts": "*.example", ...password }, "test_web", site],
  ["other proxies", closedSite, "test_web", { ...admin, "com.docker.lb.service_cluster": "inner" }],
];

/** The labels that a refusal advises. */
function advisedBy({ message }: Error): Labels {
  const [, advice = ""] = /or set (.*) on \S+ if that/.exec(message) ?? assert.fail(message);
  return Object.fromEntries(advice.split(" and ").map((label) => label.split("=")));
}

for (const [what, first, name, second, warning] of cases) {
  test(`${what} ${warning === undefined ? "opens no route" : "is refused, until it has the advised labels"}`, async () => {
    await change("prod_web", first);
    if (warning === undefined) return assert.equal(await change(name, second), "");
    const error: Error = await change(name, second).then(assert.fail, (cause) => cause);
    assert.match(error.message, warning);
    await change(name, { ...second, ...advisedBy(error) });
  });
}

test("a stack's own open path below its protected site gets only a warning, because it may as well come first", async () => {
  await change("prod_web", closedSite);
  assert.match(await change("prod_api", admin), /a.example\/admin of prod_web loses its password, because prod_api/);
});

test("stacks that share a host name by a label return in any order, but a further copy is refused", async () => {
  const files = Object.entries({ prod_web: site, test_web: { ...site, "weft.http.shares-with": "prod" } });
  for (const order of [files, files.toReversed()]) {
    for (const [name] of files) if (stored(name)) await change(name, "remove");
    for (const [name, file] of order) await change(name, file);
  }
  await change("prod_web", { ...site, "weft.http.shares-with": "test" });
  await assert.rejects(
    change("copy_web", { ...site, "weft.http.shares-with": "test" }),
    /shares-with=prod on copy_web/,
  );
});

test("a harmless middleware of another service can be renamed or dropped, in any order", async () => {
  const files = (name: string) =>
    Object.entries({
      prod_shared: name === "" ? {} : { [`traefik.http.middlewares.${name}.compress`]: "true" },
      prod_web: router("Host(`a.example`)", name),
    });
  for (const [name, file] of [files("m"), files("n"), files("o").toReversed(), files(""), files("m")].flat())
    await change(name, file);
  for (const [name] of files("m")) await change(name, "remove");
  for (const [name, file] of files("m")) await change(name, file);
  assert.deepEqual(visit()[0]?.reached, ["prod_web"]);
});

test("a rollback keeps the password", async () => {
  await change("prod_web", { ...site, version: "1" });
  await change("prod_web", closedSite);
  assert.equal(await change("prod_web", "rollback"), "");
  assert.partialDeepStrictEqual(stored("prod_web")?.spec?.annotations?.labels, { ...closedSite, version: "1" });
});

test("a removed service of a stack returns only with its password", async () => {
  await change("prod_web", traefik);
  await change("prod_web", "remove");
  await assert.rejects(change("prod_web", site), /loses its password/);
  await change("prod_web", traefik);
});

test("a service of a stack that has given up its route gets it back only with its password", async () => {
  await change("prod_web", closedSite);
  await change("prod_web", {});
  await assert.rejects(change("prod_web", site), /loses its password/);
  await change("prod_web", "remove");
  await assert.rejects(change("prod_web", site), /loses its password/);
  await change("prod_web", closedSite);
});

test("a stack returns only with its protected path", async () => {
  await change("prod_web", withAdmin("a"));
  for (const gone of ["remove", {}] as const) {
    await change("prod_web", gone);
    const oldFile = router("Host(`a.example`)", "", "site");
    const outranked = { ...withAdmin("a"), "traefik.http.routers.site.priority": "200" };
    for (const file of [oldFile, outranked, withAdmin("a", "b")])
      await assert.rejects(change("prod_web", file), /example\/admin of prod_web loses its password/);
    await change("prod_web", withAdmin("a"));
  }
  await change("prod_web", "remove");
  await change("prod_web", {
    ...router("Host(`a.example`)", "", "site"),
    ...router("Host(`a.example`) && PathPrefix(`/admin`)", "m"),
  });
  await change("prod_shared", basicAuth);
});

const openSite = router("Host(`a.example`)", "", "site");
const openApi = { ...traefik, ...router("Host(`a.example`) && PathPrefix(`/api`)", "", "api") };
const renames: readonly (readonly [what: string, older: Labels, newer: Labels])[] = [
  ["password", site, closedSite],
  ["address rule", site, { ...site, "weft.http.rule": "ClientIP(`10.0.0.0/8`)" }],
  ["password for all paths", openApi, traefik],
];

for (const [what, older, newer] of renames) {
  test(`a renamed service of a stack returns only with its ${what}`, async () => {
    await change("prod_old", older);
    await change("prod_old", "remove");
    await change("prod_web", newer);
    await change("prod_web", "remove");
    for (const name of ["prod_old", "prod_new"])
      await assert.rejects(change(name, older), new RegExp(`of prod_web loses its .*, because ${name} gets`));
    await change("prod_new", newer);
  });
}

test("a host that a stack has given up keeps its password in another stack", async () => {
  await change("prod_web", closedSite);
  await change("prod_web", "remove");
  await assert.rejects(change("test_web", site), /loses its password, because test_web gets/);
  await change("test_web", closedSite);
  await assert.rejects(change("test_web", site), /loses its password/);
  await change("test_web", { ...site, ...noPassword });
  await change("test_web", site);
  assert.deepEqual(visit()[0]?.reached, ["test_web"]);
});

for (const name of ["prod_web", "test_web"]) {
  test(`${name} may return before the protected path that it surrounds, but cannot outrank it`, async () => {
    await change(name, site);
    await change("prod_admin", { ...admin, ...password, ...sharing });
    for (const one of [name, "prod_admin"]) await change(one, "remove");
    await change(name, site);
    assert.deepEqual(siteAndAdmin(), [name, ""]);
    await assert.rejects(change(name, { ...site, "weft.http.priority": "100" }), /admin of prod_admin loses/);
    await change("prod_admin", { ...admin, ...password, ...sharing });
    assert.deepEqual(visit()[2]?.checks, ["passwords"]);
  });
}

test("another stack's path may return before a protected site, but its sign-in gets no new one", async () => {
  await change("prod_auth", {});
  await change("prod_web", { ...site, ...signIn });
  await change("test_api", { ...admin, ...sharing, "weft.http.auth": "off" });
  await change("test_api", { ...admin, ...sharing });
  for (const name of ["test_api", "prod_web"]) await change(name, "remove");
  await assert.rejects(change("prod_auth", admin), /loses its sign-in/);
  await change("test_api", admin);
});

test("a router of a stack returns only with its password", async () => {
  const other = router("Host(`b.example`)", "", "other");
  await change("prod_web", { ...other, ...traefik });
  await change("prod_web", other);
  await assert.rejects(change("prod_web", { ...other, ...openSite }), /a.example\/ of prod_web loses its password/);
  await change("prod_web", { ...other, ...traefik });
});

test("a protected path of a stack may move to another service, and these return in any order", async () => {
  const files = {
    prod_admin: { ...router("Host(`a.example`) && PathPrefix(`/admin`)", "m"), ...basicAuth },
    prod_web: openSite,
  };
  await change("prod_web", withAdmin("a"));
  await change("prod_web", "remove");
  for (const order of [Object.entries(files), Object.entries(files).reverse()]) {
    for (const [name, file] of order) await change(name, file);
    assert.deepEqual(visit()[2]?.checks, ["passwords"]);
    for (const name of ["prod_web", "prod_admin"]) await change(name, "remove");
  }
  await assert.rejects(change("prod_web", { ...site, "weft.http.priority": "100" }), /admin of prod_admin loses/);
});

test("a stack returns with the pages of its sign-in, in any order", async () => {
  const files = Object.entries({
    prod_auth: { ...site, "com.docker.lb.context_root": "/oauth2" },
    prod_web: { ...site, ...signIn },
  });
  for (const order of [files, files.toReversed(), files, files]) {
    for (const [name, file] of order) await change(name, file);
    assert.deepEqual(visit()[0]?.checks, ["prod_auth"]);
    for (const [name] of order) await change(name, "remove");
  }
});

test("another stack's alias does not replace a sign-in that is in no stack", async () => {
  await services.createService(specOf("auth", { task: { networks: [{ target: "prod" }] } }));
  await change("test_auth", {});
  await change("prod_web", { ...site, ...signIn });
  assert.deepEqual(visit()[0]?.checks, ["auth"]);
  await services.removeService("auth");
  assert.deepEqual(visit()[0]?.reached, []);
  await services.createService(specOf("auth", { task: { networks: [{ target: "prod" }] } }));
  assert.deepEqual(visit()[0]?.checks, ["auth"]);
});

test("a stack returns with its redirect to HTTPS, but not with a further open router", async () => {
  const file = {
    ...traefik,
    "traefik.http.routers.r.tls": "true",
    ...router("Host(`a.example`)", "https", "plain"),
    "traefik.http.middlewares.https.redirectscheme.scheme": "https",
  };
  await change("prod_web", file);
  await change("prod_web", "remove");
  const withApi = { ...file, ...router("Host(`a.example`) && PathPrefix(`/api`)", "", "api") };
  await assert.rejects(change("prod_web", withApi), /a.example\/api of prod_web loses its password/);
  await change("prod_web", file);
});

test("a stack that is created again is closed until its own sign-in is back", async () => {
  await change("test_auth", {});
  for (const name of ["prod_auth", "prod_web"]) await change(name, name === "prod_web" ? { ...site, ...signIn } : {});
  for (const order of [
    ["prod_web", "prod_auth"],
    ["prod_auth", "prod_web"],
  ]) {
    for (const name of order) await change(name, "remove");
    await change("prod_web", { ...site, ...signIn });
    assert.deepEqual(visit()[0]?.reached, []);
    await change("prod_auth", {});
    assert.deepEqual(visit()[0]?.checks, ["prod_auth"]);
  }
});

test("a middleware that a stack has lost returns only with its protection", async () => {
  const forwardAuth = (name: string) => ({ "traefik.http.middlewares.m.forwardauth.address": `http://${name}/` });
  for (const name of ["test_auth", "prod_auth"]) await change(name, {});
  await change("prod_shared", forwardAuth("prod_auth"));
  await change("prod_web", router("Host(`a.example`)", "m"));
  await change("prod_shared", "remove");
  await assert.rejects(change("test_shared", { "traefik.http.middlewares.m.compress": "true" }), /loses its sign-in/);
  await assert.rejects(change("test_shared", forwardAuth("test_auth")), /from test_auth instead of prod_auth/);
  await change("prod_shared", forwardAuth("prod_auth"));
  assert.deepEqual(visit()[0]?.checks, ["prod_auth"]);
});

test("a stack may get a harmless middleware after the service that uses it", async () => {
  await change("prod_web", router("Host(`a.example`)", "m"));
  await change("prod_shared", { "traefik.http.middlewares.m.compress": "true" });
  assert.deepEqual(visit()[0]?.reached, ["prod_web"]);
});

test("another stack does not inherit the sign-in", async () => {
  for (const name of ["test_auth", "prod_auth"]) await change(name, {});
  await change("prod_web", { ...site, ...signIn });
  await change("prod_auth", "remove");
  await change("prod_web", { ...site, ...signIn, version: "2" });
  assert.deepEqual(visit()[0]?.reached, []);
  await change("prod_auth", {});
  assert.deepEqual(visit()[0]?.checks, ["prod_auth"]);
  const warning = await change("prod_web", { ...site, "weft.http.auth": "http://test_auth/" });
  assert.match(warning, /gets its sign-in from test_auth instead of prod_auth/);
});

test("a protected route with a mistake keeps its requests, with its priority and on its own proxies", async () => {
  const lifted = { ...noPassword, "weft.http.auth": "off", "com.docker.lb.service_cluster": "" };
  await change("prod_web", { ...site, ...lifted, "weft.http.priority": "90" });
  for (const mistake of [invalid, signIn, { "com.docker.lb.ssl_passthrough": "true" }]) {
    const labels = { ...lifted, ...closedSite, ...mistake, "weft.http.priority": "100" };
    await change("prod_admin", labels);
    assert.deepEqual(visit()[0]?.reached, []);
    await change("prod_admin", { ...labels, "com.docker.lb.service_cluster": "inner" });
    assert.deepEqual(visit()[0]?.reached, ["prod_web"]);
  }
});

test("a misspelt password or sign-in is refused", async () => {
  for (const label of ["weft.htpp.users", "weft.users", "weft.http.user", "wfet.http.users", "Weft.HTTP.Users"]) {
    await assert.rejects(change("prod_web", { ...site, [label]: users }), /did you mean weft.http.users/);
  }
  await assert.rejects(change("prod_web", { ...site, "weft.auth": "http://auth/" }), /did you mean weft.http.auth/);
  await change("prod_web", {
    ...site,
    "weft.users": "5",
    "weft.http.cors": "https://b.example",
    "weft.author": "https://b.example",
  });
});

const routeLabels: readonly Labels[] = [
  site,
  admin,
  { "com.docker.lb.hosts": "a.example,b.example" },
  traefik,
  router("Host(`a.example`) && PathPrefix(`/admin`)", "m"),
  { ...router("Host(`a.example`)"), ...router("Host(`a.example`) && Method(`POST`)", "m", "s") },
  {},
];
const furtherLabels: readonly Labels[] = [
  ...[password, password, signIn, signIn, basicAuth, invalid, site, {}, {}],
  { "traefik.http.middlewares.m.compress": "true" },
  { "traefik.http.middlewares.m.ipallowlist.sourcerange": "10.0.0.0/8" },
  { "weft.http.priority": "100" },
  { "weft.http.rule": "!Path(`/admin`)" },
  { "weft.http.rule": "Method(`GET`)" },
  { "weft.http.rate": "fast" },
  { "com.docker.lb.service_cluster": "inner" },
];

test("generated changes open no route, except a new path of a stack, which gets a warning", async () => {
  let refusedCount = 0;
  const seeds = seedsOf({ sample: 8, round: 200 });
  for (const seed of seeds) {
    const random = seededRandom(seed);
    const pick = <T>(all: readonly T[]) => all[random.below(all.length)] as T;
    await openSwarm();
    const history = [`seed ${seed}`];
    let before = visit();
    const closedHosts = new Set<string>();
    for (let step = 0; step < 30; step++) {
      const name = pick(["prod_web", "prod_web", "prod_admin", "test_web", "prod_auth", "test_auth"]);
      const file = name.endsWith("auth")
        ? pick([{}, basicAuth])
        : { ...pick(routeLabels), ...pick(furtherLabels), ...pick(furtherLabels) };
      const added = { ...stored(name)?.spec?.annotations?.labels, ...pick(furtherLabels) };
      const to = pick([file, file, added, "rollback", "remove"] as const);
      history.push(`${name} ${JSON.stringify(to)}`);
      const warning = await change(name, to).catch((error: Error) => {
        assert.match(
          error.message,
          /if that is what you want|does not have a previous spec/,
          `${history.join("\n")}\n${error.message}`,
        );
        refusedCount++;
        return "";
      });
      const after = visit();
      for (const [at, { request, reached, checks }] of after.entries()) {
        const old = before[at] ?? assert.fail();
        const isPublic = old.checks.length > 0 && reached.length > 0 && checks.length === 0;
        const isForeign =
          old.checks.includes("prod_auth") &&
          checks.includes("test_auth") &&
          old.reached.every((one) => one.startsWith("prod"));
        if (!isPublic && !isForeign) continue;
        const context = `${history.join("\n")}\n${request} of ${old.reached}: ${warning}`;
        assert.ok(
          old.reached.some((one) => warning.includes(` of ${one} `)),
          context,
        );
        const isOwnPath = (one: string) => one !== name && one.split("_")[0] === name.split("_")[0];
        assert.ok(request.includes("/admin") && old.reached.every(isOwnPath), context);
      }
      for (const host of ["a.example", "b.example"]) {
        const ofHost = after.filter(({ request }) => request.includes(host));
        if (ofHost.every((one) => one.checks.length > 0 && one.reached[0]?.startsWith("prod"))) closedHosts.add(host);
        const isOpen = ofHost.every((one) => one.checks.length === 0 && one.reached.length > 0);
        assert.ok(!isOpen || !closedHosts.has(host), `${history.join("\n")}\n${host} is open`);
      }
      before = after;
    }
  }
  assert.ok(refusedCount > 2.5 * seeds.length, `only ${refusedCount} changes were refused`);
});

for (const guard of [password, { "weft.allow.clients": "192.0.2.0/24" }]) {
  test(`a protected path with ${Object.keys(guard)} is closed while its service is absent`, async () => {
    await change("prod_web", site);
    await change("prod_admin", { ...admin, ...guard });
    assert.equal(await change("prod_admin", "remove"), "");
    assert.deepEqual(siteAndAdmin(), ["prod_web", ""]);
    await change("prod_web", "remove");
    await change("test_web", site);
    assert.deepEqual(siteAndAdmin(), ["test_web", ""]);
    await change("prod_renamed", { ...admin, ...guard, ...sharing });
    assert.deepEqual(siteAndAdmin(), ["test_web", "prod_renamed"]);
    await change("prod_renamed", "remove");
    assert.deepEqual(siteAndAdmin(), ["test_web", ""]);
    await change("test_web", { ...site, ...noPassword, "weft.allow.clients": "any" });
    await change("test_web", site);
    assert.deepEqual(siteAndAdmin(), ["test_web", "test_web"]);
  });
}

test("a site with a password gets a removed protected path only by a label, because other people may know that", async () => {
  await change("prod_web", closedSite);
  await change("prod_admin", { ...admin, ...password });
  await change("prod_admin", "remove");
  assert.deepEqual(siteAndAdmin(), ["prod_web", ""]);
  await change("prod_web", { ...closedSite, "weft.http.shares-with": "prod" });
  await change("prod_web", closedSite);
  assert.deepEqual(siteAndAdmin(), ["prod_web", "prod_web"]);
});

const officeOnly = {
  "weft.allow.clients": { ...admin, "weft.allow.clients": "192.0.2.0/24" },
  ipallowlist: {
    ...router("Host(`a.example`) && PathPrefix(`/admin`)", "list"),
    "traefik.http.middlewares.list.ipallowlist.sourcerange": "192.0.2.0/24",
  },
};

for (const [kind, labels] of Object.entries(officeOnly)) {
  test(`a protected path with ${kind} does not fall to a site that allows the internet`, async () => {
    await change("prod_web", { ...site, "weft.allow.clients": "internet" });
    await change("prod_admin", labels);
    await change("prod_admin", "remove");
    assert.deepEqual(siteAndAdmin(), ["prod_web", ""]);
    await change("prod_renamed", labels);
    assert.deepEqual(siteAndAdmin(), ["prod_web", "prod_renamed"]);
  });
}

test("an open service does not inherit a protected path with weft.allow.clients", async () => {
  await change("prod_admin", { ...admin, "weft.allow.clients": "private" });
  await change("prod_admin", "remove");
  await assert.rejects(change("prod_open", admin), /weft.allow.clients=any on prod_open/);
});

test("a renamed service of a stack that returns without its protected path does not get it", async () => {
  await change("prod_web", withAdmin("a"));
  await change("prod_web", "remove");
  await change("prod_new", openSite);
  assert.deepEqual(siteAndAdmin(), ["prod_new", ""]);
  await change("prod_new", withAdmin("a"));
  assert.deepEqual(siteAndAdmin(), ["prod_new", "prod_new"]);
});

test("a path below a protected site may return first only with the guards that it had", async () => {
  const listed = {
    ...router("Host(`a.example`) && PathPrefix(`/admin`)", "list", "admin"),
    "traefik.http.middlewares.list.ipallowlist.sourcerange": "10.0.0.0/8",
  };
  await change("prod_web", closedSite);
  await change("prod_admin", listed);
  for (const name of ["prod_web", "prod_admin"]) await change(name, "remove");
  const open = router("Host(`a.example`) && PathPrefix(`/admin`)", "", "admin");
  await assert.rejects(change("prod_new", open), /admin of prod_web loses its password/);
  await change("prod_new", listed);
});
