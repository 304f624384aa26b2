import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { readDockerLb } from "./docker-lb.ts";
import type { ServiceFacts } from "./target.ts";
import { readWeftLabels } from "./weft.ts";

const front = { id: "net1", name: "front" };

function read(labels: Readonly<Record<string, string>>, more: Partial<ServiceFacts> = {}) {
  const named = Object.fromEntries(Object.entries(labels).map(([name, value]) => [`com.docker.lb.${name}`, value]));
  return readDockerLb({ labels: named, publishedPorts: [], networks: [front], secretOf, ...more });
}

const secretOf: ServiceFacts["secretOf"] = (name) =>
  name === "foreign" ? { id: "id3", isOpen: false } : name === "none" ? undefined : { id: `id-${name}`, isOpen: true };

const plain = { hosts: ["a.example"], path: "/", network: "net1", port: 8080, options: {} };

test("names, port and path give an entry", () => {
  assert.deepEqual(read({ hosts: "a.example", port: "8080" }), { entries: [plain], redirects: [], faults: [] });
  const [entry] = read({ hosts: " A.Example. ,*.b.example,a.example", port: "8080", context_root: "/app//x/" }).entries;
  assert.deepEqual(entry, { ...plain, hosts: ["a.example", "*.b.example"], path: "/app/x" });
});

test("a service without a port label is reached at its only published one", () => {
  assert.equal(read({ hosts: "a.example" }, { publishedPorts: [80] }).entries[0]?.port, 80);
  const two = read({ hosts: "a.example" }, { publishedPorts: [80, 81] });
  assert.deepEqual(two.faults, [
    { route: "a.example/", reason: "publishes ports 80 and 81: select one with com.docker.lb.port" },
  ]);
  assert.match(
    read({ hosts: "a.example" }).faults[0]?.reason ?? "",
    /^the port is unknown: set com\.docker\.lb\.port$/,
  );
});

test("with several networks the label decides, by name or id", () => {
  const networks = [front, { id: "net2", name: "back" }];
  for (const network of ["back", "net2"]) {
    assert.equal(read({ hosts: "a.example", port: "80", network }, { networks }).entries[0]?.network, "net2");
  }
  const reason = "on networks front and back: select one with com.docker.lb.network";
  assert.deepEqual(read({ hosts: "a.example", port: "80" }, { networks }).faults, [{ route: "a.example/", reason }]);
  assert.match(read({ hosts: "a.example", port: "80" }, { networks: [] }).faults[0]?.reason ?? "", /--network/);
});

test("options", () => {
  const options = (labels: Readonly<Record<string, string>>) =>
    read({ hosts: "a.example", port: "80", ...labels }).entries[0]?.options;
  assert.deepEqual(options({ sticky_session_cookie: "sid" }), { sticky: { kind: "application-cookie", name: "sid" } });
  assert.deepEqual(options({ ip_hash: "true" }), { sticky: { kind: "address" } });
  assert.deepEqual(options({ ip_hash: "true", backend_mode: "vip" }), { isByVirtualIp: true });
  assert.deepEqual(options({ context_root: "/a", context_root_rewrite: "1" }), { stripsPath: true });
  assert.deepEqual(options({ max_fails: "3", fail_timeout: "2s" }), { outage: { failures: 3, withinMs: 2000 } });
  assert.deepEqual(options({ ssl_passthrough: "true" }), { passesTls: true });
  assert.deepEqual(options({ websocket_endpoints: "/ws" }), {});
});

test("a service for HTTPS only gets no plain request", () => {
  const needsTls = (ssl_only: string) => read({ hosts: "a.example", port: "80", ssl_only }).entries[0]?.needsTls;
  assert.deepEqual([needsTls("true"), needsTls("false")], [true, undefined]);
});

test("a label that does not exist keeps the route from being served, and the right one is named", () => {
  const reasonOf = (labels: Readonly<Record<string, string>>) =>
    read({ hosts: "a.example", port: "80", ...labels }).faults[0]?.reason;
  const meant = "com.docker.lb.ssl_backedn: no such label; meant com.docker.lb.ssl_backend?";
  assert.equal(reasonOf({ ssl_backedn: "true" }), meant);
  assert.equal(reasonOf({ quite_another: "1" }), "com.docker.lb.quite_another: no such label");
  assert.throws(() => readWeftLabels({ "weft.http.stick": "cookie" }), /no such label; meant weft\.http\.sticky\?/);
});

test("redirects lead whole addresses of the service elsewhere", () => {
  const redirectsOf = (redirects: string) => read({ hosts: "a.example,*.b.example", port: "80", redirects }).redirects;
  assert.deepEqual(redirectsOf("http://a.example,https://c.example/x/;https://old.b.example/y,http://d.example:81"), [
    { host: "a.example", path: "/", to: "https://c.example/x", status: 302 },
    { host: "old.b.example", path: "/y", to: "http://d.example:81", status: 302 },
  ]);
  for (const text of [
    "a.example,b.example",
    "http://a.example",
    "http://a.example,http://b.example/?x=1",
    "http://c,http://a",
  ]) {
    assert.equal(redirectsOf(text), undefined, text);
  }
});

test("a service names its certificate by one secret or two, which have to be its own", () => {
  const certificateOf = (labels: Readonly<Record<string, string>>) =>
    read({ hosts: "a.example", port: "80", ...labels }).entries[0]?.certificate;
  assert.equal(certificateOf({ ssl_cert: "a" }), "id-a");
  assert.equal(certificateOf({ ssl_cert: "a", ssl_key: "a" }), "id-a");
  assert.equal(certificateOf({ ssl_cert: "a", ssl_key: "b" }), "id-a-id-b");
  const { entries, faults: problems } = read({ hosts: "a.example", port: "80", ssl_cert: "foreign" });
  assert.deepEqual(entries, []);
  assert.match(problems[0]?.reason ?? "", /^com\.docker\.lb\.ssl_cert: the service may not use the secret "foreign": /);
});

test("a label that cannot be followed keeps its route from being served, and is named", () => {
  for (const [name, value] of Object.entries({
    port: "99999",
    context_root: "app",
    ip_hash: "maybe",
    backend_mode: "dns",
    redirects: "http://b.example,http://a.example",
    ssl_cert: "none",
    ssl_key: "key",
    network: "other",
    sticky_session_cookie: "a;b",
  })) {
    const { entries, faults: problems } = read({ hosts: "a.example", port: "80", [name]: value });
    assert.deepEqual(entries, [], name);
    assert.match(problems[0]?.reason ?? "", new RegExp(`com\\.docker\\.lb\\.${name}`), name);
  }
});

test("any text gives an entry that HAProxy can read, or a reason", async () => {
  const text = fc.oneof(fc.string(), fc.constantFrom("münchen.example", "\u0000", "/x", "80", "true", "*.a", "a b"));
  const names = ["hosts", "port", "network", "context_root", "sticky_session_cookie", "fail_timeout", "max_fails"];
  const address = fc.tuple(fc.constantFrom("http://a.example", "https://"), text).map((parts) => parts.join(""));
  const redirects = fc.tuple(address, address).map((parts) => parts.join());
  await fc.assert(
    fc.property(fc.dictionary(fc.constantFrom(...names), text), redirects, (labels, redirect) => {
      const {
        entries,
        redirects: leading = [],
        faults: problems,
      } = read({ hosts: "a.example", ...labels, redirects: redirect });
      for (const { to } of leading) assert.match(to, /^https?:\/\/[a-z0-9_.-]+(:\d+)?(\/[^\s'"#\\;%]*)?$/);
      assert.ok(entries.length + problems.length <= 1);
      for (const { hosts, path, options } of entries) {
        for (const host of hosts) assert.match(host, /^(\*|(\*\.)?[a-z0-9_.-]+)$/);
        assert.match(path, /^\/[^\s'"#\\]*$/);
        if (options.sticky?.kind === "application-cookie") assert.match(options.sticky.name, /^[^\s(),"\\]+$/);
      }
    }),
  );
});

test("a path or cookie name with a character that HAProxy would misread gives no route", () => {
  for (const character of `x'"\\#;<`) {
    for (const label of [{ context_root: `/a${character}b` }, { sticky_session_cookie: `a${character}b` }]) {
      const { entries } = read({ hosts: "a.example", port: "80", ...label });
      assert.equal(entries.length, character === "x" ? 1 : 0, JSON.stringify(label));
    }
  }
});
