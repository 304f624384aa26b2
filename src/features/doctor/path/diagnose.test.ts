import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseIp } from "../../../lib/base/ip.ts";
import type { CauseCode } from "../causes.ts";
import { diagnosePath, sharedNetwork } from "./diagnose.ts";
import type { DescribedContainer, Reach, Received } from "./responses.ts";
import type { End, Path } from "./step.ts";

const [any, self] = [parseIp("0.0.0.0"), parseIp("127.0.0.1")];
const [webIp, dbIp, virtualIp] = [parseIp("10.0.3.5"), parseIp("10.0.3.7"), parseIp("10.0.3.2")];
const [hostA, hostB] = [parseIp("192.0.2.11"), parseIp("192.0.2.12")];

type Endpoint = DescribedContainer["endpoints"][number];
const endpoint = (address: typeof webIp, names: string[]): Endpoint => ({
  network: "n1",
  networkName: "shop",
  driver: "overlay",
  address,
  names,
  isUp: true,
  mtuBytes: 1450,
  service: { name: names[0] ?? "", virtualIp },
  isEncrypted: false,
  isClosed: false,
  gossipDigests: [{ owner: "m2", entries: 3, digest: "d3" }],
});
const container = (name: string, address: typeof webIp): DescribedContainer => ({
  id: name,
  name,
  isRunning: true,
  isPaused: false,
  health: "none",
  endpoints: [endpoint(address, [name])],
  listeners: [{ address: any, port: 5432 }],
  exposed: [5432],
  resolver: { ndots: 0, search: ["corp.example"] },
});
const clockMs = 1_800_000_000_000;
const common = { dataPort: 4789, filtersBridged: false, vendor: "" };
const from: End = {
  ...common,
  node: "node-a",
  member: "m1",
  dataPath: hostA,
  addresses: [hostA, parseIp("172.31.0.1")],
  clockMs,
  container: container("web.1", webIp),
};
const to: End = {
  ...common,
  node: "node-b",
  member: "m2",
  dataPath: hostB,
  addresses: [hostB],
  clockMs: clockMs + 900,
  container: container("db", dbIp),
};
const frames = { out: 12, in: 12, unexpectedSources: [] };
const refused = { damaged: 0, undecrypted: 0, overflowed: 0 };
const noReplies = { tried: 12, opened: 0, refused: 0, crowded: 0, delayed: 0 };
const open = { port: 5432, outcome: "open", count: { ...noReplies, opened: 12 } } as const;
const closed = { port: 5432, outcome: "refused", count: { ...noReplies, refused: 12 } } as const;
const silent = { port: 5432, outcome: "silent", count: noReplies } as const;
const reach: Reach = {
  lookup: { isAnswered: true, addresses: [dbIp] },
  way: { mac: "02:42:0a:00:03:07", host: hostB },
  sealFault: null,
  sent: [100, 1450],
  answered: [100, 1450],
  counts: { sizes: [] },
  frames,
  refused,
  crowded: [],
  connections: [
    { address: dbIp, ...open },
    { address: virtualIp, ...open },
  ],
};
const received: Received = { sizes: [100, 1450], frames, refused, stalledMs: 0 };
const shared = sharedNetwork(from.container, to.container);
const healthy: Path = { from, to, shared, trip: { reach, received } };

const withTrip = (more: Partial<Reach>, atReceiver: Partial<Received> = {}): Partial<Path> => ({
  trip: { reach: { ...reach, ...more }, received: { ...received, ...atReceiver } },
});
const withTarget = (more: Partial<DescribedContainer>): Partial<Path> => ({
  to: { ...to, container: { ...to.container, ...more } },
});
const lost = { answered: [], connections: [] };

const cut = withTrip({ ...lost, frames }, { sizes: [], frames: { ...frames, in: 0 } });
const seenAs = (source: string) =>
  withTrip(
    { ...lost, frames: { ...frames, in: 0 } },
    { frames: { ...frames, in: 0, unexpectedSources: [parseIp(source)] } },
  );
const onNetwork = (more: Partial<Endpoint>): Partial<Path> => ({
  shared: shared && { from: { ...shared.from, ...more }, to: { ...shared.to, ...more } },
});

const planted: readonly (readonly [CauseCode, Partial<Path>, RegExp])[] = [
  [
    "WEFT104",
    { from: { ...from, container: { ...from.container, resolver: { ndots: 5, search: ["a.example", "b.example"] } } } },
    /^web\.1 \(node-a\) asks for 2 other names before the right one/,
  ],
  ["WEFT205", seenAs("172.31.0.1"), /^node-a sends VXLAN packets from 172\.31\.0\.1, but advertises 192\.0\.2\.11$/],
  [
    "WEFT206",
    withTrip(lost, { sizes: [], refused: { ...refused, damaged: 9 } }),
    /from node-a arrive damaged at node-b/,
  ],
  [
    "WEFT206",
    withTrip({ connections: [{ address: dbIp, ...silent }] }, { refused: { ...refused, damaged: 12 } }),
    /arrive damaged at node-b/,
  ],
  [
    "WEFT207",
    { ...cut, isOtherPortOpen: true, to: { ...to, vendor: "VMware, Inc." } },
    /the hypervisor reserves UDP 4789/,
  ],
  ["WEFT204", { ...cut, isOtherPortOpen: false, to: { ...to, vendor: "VMware, Inc." } }, /something between them/],
  ["WEFT211", seenAs("203.0.113.9"), /^node-a is seen as 203\.0\.113\.9, but advertises 192\.0\.2\.11/],
  [
    "WEFT303",
    {
      ...onNetwork({ driver: "bridge" }),
      ...withTrip({ ...lost, frames: null }, { sizes: [], frames: null }),
      from: { ...from, filtersBridged: true },
      to: { ...to, node: "node-a", filtersBridged: true },
    },
    /the host's firewall sees them and drops them/,
  ],
  [
    "WEFT309",
    withTrip({
      connections: [{ address: virtualIp, ...silent }],
      crowded: [{ address: virtualIp, port: 5432, connections: 28_232 }],
    }),
    /^web\.1 \(node-a\) has no source port left for another connection to 10\.0\.3\.2:5432$/,
  ],
  [
    "WEFT410",
    {
      shared: shared && {
        ...shared,
        from: { ...shared.from, gossipDigests: [{ owner: "m2", entries: 1, digest: "d1" }] },
      },
    },
    /^node-a does not know all containers of network "shop" that node-b knows/,
  ],
  ["WEFT501", { ...cut, ...onNetwork({ isEncrypted: true }) }, /between them drops IPsec/],
  [
    "WEFT502",
    { ...withTrip(lost, { sizes: [], refused: { ...refused, undecrypted: 6 } }), ...onNetwork({ isEncrypted: true }) },
    /^node-b cannot decrypt packets from node-a/,
  ],
  ["WEFT101", withTrip({ lookup: { isAnswered: true, addresses: [] } }), /^node-a does not know the name db$/],
  [
    "WEFT102",
    withTrip({ lookup: { isAnswered: true, addresses: [virtualIp] } }),
    /the name db resolves to 10\.0\.3\.2, not to 10\.0\.3\.7/,
  ],
  [
    "WEFT105",
    withTrip({ lookup: { isAnswered: false, addresses: [] } }),
    /resolver of web\.1 \(node-a\) does not answer/,
  ],
  [
    "WEFT201",
    withTrip({
      connections: [
        { address: dbIp, ...open },
        { address: virtualIp, ...closed },
      ],
    }),
    /virtual IP 10\.0\.3\.2 of service db is unreachable/,
  ],
  ["WEFT202", withTrip({ way: { mac: "02:42:0a:00:03:07", host: null } }), /node-a does not know on which host/],
  [
    "WEFT203",
    withTrip({ way: { mac: "02:42:0a:00:03:07", host: hostA } }),
    /on 192\.0\.2\.11, but it is on 192\.0\.2\.12/,
  ],
  [
    "WEFT204",
    withTrip({ ...lost, frames: { ...frames, out: 12, in: 0 } }, { sizes: [], frames: { ...frames, out: 0, in: 0 } }),
    /leave node-a but never arrive at node-b/,
  ],
  ["WEFT204", withTrip({ ...lost, frames: { ...frames, out: 12, in: 0 } }), /leave node-b but never arrive at node-a/],
  ["WEFT208", withTrip({ answered: [100] }, { sizes: [100] }), /1450 bytes do not get from node-a to node-b/],
  ["WEFT208", withTrip({ answered: [100] }), /1450 bytes do not get from node-b to node-a/],
  [
    "WEFT212",
    { shared: shared && { ...shared, to: { ...shared.to, isUp: false } }, trip: undefined },
    /interface of db/,
  ],
  ["WEFT213", withTrip({ connections: [{ address: dbIp, ...silent }] }), /port 5432 of db .* get no answer/],
  [
    "WEFT215",
    { to: { ...to, node: "node-a" }, ...withTrip(lost, { sizes: [] }) },
    /do not arrive at db, on network "shop"/,
  ],
  ["WEFT304", withTrip(lost, { sizes: [] }), /arrive at node-b, but its own firewall drops them/],
  [
    "WEFT304",
    withTrip({ ...lost, frames: { ...frames, out: 0, in: 0 } }, { sizes: [], frames: { ...frames, out: 0, in: 0 } }),
    /node-a sends no VXLAN packets/,
  ],
  ["WEFT401", { to: { ...to, clockMs: clockMs - 60_000 } }, /clocks of node-b and node-a differ by 60 s/],
  ["WEFT411", { to: { ...to, dataPort: 7789 } }, /node-a uses UDP 4789 for VXLAN, but node-b uses 7789/],
  ["WEFT504", withTrip({ sealFault: "no key yet" }), /encrypted network "shop": no key yet/],
  [
    "WEFT602",
    withTrip({ connections: [{ address: dbIp, ...silent }] }, { refused: { ...refused, overflowed: 7 } }),
    /db \(node-b\) accepts new connections too slowly/,
  ],
  [
    "WEFT601",
    {
      ...withTarget({ listeners: [{ address: self, port: 5432 }] }),
      ...withTrip({ connections: [{ address: dbIp, ...closed }] }),
    },
    /db \(node-b\) listens on port 5432 only for itself/,
  ],
  [
    "WEFT601",
    { ...withTarget({ listeners: [] }), ...withTrip({ connections: [{ address: dbIp, ...closed }] }) },
    /nothing listens on port 5432 in db/,
  ],
  [
    "WEFT603",
    { ...withTarget({ isRunning: false, endpoints: [] }), shared: undefined, trip: undefined },
    /db .* is not running/,
  ],
  ["WEFT603", { ...withTarget({ isRunning: false, isPaused: true }), trip: undefined }, /db .* is paused/],
  ["WEFT603", withTarget({ health: "unhealthy" }), /db .* is unhealthy/],
  ["WEFT604", { shared: undefined, trip: undefined }, /web\.1 \(node-a\) and db \(node-b\) share no network/],
];

describe("diagnosePath()", () => {
  it("finds nothing on a healthy way, also without a name, a port or a virtual IP", () => {
    assert.deepEqual(diagnosePath(healthy).findings, []);
    const { lookup: _, ...unnamed } = reach;
    const plain = {
      ...healthy,
      trip: { reach: { ...unnamed, connections: [], way: null, frames: null }, received },
    };
    assert.deepEqual(diagnosePath(plain).findings, []);
  });

  for (const [code, change, what] of planted) {
    it(`names ${code} alone: ${what.source}`, () => {
      const { findings } = diagnosePath({ ...healthy, ...change });
      assert.deepEqual(
        findings.map((finding) => finding.code),
        [code],
      );
      assert.match(findings[0]?.what ?? "", what);
    });
  }

  it("names the earlier of two causes first", () => {
    const path = {
      ...healthy,
      ...withTrip({ lookup: { isAnswered: true, addresses: [] }, answered: [100] }, { sizes: [100] }),
    };
    assert.deepEqual(
      diagnosePath(path).findings.map(({ code }) => code),
      ["WEFT101", "WEFT208"],
    );
  });

  const codesOf = (change: Partial<Path>) => diagnosePath({ ...healthy, ...change }).findings.map(({ code }) => code);
  const lossy = { sizes: [100, 1450].map((bytes) => ({ bytes, sent: 100, answered: 81, lost: 19 })) };
  const unanswered = [{ address: dbIp, ...silent }];
  const finding = {
    code: "WEFT230",
    severity: "error",
    what: "lost",
    evidence: [],
    remedy: "",
    node: "node-b",
  } as const;
  const link = { carries: undefined, summary: "", fault: { kind: "loss", finding } } as const;

  it("concludes nothing from silence while probes get lost", () => {
    const trip = withTrip({ counts: lossy, connections: unanswered, lookup: { isAnswered: true, addresses: [] } });
    assert.deepEqual(codesOf(trip), ["WEFT299"]);
    assert.deepEqual(codesOf({ ...trip, link }), ["WEFT230"]);
  });

  it("does not name a link's loss that its own probes do not see", () => {
    const counts = { sizes: lossy.sizes.map((size) => ({ ...size, answered: 100, lost: 0 })) };
    assert.deepEqual(codesOf({ ...withTrip({ counts }), link }), []);
  });

  it("does not blame a host's firewall while the link's own probes pass", () => {
    const working = { carries: "plain", summary: "", fault: undefined } as const;
    assert.deepEqual(codesOf({ ...withTrip(lost, { sizes: [] }), link: working }), ["WEFT299"]);
  });

  it("finds nothing if a container's firewall admits only its port", () => {
    assert.deepEqual(codesOf(withTrip({ answered: [] }, { sizes: [] })), []);
  });

  it("blames the virtual IP only if all tasks behind it answer", () => {
    const trip = withTrip({
      connections: [
        { address: dbIp, ...open },
        { address: virtualIp, ...closed },
      ],
    });
    assert.deepEqual(codesOf({ ...trip, otherTasks: "fail" }), []);
    assert.deepEqual(codesOf({ ...trip, otherTasks: "unknown" }), ["WEFT299"]);
  });

  it("advises the MTU that it has measured", () => {
    const trip = withTrip({ answered: [100], counts: { sizes: [], largestBytes: 1230 } }, { sizes: [100] });
    assert.match(diagnosePath({ ...healthy, ...trip }).findings[0]?.remedy ?? "", /by 220, .*--mtu 1230$/);
  });

  it("calls a task by its service and slot, and does not advise starting its container", () => {
    const name = `db.1.${"x".repeat(25)}`;
    const [found] = diagnosePath({ ...healthy, ...withTarget({ name, isRunning: false }), trip: undefined }).findings;
    assert.equal(found?.what, "db.1 (node-b) is not running");
    assert.equal(found?.commands?.[0]?.line, "docker service ps --no-trunc db");
  });

  it("does not advise ingress as the network to share", () => {
    const endpoints = [{ ...endpoint(webIp, []), network: "n0", networkName: "ingress" }, endpoint(webIp, [])];
    const published = { ...from, container: { ...from.container, endpoints } };
    const { findings } = diagnosePath({ from: published, to, shared: undefined, trip: undefined });
    assert.match(findings[0]?.remedy ?? "", /connect shop db.*--network-add shop /);
  });

  it("says what it did not test", () => {
    const { checks } = diagnosePath({ ...healthy, shared: undefined, trip: undefined });
    assert.equal(checks.find(({ name }) => name === "packets")?.outcome, "untested");
  });
});

it("the evidence never has more packets arrive than were sent", () => {
  const trip = withTrip({ ...lost, frames: { ...frames, out: 536 } }, { sizes: [], frames: { ...frames, in: 546 } });
  const [finding] = diagnosePath({ ...healthy, ...trip }).findings;
  assert.deepEqual(finding?.evidence, ["node-a sent 536 VXLAN packets to node-b, and they arrived"]);
});
