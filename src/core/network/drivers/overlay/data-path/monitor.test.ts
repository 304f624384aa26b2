// Runs the monitor and its machine against simulated hosts, with a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type IpAddress, macFromIpv4, parseIp } from "../../../../../lib/base/ip.ts";
import { LinkTable } from "../../../../../lib/base/link-table.ts";
import { silentLog } from "../../../../../lib/base/log.ts";
import { seededRandom } from "../../../../../lib/base/random.ts";
import { manualTimers } from "../../../../../lib/base/testing-clock.ts";
import type { OverlayPeer } from "../../../model/swarm.ts";
import { DataPathMonitor } from "./monitor.ts";

const ingress = { id: "ingress", spec: { options: {} } };
const plain = { id: "plain", spec: { options: {} } };
const encrypted = { id: "encrypted", spec: { options: { encrypted: "" } } };
const hostAt = (number: number) => parseIp(`192.168.0.${number}`);
const addressOn = (number: number, last: number) => parseIp(`10.0.${number}.${last}`);

function peerOn(number: number, last: number, fields: Partial<OverlayPeer> = { isWeft: true }): OverlayPeer {
  const address = addressOn(number, last);
  const common = { endpointId: `e${number}.${last}`, mac: macFromIpv4(address), vtep: hostAt(number) };
  return { ...common, address: { address, prefix: 16 }, ...fields };
}

/** Hosts 1 to `count`, each with its own endpoint on ingress (1) and a task on a plain network (2). */
function simulate(count: number, seed = 1) {
  const time = manualTimers();
  const random = seededRandom(seed);
  const wire = {
    silent: new Set<IpAddress>(),
    lossPercent: 0,
    minDelayMs: 1,
    maxDelayMs: 1,
    canSend: true,
    sent: 0,
    sockets: 0,
  };
  const links = new LinkTable(time.clock);
  const monitor = new DataPathMonitor({
    links,
    clock: time.clock,
    log: silentLog,
    openEcho: (_ns, { onReply, onUnsent }) => {
      wire.sockets += 1;
      const send = (to: IpAddress) => {
        if (!wire.canSend) return onUnsent(to, new Error("network is unreachable"));
        wire.sent += 1;
        if (wire.silent.has(to) || random.below(100) < wire.lossPercent) return;
        // After a stall, overdue timers run before sockets are read.
        time.clock.after(wire.minDelayMs + random.below(wire.maxDelayMs), () => time.clock.after(0, () => onReply(to)));
      };
      return { send, [Symbol.dispose]: () => void wire.sockets-- };
    },
  });
  /** The blocked endpoints, as a listener knows them. */
  const reported = new Set<string>();
  const everReported = new Set<string>();
  monitor.changes.listen((endpoints) => {
    for (const { networkId, endpointId } of endpoints) {
      if (!monitor.isBlocked(networkId, endpointId)) reported.delete(endpointId);
      else for (const set of [reported, everReported]) set.add(endpointId);
    }
  });
  const add = (network: typeof plain, peer: OverlayPeer) => monitor.setPeer(network, peer.endpointId, peer);
  const numbers = Array.from({ length: count }, (_, i) => i + 1);
  for (const number of numbers) {
    add(ingress, peerOn(number, 1, { isWeft: true, isEntry: true }));
    add(plain, peerOn(number, 2));
  }
  monitor.open(ingress, "host");
  const cut = (...some: readonly number[]) => {
    wire.silent = new Set(some.map((number) => addressOn(number, 1)));
  };
  return { ...time, random, links, wire, monitor, reported, everReported, add, cut, numbers };
}

test("blocked hosts are found and used again within the manual's times, and no others are reported", () => {
  for (let seed = 1; seed <= 24; seed++) {
    const count = [2, 8, 30, 100][seed % 4] as number;
    const { advance, random, monitor, reported, everReported, cut, numbers } = simulate(count, seed);
    const timeFor = (hosts: number) => 2000 * Math.ceil(hosts / 8) + 5;
    for (let turn = 0; turn < 3; turn++) {
      advance(random.below(30_000));
      const share = 1 + random.below(count);
      const chosen = numbers.filter(() => random.below(share) === 0);
      const endpoints = new Set(chosen.flatMap((number) => [`e${number}.1`, `e${number}.2`]));
      everReported.clear();
      cut(...chosen);
      advance(timeFor(count) + 3000);
      assert.deepEqual(new Set(monitor.blockedHosts()), new Set(chosen.map(hostAt)), `seed ${seed}`);
      advance(random.below(10_000));
      assert.deepEqual([reported, everReported], [endpoints, endpoints], `seed ${seed}`);
      cut();
      advance(2000 + 250 + 5);
      assert.deepEqual([...reported], [], `seed ${seed}`);
    }
  }
});

test("a host whose link is known to take seconds is not blocked", () => {
  const { advance, links, wire, everReported } = simulate(1);
  links.measured(hostAt(1), 4000);
  wire.minDelayMs = 4000;
  advance(60_000);
  assert.deepEqual([...everReported], []);
});

test("one of many blocked hosts is found again in its turn", () => {
  const { advance, monitor, cut, numbers } = simulate(24);
  cut(...numbers);
  advance(10_000);
  cut(...numbers.slice(0, -1));
  advance(3 * 2000 + 5);
  assert.deepEqual(new Set(monitor.blockedHosts()), new Set(numbers.slice(0, -1).map(hostAt)));
});

test("loss, slow links, short outages and stalls of this process block no host", () => {
  for (let seed = 1; seed <= 8; seed++) {
    const { advance, block, random, wire, everReported, cut, numbers } = simulate(seed % 2 === 0 ? 3 : 100, seed);
    for (let turn = 0; turn < 20; turn++) {
      Object.assign(wire, { lossPercent: random.below(25), maxDelayMs: 1 + random.below(800) });
      advance(random.below(5000));
      block(random.below(120_000));
      Object.assign(wire, { lossPercent: 0, maxDelayMs: 1 });
      advance(1500);
      cut(...numbers);
      advance(random.below(2500));
      cut();
      advance(1000);
    }
    assert.deepEqual([...everReported], [], `seed ${seed}`);
  }
});

test("an idle node sends four probes a second in a swarm of any size, and none to hosts without containers", () => {
  for (const count of [8, 100]) {
    const { advance, wire, timers, monitor, numbers } = simulate(count);
    advance(10_000);
    wire.sent = 0;
    advance(60_000);
    assert.equal(wire.sent, 240);
    for (const number of numbers) monitor.setPeer(plain, `e${number}.2`, undefined);
    advance(60_000);
    assert.deepEqual([wire.sent, timers.size], [240, 0]);
  }
});

test("a verdict holds for endpoints that come later, but not on encrypted networks, and ends with its evidence", () => {
  const { advance, wire, timers, monitor, reported, add, cut } = simulate(2);
  const blockFirst = () => {
    cut(1);
    advance(5000);
    assert.deepEqual(monitor.blockedHosts(), [hostAt(1)]);
  };
  blockFirst();
  add(plain, peerOn(1, 3));
  add(encrypted, peerOn(1, 4));
  add(plain, peerOn(1, 2, { isWeft: true, vtep: hostAt(2) }));
  assert.deepEqual([...reported], ["e1.1", "e1.3"]);

  wire.canSend = false;
  advance(60_000);
  assert.deepEqual([...reported], [], "this host cannot send");
  wire.canSend = true;
  blockFirst();

  monitor.setPeer(ingress, "e1.1", undefined);
  assert.deepEqual([...reported], [], "the host has left ingress");
  add(ingress, peerOn(1, 1, { isWeft: true, isEntry: true }));
  blockFirst();

  monitor.close(ingress.id);
  advance(10);
  assert.deepEqual([reported.size, wire.sockets, timers.size], [0, 0, 0], "this host has left ingress");
});

test("any endpoint of dockerd on ingress shows that its host is reached, and no task of Weft is probed", () => {
  const { advance, wire, monitor, everReported, add } = simulate(0);
  for (const last of [1, 2, 3]) add(ingress, peerOn(1, last, {}));
  for (const last of [1, 2]) add(ingress, peerOn(2, last));
  wire.silent = new Set([addressOn(1, 1), addressOn(1, 2), addressOn(2, 1), addressOn(2, 2)]);
  advance(10_000);
  wire.sent = 0;
  advance(10_000);
  assert.deepEqual([everReported.size, wire.sent], [0, 5]);
  wire.silent.add(addressOn(1, 3));
  advance(5000);
  assert.deepEqual(monitor.blockedHosts(), [hostAt(1)]);
});
