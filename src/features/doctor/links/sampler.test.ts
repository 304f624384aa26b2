// Whole swarms of samplers on a model network, in virtual time. Only a manager's report is checked.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../lib/base/clock.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { seededRandom } from "../../../lib/base/random.ts";
import { virtualTime } from "../../../lib/base/testing-clock.ts";
import { summaryOf } from "../nodes/link-view.ts";
import { diagnoseLinks } from "./diagnose.ts";
import { type FakeNetwork, type FakePacket, fakeAddress, openFakeHost } from "./fake.ts";
import { faultsAmong } from "./faults.ts";
import { gaugesOf } from "./gauges.ts";
import { judgeLinks } from "./judge.ts";
import { hostLinksSchema, type MeasuredHost } from "./model.ts";
import { surveyOfLinks } from "./survey.ts";

const usualMs = 0.2;
const minuteMs = 60_000;
const startMs = Date.parse("2030-01-01T14:00:00Z");

type Filter = (packet: FakePacket) => boolean;

const from = (number: number) => (packet: FakePacket) => packet.from === fakeAddress(number);
const touches = (number: number) => (packet: FakePacket) => [packet.from, packet.to].includes(fakeAddress(number));
const onLink = (a: number, b: number) => (packet: FakePacket) => from(a)(packet) && packet.to === fakeAddress(b);

const inFirstSite = (address: IpAddress) => [1, 2].map(fakeAddress).includes(address);
const betweenSites = (packet: FakePacket) => inFirstSite(packet.from) !== inFirstSite(packet.to);

/** Hosts that have worked for two minutes. */
function openSwarm(count: number, seed = 1) {
  const time = virtualTime();
  const clock = { ...time.clock, wall: () => new Date(startMs + time.clock.now()) };
  const random = seededRandom(seed);
  const network: FakeNetwork = { delayMs: () => usualMs };
  const hosts = Array.from({ length: count }, (_, at) => openFakeHost(at + 1, { count, clock, network }));
  time.advance(2 * minuteMs);

  const reports = () => hosts.map((host) => host.report());
  return {
    ...time,
    clock,
    network,
    hosts,
    reports,
    lose(isHit: Filter, percent = 100) {
      network.delayMs = (packet) => (isHit(packet) && random.below(1000) < percent * 10 ? undefined : usualMs);
    },
    repair() {
      network.delayMs = () => usualMs;
    },
    async measure() {
      const all = Promise.all(hosts.map(({ sampler }) => sampler.measure(new AbortController().signal)));
      await Promise.all([all, time.advanceInTurns(5000)]);
    },
    report: (all = reports()) => diagnoseLinks(all, clock.wall()),
    /** Such as `loss at host3`. */
    faults: (all: readonly MeasuredHost[] = reports()) =>
      faultsAmong(judgeLinks(all)).map(({ problem, place, links }) => {
        if (place.kind === "host") return `${problem.kind} at ${place.host.name}`;
        const ends = links[0]?.ends.map(({ name }) => name).join("-");
        return `${problem.kind} on ${place.kind === "link" ? ends : "the network"}`;
      }),
  };
}

test("loss is named with its kind and place when nobody has looked, and ends after a repair", () => {
  const cases: readonly (readonly [string, Filter, number])[] = [
    ["loss at host3", from(3), 10],
    ["loss on host1-host3", onLink(1, 3), 5],
    ["loss on the network", () => true, 10],
    ["loss on the network", betweenSites, 10],
    ["vxlan-lost on the network", betweenSites, 100],
    ["tcp-loss on host2-host4", (packet) => onLink(4, 2)(packet) && packet.kind === "tcp", 20],
    ["large-loss at host2", (packet) => touches(2)(packet) && packet.bytes > 1000, 15],
  ];
  for (const [seed, [expected, isHit, percent]] of cases.entries()) {
    const swarm = openSwarm(4, seed);
    swarm.lose(isHit, percent);
    swarm.advance(5 * minuteMs);
    assert.deepEqual(swarm.faults(), [expected]);
    for (const { measured } of swarm.reports()) hostLinksSchema.parse(measured);

    swarm.repair();
    swarm.advance(2 * minuteMs);
    assert.deepEqual(swarm.faults(), [], expected);
  }
});

test("a lossy link has its rate, its start and its last hour in the report, the metrics and messages", () => {
  const swarm = openSwarm(3);
  swarm.lose(onLink(1, 3), 5);
  swarm.advance(10 * minuteMs);

  const { links, findings } = swarm.report();
  assert.deepEqual(
    links.map(({ state }) => state),
    ["ok", "lossy", "ok"],
  );
  const what = findings[0]?.what ?? "";
  assert.match(what, /^[3-6](\.\d)? % of packets have been lost between host1 and host3 since 14:02 UTC$/);
  const lossyMinutes = links[1]?.history.map(({ lost }) => lost > 0);
  assert.deepEqual(lossyMinutes?.slice(0, 5), [false, false, true, true, true]);

  const [problem] = surveyOfLinks(swarm.reports(), swarm.clock.wall()).problems;
  assert.deepEqual([problem?.key, problem?.what], ["links/loss/n1/n3", what]);
  const [worst] = gaugesOf(swarm.reports()[0]?.measured?.sampling.figures ?? []);
  assert.deepEqual([worst?.peer, worst?.problem?.kind], ["192.0.2.3", "loss"]);

  swarm.repair();
  swarm.advance(65 * minuteMs);
  const history = swarm.report().links[1]?.history ?? [];
  assert.ok(history.length >= 59 && history.every(({ lost }) => lost === 0));
});

test("one request finds a fault that has just begun, and the exact MTU", async () => {
  for (const largestBytes of [100, 526, 1230, 1449]) {
    const swarm = openSwarm(2);
    swarm.lose(({ bytes }) => bytes > largestBytes);
    await swarm.measure();
    const [finding] = swarm.report().findings;
    assert.equal(finding?.commands?.[0]?.line, `ip route replace OTHER_HOST via GATEWAY mtu ${largestBytes + 50}`);

    swarm.repair();
    await swarm.measure();
    assert.deepEqual(swarm.faults(), []);
  }

  const swarm = openSwarm(3);
  swarm.lose((packet) => touches(3)(packet) && packet.kind !== "host");
  await swarm.measure();
  assert.deepEqual(swarm.faults(), ["vxlan-lost at host3"]);
});

test("a queue that overflows at the end of a request is not taken for a firewall", async () => {
  const swarm = openSwarm(2);
  const startedAt = swarm.clock.now();
  const random = seededRandom(1);
  const queuedMs = 100;
  swarm.network.delayMs = () => {
    const isDropped = swarm.clock.now() - startedAt >= 1900 || random.below(10) === 0;
    return isDropped ? undefined : queuedMs;
  };

  await swarm.measure();

  const silence = swarm.reports()[0]?.measured?.sampling.figures[0]?.silence;
  assert.ok(silence !== undefined && silence.probes >= 60);
  assert.doesNotMatch(swarm.faults().join(), /vxlan-lost/);
});

/** All faults that are named while requests follow each other, and the overlay's packets get lost for a while. */
async function faultsAroundOutage(link: { queuedMs: number; fromMs: number; forMs: number }) {
  const swarm = openSwarm(2);
  const outageAt = swarm.clock.now() + link.fromMs;
  swarm.network.delayMs = ({ kind }) => {
    const isOut = swarm.clock.now() >= outageAt && swarm.clock.now() < outageAt + link.forMs;
    return isOut && kind !== "host" ? undefined : link.queuedMs / 2;
  };

  const faults: string[] = [];
  for (let request = 0; request < 4; request++) {
    await swarm.measure();
    faults.push(...swarm.faults());
  }
  return faults;
}

test("a queue that fills and then drops all probes for some seconds is not taken for a firewall", async () => {
  for (const queuedMs of [100, 450, 1200]) {
    for (const forMs of [1000, 2500, 4000, 8000]) {
      for (const fromMs of [300, 1000, 2000, 5500, 6000]) {
        const link = { queuedMs, fromMs, forMs };
        assert.doesNotMatch((await faultsAroundOutage(link)).join(), /vxlan-lost/, JSON.stringify(link));
      }
    }
  }
});

test("a firewall on a link with a full queue is named after 15 seconds", async () => {
  const faults = await faultsAroundOutage({ queuedMs: 450, fromMs: 1000, forMs: minuteMs });
  assert.equal(faults.at(-1), "vxlan-lost on host1-host2");
});

/** An uplink that drops what would wait longer than 400 ms. It returns a packet's delay. */
function openUplink(clock: Clock, megabitsPerSecond: number) {
  const headerBytes = 64;
  let freeAt = 0;
  return ({ bytes }: FakePacket) => {
    const waitMs = Math.max(0, freeAt - clock.now());
    if (waitMs > 400) return undefined;
    freeAt = clock.now() + waitMs + ((bytes + headerBytes) * 8) / (megabitsPerSecond * 1000);
    return freeAt - clock.now();
  };
}

test("the probes of requests that follow each other make no fault of an uplink with 1 Mbit/s for each host", async () => {
  const random = seededRandom(1);
  for (const count of [2, 3, 5, 10]) {
    const swarm = openSwarm(count);
    const uplink = openUplink(swarm.clock, count);
    swarm.network.delayMs = (packet) => (from(2)(packet) ? uplink(packet) : usualMs);

    for (let request = 0; request < 12; request++) {
      swarm.advance(random.below(250));
      await swarm.measure();
      assert.deepEqual(swarm.faults(), [], `request ${request} to ${count} hosts`);
    }
  }
});

test("packets above a link's MTU are not counted as its loss", () => {
  const swarm = openSwarm(2);
  swarm.lose(({ bytes }) => bytes > 1230);
  swarm.advance(5 * minuteMs);

  const [link] = swarm.report().links;
  assert.deepEqual([link?.state, link?.lossPercent], ["small-mtu", 0]);
  assert.deepEqual(
    link?.history.slice(-3).map(({ lost }) => lost),
    [0, 0, 0],
  );
  assert.deepEqual(judgeLinks(swarm.reports()).map(summaryOf), [
    "the link between host1 and host2 answers small probes, but none of the full size",
  ]);
});

test("a delay is called saturation only if a host's queue is full, and all its links are slow", () => {
  const swarm = openSwarm(3);
  swarm.network.delayMs = (packet) => (onLink(2, 3)(packet) ? 150 : usualMs);
  swarm.advance(minuteMs);
  assert.match(swarm.report().findings[0]?.what ?? "", /between host2 and host3 have taken 150 ms.*route has changed$/);

  const full = {
    name: "eth0",
    sentBytesPerSecond: 1e6,
    receivedBytesPerSecond: 0,
    droppedPackets: 9,
    queuedPackets: 80,
  };
  swarm.network.uplink = (host) => (host === fakeAddress(2) ? full : undefined);
  assert.deepEqual(swarm.faults(), ["delay on host2-host3"]);

  swarm.network.delayMs = (packet) => (from(2)(packet) ? 150 : usualMs);
  swarm.advance(minuteMs);
  assert.match(swarm.report().findings[0]?.what ?? "", /^the link of host2 is saturated/);
});

test("a cable that is down for 2 s in every 10 is named at every moment, and no more after its repair", () => {
  const swarm = openSwarm(3);
  swarm.lose((packet) => touches(3)(packet) && swarm.clock.now() % 10_000 < 2000);
  swarm.advance(2 * minuteMs);
  for (let second = 0; second < 120; second++) {
    swarm.advance(1000);
    assert.deepEqual(swarm.faults(), ["flapping at host3"]);
  }

  swarm.repair();
  swarm.advance(90_000);
  assert.deepEqual(swarm.faults(), []);
});

test("faults that were repaired one after another do not add up to a link that flaps", async () => {
  const inOverlay = (packet: FakePacket) => touches(3)(packet) && packet.kind !== "host";
  const faults: Readonly<Record<string, (swarm: ReturnType<typeof openSwarm>) => void>> = {
    "a firewall": (swarm) => swarm.lose(inOverlay),
    "heavy loss": (swarm) => swarm.lose(touches(3), 70),
    "a queue that overflows": ({ network, clock }) => {
      const whenFull = () => (clock.now() % 5000 < 1500 ? undefined : 400);
      network.delayMs = (packet) => (from(3)(packet) ? whenFull() : usualMs);
    },
  };
  for (const [name, plant] of Object.entries(faults)) {
    const swarm = openSwarm(3);
    for (let time = 0; time < 4; time++) {
      plant(swarm);
      swarm.advance(30_000);
      swarm.repair();
      for (let request = 0; request < 8; request++) {
        await swarm.measure();
        assert.doesNotMatch(swarm.faults().join(), /flapping/, name);
      }
      assert.deepEqual(swarm.faults(), [], name);
    }
  }
});

test("a link that suddenly takes 4 s is never taken for a firewall, and is soon called slow", () => {
  const swarm = openSwarm(3);
  swarm.network.delayMs = (packet) => (from(3)(packet) ? 4000 : usualMs);
  for (let second = 0; second < 90; second++) {
    swarm.advance(1000);
    assert.match(swarm.faults().join(), /^(delay [^,]+,?)*$/);
  }
  assert.deepEqual(swarm.faults(), ["delay at host3"]);
});

test("a duplicate address is named even if its host is down, but not a host with two cards", () => {
  const swarm = openSwarm(3);
  const macs = ["02:00:00:00:00:03", "02:00:00:00:00:99"];
  swarm.network.duplicate = (_, to) => (to === fakeAddress(3) ? { address: to, macs } : undefined);
  swarm.lose(touches(3));
  swarm.advance(minuteMs);

  const [first, second, third] = swarm.reports();
  assert.ok(first && second && third?.measured?.sampling);
  assert.deepEqual(swarm.faults([first, second, down(third)]), ["duplicate-address at host3"]);
  const measured = { ...third.measured, sampling: { ...third.measured.sampling, macs } };
  assert.deepEqual(swarm.faults([first, second, { ...third, measured }]), ["vxlan-lost at host3"]);
});

test("a duplicate address is named while its host keeps losing and regaining its manager", () => {
  const swarm = openSwarm(3);
  const macs = ["02:00:00:00:00:03", "02:00:00:00:00:99"];
  swarm.network.duplicate = (_, to) => (to === fakeAddress(3) ? { address: to, macs } : undefined);
  const view = () => swarm.reports().map((host) => (host.name === "host3" ? unchecked(host) : host));

  swarm.lose(touches(3));
  swarm.advance(20_000);
  assert.deepEqual(swarm.faults(view()), ["duplicate-address at host3"]);

  swarm.repair();
  swarm.advance(20_000);
  assert.deepEqual(swarm.faults(view()), [], "a host whose links work may have two cards");
});

test("asking who has a host's address does not interrupt its link again", async () => {
  const swarm = openSwarm(3);
  const macs = ["02:00:00:00:00:03", "02:00:00:00:00:99"];
  let isMisled = true;
  let requests = 0;
  swarm.network.duplicate = (asking, to) => {
    if (to !== fakeAddress(3)) return undefined;
    // Linux takes the reply that differs from its entry.
    if (asking === fakeAddress(1)) {
      isMisled = !isMisled;
      requests++;
    }
    return { address: to, macs };
  };
  swarm.lose((packet) => isMisled && onLink(1, 3)(packet));

  swarm.advance(5 * minuteMs);
  await swarm.measure();
  assert.equal(requests, 1);
  assert.deepEqual(swarm.faults(), ["duplicate-address at host3"]);
});

test("a request finds a duplicate address that loses no packets", async () => {
  const swarm = openSwarm(8);
  const macs = ["02:00:00:00:00:07", "02:00:00:00:00:99"];
  swarm.network.duplicate = (_, to) => (to === fakeAddress(7) ? { address: to, macs } : undefined);
  await swarm.measure();
  assert.deepEqual(swarm.faults(), ["duplicate-address at host7"]);

  swarm.network.duplicate = () => undefined;
  await swarm.measure();
  assert.deepEqual(swarm.faults(), []);
});

function unchecked({ measured: _, ...host }: MeasuredHost): MeasuredHost {
  return { ...host, unchecked: "it does not respond" };
}

function down(host: MeasuredHost): MeasuredHost {
  return { ...unchecked(host), isDown: true };
}

test("stalls, ordinary loss and a reboot give no finding at any moment", () => {
  const swarm = openSwarm(3);
  const watch = (seconds: number, view: (host: MeasuredHost) => MeasuredHost = (host) => host) => {
    for (let second = 0; second < seconds; second++) {
      swarm.advance(1000);
      const all = swarm.reports().map((host) => (host.name === "host3" ? view(host) : host));
      assert.deepEqual(swarm.faults(all), []);
    }
  };
  for (const stallMs of [300, 1900, 5000, 40_000]) {
    swarm.block(stallMs);
    watch(5);
  }
  swarm.lose(() => true, 0.25);
  watch(600);

  swarm.hosts[2]?.[Symbol.dispose]();
  swarm.lose(touches(3));
  watch(20, unchecked);
  watch(30, down);
  swarm.lose((packet) => touches(3)(packet) && packet.kind !== "host");
  swarm.hosts[2] = openFakeHost(3, { count: 3, ...swarm });
  watch(8);
  swarm.repair();
  watch(60);

  assert.ok(swarm.report().links.every(({ state }) => state === "ok"));
  assert.ok(swarm.report().links[1]?.history.some(({ lost }) => lost > 0));
});

test("a host that cannot report is blamed for silence only if it answers outside the overlay", () => {
  const faultsAfter = (isHit: Filter) => {
    const swarm = openSwarm(2);
    swarm.lose(isHit);
    swarm.advance(30_000);
    return swarm.faults(swarm.reports().map((host, at) => (at === 0 ? host : { ...unchecked(host), isOfStore: true })));
  };
  assert.deepEqual(
    faultsAfter(({ kind }) => kind !== "host"),
    ["vxlan-lost on host1-host2"],
  );
  assert.deepEqual(
    faultsAfter(() => true),
    [],
  );
});

test("a host sends as many probes among 100 hosts as among 2, and has no timer alone", () => {
  const probesIn = (count: number, delayMs: number | undefined) => {
    const { clock, advance } = virtualTime();
    const sent: IpAddress[] = [];
    const network: FakeNetwork = {
      delayMs: (packet) => {
        if (from(1)(packet)) sent.push(packet.to);
        return delayMs;
      },
    };
    using _ = openFakeHost(1, { count, clock, network });
    advance(minuteMs);
    return sent.length;
  };
  assert.equal(probesIn(100, usualMs), probesIn(2, usualMs));
  assert.ok(probesIn(100, usualMs) <= 30 * 3);
  assert.ok(probesIn(100, undefined) <= 30 * 65);
  assert.equal(openSwarm(1).timers.size, 0);
});
