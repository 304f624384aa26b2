import assert from "node:assert/strict";
import { test } from "node:test";
import type { Flow, Peer } from "../flows/mod.ts";
import { containerWorkload, type Labels, serviceWorkload } from "../network/mod.ts";
import { suggestLabels } from "./suggest.ts";

const api: Peer = { kind: "service", name: "shop_api", stack: "shop", service: "api" };
const domain = (name: string): Peer => ({ kind: "domain", name });

function flow(change: Partial<Flow>): Flow {
  const times = { firstSeenMs: 5, lastSeenMs: 9 };
  return {
    from: api,
    to: api,
    protocol: "tcp",
    port: 443,
    side: "to",
    verdict: "allowed",
    connections: 1,
    ...times,
    ...change,
  };
}

function suggested(flows: readonly Partial<Flow>[], labels: Labels = {}) {
  const member = {
    ...serviceWorkload("1", "shop_api", { "com.docker.stack.namespace": "shop", ...labels }),
    networks: [],
  };
  const { members, gaps } = suggestLabels([member], { flows: flows.map(flow), missingNodes: [] }, () => true);
  const { "weft.allow.from": from, "weft.allow.to": to, "weft.allow.clients": clients } = members[0]?.labels ?? {};
  return { from, to, clients, gaps };
}

test("present rules stay, what they would refuse is added, and what has been refused is not", () => {
  const flows = [
    { to: domain("s3.amazonaws.com") },
    { to: domain("pay.example"), verdict: "audited" },
    { to: domain("evil.example"), verdict: "refused" },
    { to: { kind: "host", name: "192.168.0.1" }, protocol: "udp", port: 8125, verdict: "audited" },
  ] as const;
  const { to } = suggested(flows, { "weft.allow.to": "backup.example, *.amazonaws.com:443" });
  assert.equal(to, "backup.example, *.amazonaws.com:443, host:8125/udp, pay.example:443");
});

test("a name that shares its address with another one is allowed too", () => {
  const lookups = ["a.example", "b.example"].map((name) => ({ to: domain(name), protocol: "dns", port: 0 }));
  assert.equal(suggested([{ to: domain("b.example") }, ...lookups]).to, "a.example:443, b.example:443");
});

test("clients get a label only if hosts or containers have used the published port", () => {
  const outsideClient = { from: { kind: "client", name: "203.0.113.1" }, side: "clients" } as const;
  assert.equal(suggested([outsideClient]).clients, undefined);
  assert.equal(
    suggested([outsideClient, { from: { kind: "host", name: "10.0.0.1" }, side: "clients" }]).clients,
    "internet, private, host:443",
  );
});

test("a name that a container has chosen cannot add other entries", () => {
  const { to, gaps } = suggested(["x.example,any", "internet", "*.com"].map((name) => ({ to: domain(name) })));
  assert.equal(to, "none");
  assert.equal(gaps.length, 3);
});

test("dropped records are a gap", () => {
  assert.match(
    suggested([{ to: { kind: "many", name: "*" }, verdict: "unknown" }]).gaps.join(),
    /records of shop_api were dropped/,
  );
});

test("the containers of a compose service get one set of labels", () => {
  const labels = { "com.docker.compose.project": "shop", "com.docker.compose.service": "db" };
  const members = ["shop-db-1", "shop-db-2"].map((name) => ({
    ...containerWorkload(name, name, labels),
    networks: [],
  }));
  const to = { kind: "container", name: "shop-db-1", stack: "shop", service: "db" } as const;
  const from = { ...to, name: "shop-web-1", service: "web" };
  const suggestion = suggestLabels(
    members,
    { flows: [flow({ from, to, side: "from" })], missingNodes: [] },
    () => true,
  );
  assert.deepEqual(
    suggestion.members.map(({ name, labels: own }) => [name, own["weft.allow.from"]]),
    [["db", "web:443"]],
  );
  assert.equal(suggestion.sinceMs, 5);
});
