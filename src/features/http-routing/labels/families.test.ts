import assert from "node:assert/strict";
import { test } from "node:test";
import { readLabel } from "../../../lib/base/labels/read.ts";
import { defaultSettings, type ProxySettings } from "../haproxy/settings.ts";
import { routeTable } from "../table.ts";
import { readHrm } from "./hrm.ts";
import type { ServiceFacts } from "./target.ts";
import { readTraefik } from "./traefik.ts";
import { SharedNames } from "./traefik-names.ts";
import { parseLabel } from "./values.ts";
import { readWeftLabels } from "./weft.ts";

const facts = (labels: Readonly<Record<string, string>>): ServiceFacts => ({
  labels,
  publishedPorts: [80],
  networks: [{ id: "net1", name: "front" }],
  secretOf: () => undefined,
});
const plain = { hosts: ["a.example"], path: "/", network: "net1", port: 80, options: {} };
/** A router's priority is the length of its rule. */
const routed = { ...plain, priority: 17 };

test("the labels of Docker's HTTP routing mesh", () => {
  const label = "com.docker.ucp.mesh.http";
  const read = (text: string) => readHrm(facts({ [`${label}.1`]: text }));
  assert.deepEqual(read("external_route=http://a.example,internal_port=81").entries, [{ ...plain, port: 81 }]);
  assert.deepEqual(read("http://A.example").entries, [plain]);
  assert.deepEqual(read("82=http://a.example:8080/x").entries, [{ ...plain, port: 82, path: "/x" }]);
  assert.deepEqual(read("external_route=http://").entries, [{ ...plain, hosts: ["*"] }]);
  const sticky = { kind: "application-cookie", name: "sid" };
  assert.deepEqual(read("external_route=http://a.example,sticky_sessions=sid").entries[0]?.options, { sticky });
  assert.deepEqual(read("external_route=sni://a.example").entries[0]?.options, { passesTls: true });
  assert.deepEqual(read("external_route=http://a.example,redirect=https://b.example/").redirects, [
    { host: "a.example", path: "/", to: "https://b.example", status: 301 },
  ]);
  for (const text of [
    "external_route=ftp://a.example",
    "external_route=http://a.example,redirect=b.example",
    "internal_port=80",
    "external_route=http://a.example,x=y",
    "",
  ]) {
    const { entries, faults: problems } = read(text);
    assert.deepEqual(entries, [], text);
    assert.match(problems[0]?.reason ?? "", /com\.docker\.ucp\.mesh\.http\.1/, text);
  }
  const two = readHrm(facts({ [label]: "http://a.example", [`${label}.2`]: "http://b.example" }));
  assert.equal(two.entries.length, 2);
});

test("Traefik's labels, as most stack files have them", () => {
  const router = (rule: string, more: Readonly<Record<string, string>> = {}) =>
    readTraefik(facts({ "traefik.enable": "true", "traefik.http.routers.Web.rule": rule, ...more }));
  assert.deepEqual(router("Host(`a.example`)").entries, [routed]);
  assert.deepEqual(router("Host(`a.example`, `b.example`)").entries[0]?.hosts, ["a.example", "b.example"]);
  assert.deepEqual(router("Host(`a.example`) || Host(`b.example`)").entries[0]?.hosts, ["a.example", "b.example"]);
  const [partial] = router("(Host(`a.example`) || Host(`b.example`)) && PathPrefix(`/p`)").entries;
  assert.deepEqual([partial?.path, partial?.isPartial], ["/p", true]);
  assert.equal(router("Host(`a.example`) && PathPrefix(`/p/`)").entries[0]?.isPartial, undefined);
  assert.equal(router("PathPrefix(`/p`) && Host(`a.example`)").entries[0]?.path, "/p");
  const port = { "traefik.http.services.web.loadbalancer.server.port": "8080" };
  assert.equal(router("Host(`a.example`)", port).entries[0]?.port, 8080);
  const strip = {
    "traefik.http.routers.web.middlewares": "cut",
    "traefik.http.middlewares.cut.stripprefix.prefixes": "/p",
  };
  const stripped = router("Host(`a.example`) && PathPrefix(`/p`)", strip).entries[0];
  assert.deepEqual(stripped?.options, { stripsPath: true });
  const pass = (value: string) => ({ "traefik.http.services.web.loadbalancer.passhostheader": value });
  assert.deepEqual(router("Host(`a.example`)", pass("false")).entries[0]?.options, { hidesHost: true });
  assert.deepEqual(router("Host(`a.example`)", pass("true")).entries[0]?.options, {});
  const cookie = { "traefik.http.services.web.loadbalancer.sticky.cookie": "true" };
  assert.deepEqual(router("Host(`a.example`)", cookie).entries[0]?.options, { sticky: { kind: "cookie" } });
  const secure = {
    "traefik.http.routers.web.tls.certresolver": "le",
    "traefik.http.routers.web.middlewares": "to-https",
    "traefik.http.middlewares.to-https.redirectscheme.scheme": "https",
  };
  assert.deepEqual(router("Host(`a.example`)", secure).entries, [{ ...routed, needsTls: true }]);
});

test("names of Traefik's labels count for all services", () => {
  const router = (name: string, more: Readonly<Record<string, string>>) => {
    const labels = { rule: `Host(\`${name}.example\`)`, ...more };
    return Object.fromEntries(
      Object.entries(labels).map(([label, value]) => [`traefik.http.routers.${name}.${label}`, value]),
    );
  };
  const port = (name: string, number: number) => ({
    [`traefik.http.services.${name}.loadbalancer.server.port`]: String(number),
  });
  const toHttps = { "traefik.http.middlewares.https-redirect.redirectscheme.scheme": "https" };
  const auth = { "traefik.http.middlewares.admin-auth.basicauth.users": "x" };
  const read = (of: Readonly<Record<string, string>>, ...others: readonly Readonly<Record<string, string>>[]) => {
    const { entries, faults: problems } = readTraefik(
      facts(of),
      defaultSettings,
      new SharedNames(() => [of, ...others]),
    );
    return [
      ...entries.map((one) => `${one.hosts.join()}:${one.port}${one.needsTls === true ? " by HTTPS" : ""}`),
      ...problems.map(({ reason }) => reason),
    ];
  };

  // These labels are like those in the stacks of dockerswarm.rocks.
  const proxy = { ...toHttps, ...auth };
  const app = {
    ...router("plain", { entrypoints: "http", middlewares: "https-redirect" }),
    ...router("secure", { entrypoints: "https", tls: "true", "tls.certresolver": "le" }),
    ...port("app", 81),
  };
  assert.deepEqual(read(app, proxy), ["secure.example:81 by HTTPS", "plain.example:81"]);
  const unknown = /the middleware https-redirect is not defined, or defined differently by several services/;
  assert.match(read(app).join(), unknown);
  assert.match(read(app, proxy, { "traefik.http.middlewares.https-redirect.basicauth.users": "x" }).join(), unknown);
  assert.match(read(app, { ...proxy, "traefik.enable": "false" }).join(), unknown);
  assert.equal(read(app, proxy, toHttps).length, 2);
  const admin = { ...router("admin", { middlewares: "admin-auth@swarm" }), ...port("admin", 82) };
  assert.match(read(admin, proxy).join(), /traefik.http.middlewares.admin-auth/);

  // A router's requests go to the service that its label names.
  const calling = {
    ...router("web", { service: "shop@docker" }),
    ...router("own", { service: "own" }),
    ...port("own", 83),
  };
  const shop = port("shop", 84);
  assert.deepEqual(read(calling, shop), ["own.example:83"]);
  assert.deepEqual(read(shop, calling), ["web.example:84"]);
  assert.deepEqual(read({ ...shop, ...router("shop", {}) }, calling), ["shop.example:84", "web.example:84"]);
  const closed = router("web", { service: "shop", middlewares: "admin-auth" });
  assert.match(read(shop, closed, proxy).join(), /traefik.http.middlewares.admin-auth/);

  const wildcard = { "tls.domains[0].main": "example", "tls.domains[0].sans": "*.example" };
  assert.deepEqual(read({ ...router("web", { tls: "true", ...wildcard }) }), ["web.example:80 by HTTPS"]);
});

test("a service is left out when traefik.enable is not what Go calls true", () => {
  const labels = { "traefik.http.routers.web.rule": "Host(`a.example`)" };
  const read = (enable: string) => readTraefik(facts({ ...labels, "traefik.enable": enable }));
  for (const text of ["1", "t", "T", "true", "True", "TRUE"]) assert.deepEqual(read(text).entries, [routed], text);
  for (const text of ["0", "f", "F", "false", "False", "FALSE"]) {
    assert.deepEqual(read(text), { entries: [], faults: [] }, text);
  }
  for (const text of ["", "no", "off", "tRuE", "constructor"]) {
    const { entries, faults: problems } = read(text);
    assert.deepEqual([entries, problems[0]?.route], [[], "Host(`a.example`)"], text);
    assert.match(problems[0]?.reason ?? "", /^traefik\.enable: ".*" is neither true nor false/, text);
  }
});

test("a router is served where its entry points are, and with tls only by HTTPS", () => {
  const own = { ...defaultSettings, httpPort: 8080, httpsPort: 8443 };
  const read = (
    more: Readonly<Record<string, string>>,
    entryPoints: NonNullable<ProxySettings["entryPoints"]> = {},
  ) => {
    const named = Object.entries(more).map(([name, value]) => [`traefik.http.routers.web.${name}`, value]);
    const labels = { "traefik.http.routers.web.rule": "Host(`a.example`)", ...Object.fromEntries(named) };
    const { entries, faults: problems } = readTraefik(facts(labels), { ...own, entryPoints });
    const [entry] = entries;
    return entry === undefined ? (problems[0]?.reason ?? "") : entry.needsTls === true ? "HTTPS" : "both";
  };
  const cases: readonly (readonly [string, Readonly<Record<string, string>>])[] = [
    ["both", {}],
    ["both", { entrypoints: "" }],
    ["both", { entrypoints: "web" }],
    ["both", { EntryPoints: "http" }],
    ["both", { entrypoints: "web, websecure" }],
    ["both", { entrypoints: "internal,web" }],
    ["HTTPS", { entrypoints: "websecure" }],
    ["HTTPS", { entrypoints: "internal,https" }],
    ["HTTPS", { entrypoints: "web,websecure", tls: "true" }],
    ["HTTPS", { tls: "True" }],
    ["HTTPS", { tls: "" }],
    ["HTTPS", { "tls.certresolver": "le" }],
    ["both", { tls: "false" }],
    ["both", { tls: "false", "tls.certresolver": "le" }],
    ["HTTPS", { tls: "false", entrypoints: "websecure" }],
  ];
  for (const [expected, labels] of cases) assert.equal(read(labels), expected, JSON.stringify(labels));
  const label = "traefik.http.routers.web.entrypoints: ";
  for (const names of ["internal", "internal,metrics", "constructor", ","]) {
    const reason = read({ entrypoints: names });
    assert.ok(reason.startsWith(label), reason);
    assert.match(reason, /--entrypoint/);
  }
  const internal = { entrypoints: "internal" };
  assert.equal(read(internal, { internal: { port: 8080 } }), "both");
  assert.equal(read(internal, { internal: { port: 8443 } }), "HTTPS");
  assert.equal(
    read(internal, { internal: { port: 9000 } }),
    `${label}internal is port 9000, but these proxies use 8080 and 8443`,
  );
  const bound = read(internal, { internal: { port: 8080, address: "10.0.0.1" } });
  assert.equal(
    bound,
    `${label}internal is port 8080 only at 10.0.0.1, but these proxies answer on every address of a node`,
  );
  assert.match(read({ entrypoints: "web" }, { web: { port: 9000 } }), /web is port 9000/);
  // Here Traefik itself redirects one entry point to the other.
  assert.equal(read({ entrypoints: "web" }, { web: { port: 8443 } }), "HTTPS");
});

test("of two routers for one address, that for HTTPS counts there", () => {
  const { entries } = readTraefik(
    facts({
      "traefik.http.routers.a.rule": "Host(`a.example`)",
      "traefik.http.routers.a.entrypoints": "web",
      "traefik.http.routers.a.service": "old",
      "traefik.http.routers.b.rule": "Host(`a.example`)",
      "traefik.http.routers.b.entrypoints": "websecure",
      "traefik.http.routers.b.service": "new",
      "traefik.http.services.old.loadbalancer.server.port": "81",
      "traefik.http.services.new.loadbalancer.server.port": "82",
    }),
  );
  const { routes, plainRoutes } = routeTable([{ id: "s", name: "s", createdMs: 1, entries }]);
  const portOf = (table: typeof routes) => table.get("a.example/")?.targets[0]?.port;
  assert.deepEqual([portOf(plainRoutes), portOf(routes)], [81, 82]);
});

test("Traefik's routers that lead TLS to the tasks", () => {
  const router = (rule: string, more: Readonly<Record<string, string>> = {}) =>
    readTraefik(
      facts({ "traefik.tcp.routers.db.rule": rule, "traefik.tcp.routers.db.tls.passthrough": "true", ...more }),
    );
  const port = { "traefik.tcp.services.db.loadbalancer.server.port": "5432" };
  const [entry] = router("HostSNI(`a.example`) || HostSNI(`b.example`)", port).entries;
  assert.deepEqual(entry, { ...plain, hosts: ["a.example", "b.example"], port: 5432, options: { passesTls: true } });
  for (const rule of ["HostSNI(`*`)", "HostSNI(`a.example`) && ClientIP(`10.0.0.1`)"]) {
    assert.match(router(rule).faults[0]?.reason ?? "", /^traefik\.tcp\.routers\.db\.rule: /, rule);
  }
  const more = router("HostSNI(`a.example`)", { "traefik.tcp.routers.db.middlewares": "allow" });
  assert.match(more.faults[0]?.reason ?? "", /middlewares: is not supported/);
  assert.deepEqual(readTraefik(facts({ "traefik.tcp.routers.db.rule": "HostSNI(`*`)" })).faults, []);
  const at = (entrypoints: string) =>
    router("HostSNI(`a.example`)", { "traefik.tcp.routers.db.entrypoints": entrypoints });
  assert.equal(at("websecure").entries.length, 1);
  assert.match(at("postgres").faults[0]?.reason ?? "", /^traefik\.tcp\.routers\.db\.entrypoints: postgres is unknown/);
});

test("a router that requests more is not served, and the label is named", () => {
  const rule = "Host(`a.example`)";
  const cases: readonly (readonly [string, Readonly<Record<string, string>>])[] = [
    ["Unknown(`a.example`)", {}],
    [rule, { "traefik.http.routers.web.priority": "high" }],
    [rule, { "traefik.http.routers.web.middlewares": "auth@file" }],
    [rule, { "traefik.http.routers.web.middlewares": "a", "traefik.http.middlewares.a.basicauth.users": "x" }],
    [rule, { "traefik.http.services.web.loadbalancer.healthcheck.mode": "grpc" }],
  ];
  for (const [text, more] of cases) {
    const { entries, faults: problems } = readTraefik(facts({ "traefik.http.routers.web.rule": text, ...more }));
    assert.deepEqual(entries, [], text);
    assert.match(problems[0]?.reason ?? "", /traefik\.http\./, `${text} ${JSON.stringify(more)}`);
  }
});

test("a router to what only Traefik has leads nowhere", () => {
  const router = (service: string, more: Readonly<Record<string, string>> = {}) =>
    readTraefik(
      facts({
        "traefik.http.routers.web.rule": "Host(`a.example`)",
        "traefik.http.routers.web.service": service,
        "traefik.http.services.dummy.loadbalancer.server.port": "9999",
        ...more,
      }),
    );
  for (const service of ["api@internal", "Dashboard@Internal", "shop@file"]) {
    const { entries, faults: problems } = router(service);
    assert.deepEqual(entries, [], service);
    const reason = `traefik.http.routers.web.service: ${service.toLowerCase()} exists only in Traefik`;
    assert.deepEqual(problems, [{ route: "Host(`a.example`)", reason }]);
  }
  const database = "traefik.tcp.routers.db.";
  const passing = { [`${database}rule`]: "HostSNI(`b.example`)", [`${database}tls.passthrough`]: "true" };
  const { entries, faults: problems } = router("dummy", { ...passing, [`${database}service`]: "db@file" });
  assert.deepEqual([entries.length, problems.map(({ route }) => route)], [1, ["HostSNI(`b.example`)"]]);
});

test("a router that may be closed, and whose rule cannot be read, takes the service's others with it", () => {
  const routers = (shut: string, middleware: string) =>
    readTraefik(
      facts({
        "traefik.http.routers.open.rule": "Host(`a.example`)",
        "traefik.http.routers.shut.rule": shut,
        "traefik.http.routers.shut.middlewares": "m",
        [`traefik.http.middlewares.m.${middleware}`]: "true",
      }),
    );
  const { entries, faults } = routers("Unknown(`x`)", "basicauth.removeheader");
  assert.deepEqual(entries, []);
  assert.match(faults[1]?.reason ?? "", /router shut/);
  assert.equal(routers("Unknown(`x`)", "compress").entries.length, 1);
});

test("Weft's own labels", () => {
  assert.deepEqual(readWeftLabels({}), {});
  const sticky = (text: string) => readWeftLabels({ "weft.http.sticky": text }).sticky;
  assert.deepEqual(sticky("cookie"), { kind: "cookie" });
  assert.deepEqual(sticky("address"), { kind: "address" });
  assert.deepEqual(sticky("cookie:sid"), { kind: "application-cookie", name: "sid" });
  assert.deepEqual(sticky("header:X-User"), { kind: "header", name: "X-User" });
  assert.deepEqual(readWeftLabels({ "weft.http.protocol": "h2c" }), { protocol: "h2c" });
  assert.equal(parseLabel({ "weft.http.drain": "5m" }, "weft.http.drain"), 300_000);
  for (const text of ["", "0", "25h", "soon"]) {
    assert.throws(() => parseLabel({ "weft.http.drain": text }, "weft.http.drain"), /weft\.http\.drain/);
    assert.equal(readLabel({ "weft.http.drain": text }, "weft.http.drain"), undefined);
  }
  for (const text of ["", "ture", "header:", "header:a b"]) assert.throws(() => sticky(text), /weft\.http\.sticky/);
});

test("only an entry point that the proxies do not know has a code", () => {
  const proxies = { httpPort: 80, httpsPort: 443, entryPoints: { admin: { port: 9000 } } };
  const codesFor = (entrypoints: string) => {
    const labels = {
      "traefik.http.routers.a.rule": "Host(`a.example`)",
      "traefik.http.routers.a.entrypoints": entrypoints,
    };
    return readTraefik(facts(labels), proxies).faults.map(({ code }) => code);
  };
  assert.deepEqual(["public", "admin,public", "admin", "web"].map(codesFor), [
    ["unknown-entry-point"],
    ["unknown-entry-point"],
    [undefined],
    [],
  ]);
});

test("a router with an unreadable rule closes the service's other routers only if it might restrict access", () => {
  const labels = {
    "traefik.http.routers.web.rule": "Host(`a.example`)",
    "traefik.http.routers.admin.rule": "Unknown(`/admin`)",
  };
  const restriction = {
    "traefik.http.routers.admin.middlewares": "office",
    "traefik.http.middlewares.office.ipallowlist.sourcerange": "192.0.2.0/24",
  };
  for (const settings of [defaultSettings, { ...defaultSettings, traefik: { definitions: {} } }]) {
    assert.equal(readTraefik(facts(labels), settings).entries.length, 1);
    assert.deepEqual(readTraefik(facts({ ...labels, ...restriction }), settings).entries, []);
  }
});
