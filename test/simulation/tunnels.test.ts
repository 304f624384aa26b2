// Three managers, all of them relays, switch their tunnels on while they stall, restart, and lose packets and devices.
// When the faults end, the devices must carry packets between all of them. `CASES=1000` tries more seeds.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { PeerState } from "../../src/core/kernel/mod.ts";
import { tunnelAddress } from "../../src/core/underlay/addresses.ts";
import type { Member } from "../../src/core/underlay/directory.ts";
import { newPrivateKey, publicKeyOf } from "../../src/core/underlay/keys.ts";
import { type Datagram, UnderlayMachine } from "../../src/core/underlay/machine.ts";
import { contains, type HostPort, parseCidr, parseIp } from "../../src/lib/base/ip.ts";
import { type Random, seededRandom } from "../../src/lib/base/random.ts";
import { withSeeds } from "./gossip-world.ts";

const subnet = parseCidr("198.19.0.0/16");
const port = 51820;
const stepMs = 100;

class Host {
  readonly member: Member;
  readonly address;
  machine: UnderlayMachine | undefined;
  device: PeerState[] = [];
  /** Whether the device has no socket, like a wireguard-go that could not bind its port. */
  isDown = false;
  stallsUntil = 0;
  /** The probes that wait in the daemon's socket. */
  readonly inbox: { readonly bytes: Uint8Array; readonly source: HostPort }[] = [];
  readonly #privateKey;

  constructor(number: number, random: Random) {
    this.#privateKey = newPrivateKey(random);
    this.address = parseIp(`203.0.113.${number}`);
    this.member = {
      nodeId: `n${number}`,
      name: `host${number}`,
      number,
      relay: number,
      kept: [this.address],
      isDown: false,
      address: tunnelAddress(subnet, number),
      endpoints: [this.address],
      managerAddress: `${this.address}:2377`,
      key: Buffer.from(publicKeyOf(this.#privateKey)).toString("hex"),
    };
  }

  follow(members: readonly Member[], { now, random }: Tunnels): void {
    const directory = {
      subnet,
      port,
      outerPort: port,
      fallbackPort: 0,
      dataPathPort: 4789,
      hasPlainNodes: false,
      members,
    };
    const around = { directory, own: this.member, endpoints: [this.address], joinAddresses: [] };
    this.machine?.update(around, now);
    this.machine ??= new UnderlayMachine({ privateKey: this.#privateKey, run: random.bytes(8) }, around, now);
  }

  peer({ member }: Host): PeerState | undefined {
    return this.device.find(({ key }) => key === member.key);
  }

  change(other: Host, fields: Partial<PeerState>): void {
    this.device = this.device.map((peer) => (peer.key === other.member.key ? { ...peer, ...fields } : peer));
  }
}

class Tunnels {
  readonly random: Random;
  readonly hosts: readonly Host[];
  now = 0;
  lossPercent = 0;
  /** The product of the numbers of two hosts that do not reach each other. */
  cut = 0;

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.hosts = [1, 2, 3].map((number) => new Host(number, this.random));
  }

  get members(): readonly Member[] {
    return this.hosts.map(({ member }) => member);
  }

  run(ms: number): void {
    for (const end = this.now + ms; this.now < end; this.now += stepMs) {
      for (const host of this.hosts) {
        if (this.now >= host.stallsUntil) this.#turn(host);
        for (const other of this.hosts) this.#carry(host, other);
      }
    }
  }

  /** Whether the devices pass a packet between two of their addresses. Relays are not reached through relays. */
  carries(from: Host, to: Host, inner: { source: HostPort; destination: HostPort }, isLeg = false): boolean {
    const [there, back] = [from.peer(to), to.peer(from)];
    const allows = (peer: PeerState | undefined, { address }: HostPort) =>
      peer !== undefined && peer.handshakeMs > 0 && peer.allowed.some((one) => contains(one, address));
    if (from.isDown || to.isDown || !allows(there, inner.destination) || !allows(back, inner.source)) return false;
    return there?.endpoint !== undefined && this.#route(from, there.endpoint, isLeg)?.to === to;
  }

  #turn(host: Host): void {
    const { machine } = host;
    const { now } = this;
    if (machine === undefined) return;
    for (const { bytes, source } of host.inbox.splice(0)) {
      const { response } = machine.receive(bytes, source, now);
      if (response !== undefined) this.#send(host, response);
    }
    const { datagrams, peers } = machine.tick(host.device, { now, wallMs: 1e12 + now });
    if (machine.isDeviceDown(now)) {
      Object.assign(host, { device: [], isDown: false });
      return;
    }
    host.device = peers.map((wanted) => {
      const before = host.device.find(({ key }) => key === wanted.key);
      return { handshakeMs: 0, sentBytes: 0, ...before, ...wanted, endpoint: wanted.endpoint ?? before?.endpoint };
    });
    for (const datagram of datagrams) this.#send(host, datagram);
  }

  /** An open peer sends all the time. The receiver follows the source, and has a handshake if one side needs it. */
  #carry(from: Host, to: Host): void {
    const peer = from.peer(to);
    if (from.isDown || peer?.endpoint === undefined || peer.keepaliveS === 0) return;
    from.change(to, { sentBytes: peer.sentBytes + 148 });
    const route = this.#route(from, peer.endpoint);
    const back = to.peer(from);
    if (route?.to !== to || to.isDown || back === undefined) return;
    const isDue = peer.handshakeMs === 0 || this.now % 15_000 === 0;
    const shaken = isDue ? { handshakeMs: 1e12 + this.now } : {};
    if (isDue || back.handshakeMs > 0) to.change(from, { endpoint: route.source, ...shaken });
    from.change(to, shaken);
  }

  #send(from: Host, { bytes, to, hops }: Datagram): void {
    const route = hops === undefined && bytes.length <= 1472 ? this.#route(from, to) : undefined;
    route?.to.inbox.push({ bytes, source: route.source });
  }

  #route(from: Host, destination: HostPort, isLeg = false): { to: Host; source: HostPort } | undefined {
    if (this.random.below(100) < this.lossPercent) return undefined;
    for (const to of this.hosts) {
      if (destination.address === to.address && from.member.number * to.member.number !== this.cut) {
        return { to, source: { address: from.address, port } };
      }
      for (const relay of isLeg ? [] : this.hosts) {
        const at = ({ member }: Host) => ({ address: tunnelAddress(subnet, member.number, relay.member.relay), port });
        if (destination.address !== at(to).address) continue;
        const inner = { source: at(from), destination };
        const isCarried = this.carries(from, relay, inner, true) && this.carries(relay, to, inner, true);
        return isCarried ? { to, source: inner.source } : undefined;
      }
    }
    return undefined;
  }
}

function harm(world: Tunnels, host: Host): void {
  const { random } = world;
  const faults = [
    () => Object.assign(host, { stallsUntil: world.now + random.below(8000) }),
    () => Object.assign(host, { machine: undefined }),
    () => Object.assign(host, { device: [], isDown: random.below(2) === 0 }),
    () => Object.assign(world, { lossPercent: random.below(60) }),
    () => Object.assign(world, { cut: [0, 2, 3, 6][random.below(4)] }),
  ];
  faults[random.below(faults.length)]?.();
}

test("tunnels that are switched on among faults carry packets a minute after the last one", () => {
  withSeeds([1, 2, 3], (seed) => {
    const world = new Tunnels(seed);
    const { hosts, random } = world;
    for (let step = 0; step < 12; step++) {
      const host = hosts[random.below(hosts.length)] ?? assert.fail();
      if (host.machine !== undefined) harm(world, host);
      // The first directories lack the nodes that have not entered yet.
      const entered = hosts.filter((one) => one === host || one.machine !== undefined);
      host.follow(
        entered.map(({ member }) => member),
        world,
      );
      world.run(random.below(3000));
    }
    Object.assign(world, { lossPercent: 0, cut: 0 });
    for (const host of hosts) host.follow(world.members, world);
    world.run(60_000);
    for (const from of hosts) {
      for (const to of hosts.filter((other) => other !== from)) {
        const inner = { source: { address: from.address, port }, destination: { address: to.address, port } };
        assert.ok(world.carries(from, to, inner), `${from.member.name} to ${to.member.name}`);
      }
    }
  });
});
