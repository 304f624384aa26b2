import assert from "node:assert/strict";
import { test } from "node:test";
import { type IpAddress, parseIp } from "../../../lib/base/ip.ts";
import { diagnoseLinks } from "./diagnose.ts";
import type { LinkFigures } from "./figures.ts";
import type { LinkReading, MeasuredHost } from "./model.ts";

// These hosts report fixed readings. sampler.test.ts has those that measure a simulated network.

const hourMs = 3_600_000;
const reportOf = (hosts: readonly MeasuredHost[]) => diagnoseLinks(hosts, new Date());
const addressOf = (number: number) => parseIp(`192.0.2.${number}`);

function silent(number: number): MeasuredHost {
  return {
    id: `n${number}`,
    name: `host${number}`,
    address: addressOf(number),
    advertised: `198.51.100.${number}`,
    isDown: false,
    unchecked: "it does not respond",
  };
}

function silenceOf(host: IpAddress): LinkFigures {
  const none = { sent: 0, lost: 0 };
  const rounds = { rounds: 0, lossyRounds: 0, delayedRounds: 0, slowRounds: 0 };
  const silence = { forMs: hourMs, probes: 1000, isHostAnswering: false };
  return { host, small: none, large: none, tcp: none, ...rounds, silence, history: [] };
}

function host(
  number: number,
  readings: Readonly<Record<number, Partial<LinkReading>>>,
  withoutGossip: string[] = [],
): MeasuredHost {
  const working = {
    largestBytes: 1450,
    roundTripMs: number,
    sentBytesPerSecond: 100,
    isDirect: false,
    hasIpsec: false,
  };
  const links = Object.entries(readings).map(([other, more]) => ({
    host: addressOf(Number(other)),
    ...working,
    ...more,
  }));
  const figures = links.filter(({ largestBytes }) => largestBytes === 0).map(({ host }) => silenceOf(host));
  const measured = {
    dataPath: addressOf(number),
    dataPort: 4789,
    mtuBytes: 1450,
    isIngressEncrypted: false,
    links,
    withoutGossip,
    sampling: { runningMs: hourMs, figures, macs: [], withoutGossipUdp: [] },
    addressing: { isOutside: false, addresses: [addressOf(number)] },
  };
  return { ...silent(number), unchecked: null, measured };
}

const lost = { largestBytes: 0 };

test("a link is only ok if both ends have measured it", () => {
  const stateOf = (...hosts: readonly MeasuredHost[]) => reportOf(hosts).links[0]?.state;
  assert.equal(stateOf(host(1, { 2: {} }), host(2, { 1: {} })), "ok");
  assert.equal(stateOf(host(1, { 2: {} }), host(2, { 1: lost })), "broken");
  assert.equal(stateOf(host(1, { 2: {} }), host(2, {})), "unchecked");
  assert.equal(stateOf(host(1, { 2: {} }), silent(2)), "unchecked");
  assert.equal(stateOf(silent(1), silent(2)), "unchecked");
  assert.equal(stateOf(host(1, { 2: lost }), silent(2)), "broken");
  assert.equal(stateOf(host(1, { 2: lost }), { ...silent(2), isDown: true }), "unchecked");
});

test("a link is not ok if ingress is encrypted, because plain VXLAN is then not probed", () => {
  const hosts = [host(1, { 2: {} }), host(2, { 1: {} })].map((one) => {
    assert.ok(one.measured);
    return { ...one, measured: { ...one.measured, isIngressEncrypted: true } };
  });
  const [link] = reportOf(hosts).links;
  assert.equal(link?.state, "partly-checked");
  assert.match(link.notes.join(), /Plain VXLAN is not probed/);
});

test("one closed firewall is one finding, beside another link's problem", () => {
  const { links, findings } = reportOf([
    host(1, { 2: { largestBytes: 1300 }, 3: lost }),
    host(2, { 1: {}, 3: lost }),
    host(3, { 1: lost, 2: lost }),
  ]);
  assert.deepEqual(
    findings.map(({ what }) => what),
    [
      "packets over 1300 bytes get lost between host1 and host2",
      "VXLAN packets get lost between host3 and host1, host2",
    ],
  );
  assert.deepEqual(
    links.map(({ finding }) => finding),
    [0, 1, 1],
  );
});

test("each kind of path has its encryption, MTU and finding", () => {
  const cases: readonly (readonly [Partial<LinkReading>, string])[] = [
    [{ isDirect: true, pathMtuBytes: 8950 }, "vxlan,direct none 1450 ok"],
    [{ hasIpsec: true }, "vxlan,ipsec some 1450 partly-checked"],
    [{ hasIpsec: true, ipsecProblem: "no keys" }, "vxlan,ipsec some 1450 WEFT504"],
    [{ tunnel: "direct", pathMtuBytes: 1390 }, "wireguard all 1390 ok"],
    [{ tunnel: "relayed", relay: "host3" }, "relay all 1450 ok"],
    [{ tunnel: "none", ...lost }, "wireguard null null WEFT702"],
  ];
  for (const [reading, expected] of cases) {
    const {
      links: [link],
      findings,
    } = reportOf([host(1, { 2: reading }), host(2, { 1: reading })]);
    assert.equal(`${link?.paths} ${link?.encryption} ${link?.mtuBytes} ${findings[0]?.code ?? link?.state}`, expected);
  }
});

test("the advice for blocked gossip names its port and the advertised addresses", () => {
  const [finding] = reportOf([host(1, {}), host(2, {})]).findings;
  assert.match(finding?.remedy ?? "", /^allow TCP and UDP 7946 between 198\.51\.100\.1 and 198\.51\.100\.2,/);
  assert.deepEqual(reportOf([host(1, {}), { ...host(2, {}), isNew: true }]).findings, []);
});

test("a link is broken if both hosts respond and neither knows the other", () => {
  const { links, findings } = reportOf([host(1, {}), host(2, {})]);
  assert.deepEqual([links[0]?.state, findings[0]?.code], ["broken", "WEFT406"]);
});

test("a link whose probes return is broken if gossip has lost a host that responds", () => {
  const first = host(1, { 2: {} }, [silent(2).advertised]);
  assert.equal(reportOf([first, host(2, { 1: {} })]).findings[0]?.code, "WEFT406");
  assert.equal(reportOf([host(2, { 1: {} }), first]).findings[0]?.code, "WEFT406");
  assert.deepEqual(reportOf([first, silent(2)]).findings, []);
});

test("a host that may have lost power is named before its firewall", () => {
  const [finding] = reportOf([host(1, { 2: lost }), silent(2)]).findings;
  assert.match(finding?.evidence[0] ?? "", /host2 .* check that it is running/);
});
