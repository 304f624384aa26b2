import assert from "node:assert/strict";
import { test } from "node:test";
import { type Caller, noPeers, parseCalled } from "./callees.ts";
import type { ServiceFacts } from "./target.ts";

function factsOf(service: string): ServiceFacts {
  const [stack = "", name] = service.split("_");
  return {
    labels: name === undefined ? {} : { "com.docker.stack.namespace": stack },
    publishedPorts: [],
    networks: ["front", "near"].map((id) => ({ id, name: id })),
    secretOf: () => undefined,
  };
}

/** @param others the services that have the alias `auth`, each with its network. The caller is on `near`. */
function caller(service: string, others: Readonly<Record<string, string>>, aliasStacks = {}): Caller {
  const all = Object.entries(others).map(([name, network]) => ({ id: name, name, network, facts: factsOf(name) }));
  return {
    facts: { ...factsOf(service), aliasStacks },
    peers: { ...noPeers, named: (name) => (name === "auth" ? all : []) },
  };
}

const signInOf = (...args: Parameters<typeof caller>) =>
  parseCalled("label", "http://auth", caller(...args)).callee.target?.serviceId;

test("an alias means the stack's own service, or else one on the caller's networks, and never one of two", () => {
  assert.equal(signInOf("shop_web", { blog_auth: "near", shop_auth: "far" }), "shop_auth");
  assert.equal(signInOf("web", { auth: "far", blog_auth: "near" }), "blog_auth");
  assert.throws(() => signInOf("shop_web", { blog_auth: "far", wiki_auth: "far" }), /alias of blog_auth and wiki_auth/);
  assert.throws(() => signInOf("shop_web", {}), /no service on an overlay network has the name or alias auth/);
});

test("no other stack inherits an alias", () => {
  assert.equal(signInOf("shop_web", { blog_auth: "near", sso_auth: "far" }, { auth: "sso" }), "sso_auth");
  assert.throws(() => signInOf("shop_web", { blog_auth: "near" }, { auth: "sso" }), /of the stack sso, which is gone/);
  assert.throws(() => signInOf("shop_web", { blog_auth: "near" }, { auth: "" }), /of a service, which is gone/);
});

test("an alias with a dot is not looked up in DNS after its service is gone", () => {
  const web = caller("shop_web", {}, { "auth.internal": "shop" });
  assert.throws(() => parseCalled("label", "http://auth.internal", web), /of the stack shop, which is gone/);
});

test("HTTPS is verified unless the labels say otherwise, which a service of the swarm needs", () => {
  const web = caller("web", { auth: "near" });
  assert.deepEqual(parseCalled("label", " https://sso.example?a=b ", web), {
    callee: { outside: { host: "sso.example", port: 443, isVerified: true }, protocol: "https" },
    origin: "https://sso.example",
    path: "/?a=b",
  });
  assert.throws(() => parseCalled("label", "https://auth", web), /cannot be checked/);
  assert.partialDeepStrictEqual(parseCalled("label", "https://tasks.auth:9091/verify", { ...web, isVerified: false }), {
    callee: { target: { serviceId: "auth", network: "near", port: 9091 }, protocol: "https" },
    path: "/verify",
  });
});

test("an address names one server, and its error repeats no password", () => {
  const parse = (text: string) => parseCalled("label", text, { facts: factsOf("web"), peers: noPeers });
  assert.deepEqual(parse("http://[2001:db8::1]").callee, {
    outside: { host: "2001:db8::1", port: 80, isVerified: false },
  });
  for (const text of ["xhttp://a.example", "http://a.example/#top"])
    assert.throws(() => parse(text), /is not an address/);
  for (const text of ["http://*.example.com", "http://a.example:0"])
    assert.throws(() => parse(text), /is not one server/);
  assert.throws(() => parse("http://a$b.example"), /a\$b\.example/);
  assert.throws(() => parse("http://me:secret@a.example"), /"http:\/\/xxxxx:xxxxx@a.example" is not an address/);
});
