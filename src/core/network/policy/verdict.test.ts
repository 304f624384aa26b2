import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseIp } from "../../../lib/base/ip.ts";
import type { Labels } from "../labels/policy.ts";
import { formatRule, parseRule, type Side } from "../labels/policy-rules.ts";
import type { Workload } from "../model/owner.ts";
import { classOf } from "./address-classes.ts";
import { containerWorkload, identityKeys, serviceWorkload } from "./identity.ts";
import { audit, clients, db, from, to } from "./testing.ts";
import {
  covers,
  decide,
  effectivePolicy,
  mayLookUp,
  type Party,
  type PolicyNetwork,
  ruleFor,
  type Target,
  targetOf,
} from "./verdict.ts";

const inStack = (stack: string, name: string, labels: Labels = {}) =>
  serviceWorkload(name, `${stack}_${name}`, { "com.docker.stack.namespace": stack, ...labels });
const [shopApi, blogApi, api] = [inStack("shop", "api", { tier: "web" }), inStack("blog", "api"), plain("api")];
const back: PolicyNetwork = { name: "back", labels: {} };

function plain(name: string): Workload {
  return containerWorkload(name, name, {});
}

function member({ identity }: Workload): Party {
  return { kind: "member", identity, address: parseIp("10.0.1.5") };
}

function outside(text: string, ...names: readonly string[]): Party {
  const address = parseIp(text);
  return { kind: "outside", address, names, class: classOf(address, (one) => one === "192.0.2.1") };
}

/** The verdicts of the service `db` in stack `shop` for TCP port 80. */
function verdicts(labels: Labels, side: Side, parties: readonly Party[], { on = back, known = [shopApi] } = {}) {
  const policy = effectivePolicy(inStack("shop", "db", labels), [on], on);
  const exists = (key: string) => known.some(({ identity }) => identityKeys(identity).includes(key));
  const target = { protocol: "tcp", port: 80 } as const;
  return parties.map((party) => decide(policy, { side, party, target }, exists).verdict).join(" ");
}

describe("effectivePolicy()", () => {
  const outsideOfNetworks = (labels: Labels, ...networks: readonly Labels[]) => {
    const service = db(labels, ...networks);
    return effectivePolicy(service, service.networks, undefined);
  };

  it("only audits outside traffic if every network is audited", () => {
    const modes = [[], [audit], [audit, {}], [audit, audit]].map((all) => outsideOfNetworks(to("none"), ...all)?.mode);
    assert.deepEqual(modes, ["enforce", "audit", "enforce", "audit"]);
  });

  it("has default clients if one network is closed, unless the labels name clients", () => {
    const defaults = (labels: Labels) =>
      outsideOfNetworks(labels, {}, from("api"))?.clients.map((one) => one.isDefault);
    assert.deepEqual([defaults({}), defaults(clients("host"))], [[true], [undefined]]);
  });

  it("is undefined without labels, which allows everything", () => {
    assert.equal(outsideOfNetworks({}, {}), undefined);
    assert.equal(verdicts({}, "from", [member(api)]), "allowed");
    assert.ok(mayLookUp(undefined, "example.com"));
  });
});

describe("covers()", () => {
  it("includes both ends of a range, and no other protocol", () => {
    const flows = [
      ...[79, 80, 81, 82].map((port) => ({ protocol: "udp", port })),
      ...["tcp", "icmp", "gre"].map((protocol) => ({ protocol, port: 80 })),
    ];
    const covered = (text: string) => flows.filter((flow) => covers(parseRule(text).ports, targetOf(flow)));
    assert.deepEqual(covered("any:80-81/udp"), flows.slice(1, 3));
    assert.deepEqual(covered("any:icmp"), [{ protocol: "icmp", port: 80 }]);
  });
});

describe("decide()", () => {
  const members = [shopApi, blogApi, api].map(member);

  it("takes a name for the stack's own service, and for another only if there is none", () => {
    assert.equal(verdicts(from("api"), "from", members), "allowed refused refused");
    assert.equal(verdicts(from("api"), "from", members.slice(1), { known: [] }), "refused allowed");
  });

  it("finds peers by full name, container, stack and label", () => {
    assert.equal(verdicts(from("blog_api"), "from", members), "refused allowed refused");
    assert.equal(verdicts(from("container:api"), "from", members), "refused refused allowed");
    assert.equal(verdicts(from("stack:blog"), "from", members), "refused allowed refused");
    assert.equal(verdicts(from("label:tier=web"), "from", members), "allowed refused refused");
  });

  it("knows containers of other engines by their address alone", () => {
    const parties = [parseIp("10.0.1.5"), parseIp("10.0.2.5"), undefined].map(
      (address): Party => ({ kind: "member", identity: undefined, address }),
    );
    assert.equal(verdicts(from("api, 10.0.1.0/24"), "from", parties), "allowed refused refused");
  });

  it("allows an address only for the name in the rule", () => {
    const parties = [["a.example.org", "example.com"], ["a.example.com"], ["api"]].map((names) =>
      outside("198.51.100.1", ...names),
    );
    assert.equal(verdicts(to("example.com, api"), "to", parties), "allowed refused refused");
  });

  it("names the rule that allows a connection", () => {
    const policy = effectivePolicy(db(from("web, api")), [], undefined);
    const decision = decide(policy, { side: "from", party: member(api), target: { protocol: "icmp" } }, () => false);
    assert.deepEqual(decision.verdict === "allowed" && decision.by?.rule, parseRule("api"));
  });

  it("compares protocol and port", () => {
    const results = ["any:80", "any:70-80", "any:81", "any:80/udp", "any:icmp"].map((text) =>
      verdicts(from(text), "from", [member(api)]),
    );
    assert.deepEqual(results, ["allowed", "allowed", "refused", "refused", "refused"]);
  });

  it("adds a network's rules to a member's, and lets the member's mode win", () => {
    const on = { name: "back", labels: { ...from("blog_api"), "weft.policy": "audit" } };
    assert.equal(verdicts({}, "from", members, { on }), "audited allowed audited");
    assert.equal(
      verdicts({ ...from("api"), "weft.policy": "enforce" }, "from", members, { on }),
      "allowed allowed refused",
    );
  });

  it("leaves hosts, private ranges and metadata services out of the internet", () => {
    const parties = ["198.51.100.1", "192.0.2.1", "10.1.1.1", "169.254.169.254"].map((one) => outside(one));
    assert.equal(verdicts(to("internet"), "to", parties), "allowed refused refused refused");
    assert.equal(verdicts(to("private, host"), "to", parties), "refused allowed allowed refused");
  });

  it("lets only an exact name lead to a private address", () => {
    const parties = ["198.51.100.1", "10.1.1.1", "169.254.169.254"].map((one) => outside(one, "a.b.example.com"));
    assert.equal(verdicts(to("*.example.com"), "to", parties), "allowed refused refused");
    assert.equal(verdicts(to("a.b.example.com"), "to", parties), "allowed allowed refused");
  });

  it("closes the published ports of a closed service to hosts and their containers", () => {
    const parties = ["198.51.100.1", "10.1.1.1", "192.0.2.1"].map((one) => outside(one));
    assert.equal(verdicts(from("api"), "clients", parties), "allowed allowed refused");
    assert.equal(verdicts(to("none"), "clients", parties), "allowed allowed allowed");
  });
});

describe("mayLookUp()", () => {
  it("passes only names that a rule could allow", () => {
    const policyOf = (text: string) => effectivePolicy(inStack("shop", "db", { "weft.allow.to": text }), [back], back);
    const names = ["a.example.com", "example.com", "badexample.com"];
    const passed = (text: string) => names.filter((name) => mayLookUp(policyOf(text), name));
    assert.deepEqual(passed("*.example.com, private, 198.51.100.0/24"), ["a.example.com"]);
    assert.deepEqual(passed("internet:443"), names);
    assert.deepEqual(passed("any:443"), names);
    assert.deepEqual(passed("container:example.com"), []);
    assert.ok(mayLookUp(effectivePolicy(db(from("api")), [], undefined), "example.com"));
  });
});

describe("ruleFor()", () => {
  it("allows no more than the connection needs", () => {
    const textOf = (party: Party, target: Target = { protocol: "other" }) => {
      const rule = ruleFor(api.identity, { party, target });
      return rule === undefined ? "no rule" : formatRule(rule);
    };
    assert.equal(textOf(outside("198.51.100.1", "example.com"), { protocol: "icmp" }), "example.com:icmp");
    assert.equal(textOf(outside("127.0.0.1", "example.com")), "127.0.0.1");
    assert.equal(textOf(outside("192.0.2.1")), "host");
    assert.equal(textOf(outside("2001:db8::1")), "2001:db8::1");
    assert.equal(textOf({ kind: "outside", class: "private", address: undefined, names: [] }), "private");
    assert.equal(textOf({ kind: "outside", class: "special", address: undefined, names: [] }), "no rule");
    assert.equal(textOf({ kind: "member", identity: undefined, address: parseIp("10.0.1.5") }), "10.0.1.5");
  });

  it("names a peer as its owner would", () => {
    const compose = { "com.docker.compose.project": "wiki", "com.docker.compose.service": "web" };
    const others = [shopApi, blogApi, plain("my.app"), plain("host"), containerWorkload("1", "wiki-web-1", compose)];
    const target = { protocol: "udp", port: 53 } as const;
    const rules = others.map((other) => ruleFor(shopApi.identity, { party: member(other), target }));
    assert.deepEqual(
      rules.map((rule) => rule && formatRule(rule)),
      ["api", "blog_api", "container:my.app", "container:host", "wiki_web"].map((name) => `${name}:53/udp`),
    );
  });
});
