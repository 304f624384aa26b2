// A host of the model as a node. Its readings come from the model; its sampler, probes and checks are the product's.
import type { GossipProblems } from "../../../src/core/gossip/mod.ts";
import { withMeasurement } from "../../../src/features/doctor/host/probes.ts";
import type { HostReadings } from "../../../src/features/doctor/host/readings.ts";
import { healthyHost } from "../../../src/features/doctor/host/testing.ts";
import { type FakeHost, type FakeNetwork, openFakeHost } from "../../../src/features/doctor/links/fake.ts";
import type { HostLinks } from "../../../src/features/doctor/links/model.ts";
import { withoutGossipUdp } from "../../../src/features/doctor/links/readings.ts";
import type { HostDescription } from "../../../src/features/doctor/path/responses.ts";
import { connectToAll, type ProbeSockets, runProbes } from "../../../src/features/doctor/path/run-probes.ts";
import { type ConnectOutcome, watchStalls } from "../../../src/features/doctor/probe-series.ts";
import { smallProbeBytes } from "../../../src/features/doctor/probes.ts";
import { diagnoseHost } from "../../../src/features/doctor/results.ts";
import { EngineError } from "../../../src/lib/base/errors.ts";
import { parseCidr, parseIp } from "../../../src/lib/base/ip.ts";
import { afterRunningFor } from "../../../src/lib/base/running-time.ts";
import type * as calls from "../../../src/lib/wire/gen/node_doctor_pb.ts";
import { type GossipView, gossipOf } from "./gossip.ts";
import {
  addressOf,
  type Handshake,
  type Host,
  type Network,
  overlayMtuBytes,
  publishedPort,
  servicePort,
  type Task,
  virtualIp,
} from "./network.ts";

/** The open listeners of all hosts, by their tickets. */
export type Listeners = Map<string, { readonly task: Task; readonly sizes: Set<number>; readonly close: () => object }>;

export const nameOf = ({ service, slot, id }: Task) => `${service}.${slot}.${id}`;

const addresses = (hosts: readonly Host[]) => hosts.map(({ address }) => address);

const nameServer = parseIp("198.51.100.53");
const ownMac = "02:00:00:00:00:01";
const { signal: never } = new AbortController();

export class ModelNode {
  readonly host: Host;
  readonly #network: Network;
  readonly #listeners: Listeners;
  readonly #links: FakeHost;
  #gossip: GossipView = { dead: [], withoutUdp: [], withoutTcp: [], delaysMs: [] };
  #measuring: Promise<void> | undefined;
  #tickets = 0;

  constructor(host: Host, { network, listeners }: { readonly network: Network; readonly listeners: Listeners }) {
    this.host = host;
    this.#network = network;
    this.#listeners = listeners;
    const options = { count: network.hosts.length, clock: host.process.clock, network: this.#wire(), addressOf };
    this.#links = openFakeHost(network.hosts.indexOf(host) + 1, options);
  }

  updateGossip(): void {
    this.#gossip = gossipOf(this.host, this.#network);
  }

  #gossipProblems(): GossipProblems {
    const { withoutUdp, withoutTcp, delaysMs } = this.#gossip;
    const late = { times: delaysMs.length, worstMs: Math.max(0, ...delaysMs) };
    return { withoutUdp: addresses(withoutUdp), withoutTcp: addresses(withoutTcp), lost: [], unreadable: [], late };
  }

  #addressing() {
    const { address, cardAddress, seenAs } = this.host;
    const manager = this.#network.hosts[0]?.address ?? address;
    const session = manager === address ? undefined : { from: cardAddress, seenAs, to: manager, onlyManager: manager };
    return { isOutside: cardAddress !== address, session };
  }

  #knows(other: Host): boolean {
    return !this.#gossip.dead.includes(other);
  }

  #wire(): FakeNetwork {
    const network = this.#network;
    return {
      delayMs: ({ kind, bytes, ...ends }) => {
        const [from, to] = [network.hostAt(ends.from), network.hostAt(ends.to)];
        if (kind === "host") return network.carry({ from, to, protocol: "tcp", port: 7946, bytes });
        return network.tunnel(from, to, { protocol: kind === "tcp" ? "tcp" : "icmp", bytes });
      },
      knows: (_from, to) => this.#knows(network.hostAt(to)),
      duplicate: (_from, to) => {
        const { twinMac } = network.hostAt(to);
        return twinMac === undefined ? undefined : { address: to, macs: [ownMac, twinMac] };
      },
      uplink: () => ({
        name: "eth0",
        sentBytesPerSecond: this.host.queuedPackets > 0 ? 12_500_000 : 1000,
        receivedBytesPerSecond: 1000,
        droppedPackets: 0,
        queuedPackets: this.host.queuedPackets,
      }),
    };
  }

  async measureLinks(): Promise<HostLinks> {
    this.#measuring ??= this.#links.sampler.measure(never).finally(() => {
      this.#measuring = undefined;
    });
    await this.#measuring;
    return this.readLinks();
  }

  readLinks(): HostLinks {
    const { measured } = this.#links.report();
    if (measured === undefined) throw new Error("the sampler has no figures");
    return {
      ...measured,
      withoutGossip: addresses(this.#gossip.dead),
      addressing: { ...this.#addressing(), addresses: [this.host.cardAddress] },
      sampling: {
        ...measured.sampling,
        macs: [ownMac],
        withoutGossipUdp: [...withoutGossipUdp(this.#gossipProblems())],
      },
    };
  }

  async examine() {
    const readings = await this.#readHost();
    return diagnoseHost([readings, { ...readings }]);
  }

  async listFindings({ isThorough }: calls.FindingsRequest) {
    return { findings: (await this.examine()).findings, isThorough };
  }

  async #readHost(): Promise<HostReadings> {
    const { host } = this;
    const { hosts } = this.#network;
    const { dead } = this.#gossip;
    const nodes = hosts.map(({ id, name, address }, at) => {
      return { id, name, address, isDown: false, isManager: at === 0, message: "", engine: "28.0.0" };
    });

    const chain = { hook: "forward", families: [4], name: "filter", policy: "accept", isEmpty: false } as const;
    const blocked = host.forwardRule === "all" ? { hasOurRule: false, blockedBy: "drop" } : { hasOurRule: true };
    const taken = { publish: `0.0.0.0:${publishedPort}/tcp`, of: "service db", why: "in use", holder: "nginx" };
    const bridge = {
      name: "docker_gwbridge",
      driver: "bridge",
      bridge: undefined,
      subnets: [parseCidr("172.18.0.0/16")],
    };

    const unroutedServers = host.hasDefaultRoute ? [] : [nameServer];

    return {
      ...healthyHost,
      node: host.name,
      isGossipPortClosed: dead.length === hosts.length - 1,
      isForwarding: host.isForwarding,
      firewall: { userRules: 0, chains: [{ ...chain, ...blocked }] },
      takenPorts: host.hasSquatter ? [taken] : [],
      connections: { used: host.isConntrackFull ? 65_536 : 100, limit: 65_536 },
      networks: [{ ...bridge, members: 1, vnis: [], isEncrypted: false, optionWarnings: [], claims: [] }],
      nameservers: { ...healthyHost.nameservers, addresses: [nameServer] },
      tries: {
        silentServers: unroutedServers,
        unroutedServers,
        hasDefaultRoute: host.hasDefaultRoute,
        tunnels: { mtuBytes: overlayMtuBytes, hosts: await this.#pingOthers() },
      },
      swarm: {
        ...healthyHost.swarm,
        managers: [`${hosts[0]?.address}:2377`],
        nodes: host === hosts[0] ? nodes : [],
        dataPath: host.address,
        addressing: { ...this.#addressing(), address: host.address },
        silent: addresses(dead),
        gossipMembers: hosts.length - dead.length,
        gossip: this.#gossipProblems(),
      },
    };
  }

  /** As host/probes.ts does: eight pings of each size within two seconds, and the sampler's result if some get lost. */
  async #pingOthers() {
    const network = this.#network;
    const isAnswered = (other: Host, bytes: number) =>
      Array.from({ length: 8 }).some(() => {
        const ping = { protocol: "icmp", bytes } as const;
        const thereMs = network.tunnel(this.host, other, ping);
        const backMs = thereMs === undefined ? undefined : network.tunnel(other, this.host, ping);
        return thereMs !== undefined && backMs !== undefined && thereMs + backMs < 2000;
      });

    const others = network.hosts.filter((other) => other !== this.host && this.#knows(other));
    const tried = others.map(async (other) => {
      const host = other.address;
      if (isAnswered(other, overlayMtuBytes)) return { host, largestBytes: overlayMtuBytes };
      const pinged = { host, largestBytes: isAnswered(other, smallProbeBytes) ? smallProbeBytes : 0 };
      return withMeasurement(pinged, await this.measureLinks(), overlayMtuBytes);
    });
    return await Promise.all(tried);
  }

  describe({ term }: calls.DescribeRequest): HostDescription {
    const { host } = this;
    const isMeant = (task: Task) => [task.id, nameOf(task), task.service].includes(term);
    const task = this.#network.tasks.find((one) => one.host === host && isMeant(one));
    return {
      node: host.name,
      member: "",
      dataPath: host.address,
      dataPort: 4789,
      clockMs: host.process.clock.wall().getTime(),
      addresses: [host.address],
      filtersBridged: false,
      vendor: "",
      container: task === undefined ? null : describeTask(task),
    };
  }

  listen({ container, peer }: calls.ListenRequest) {
    const task = this.#taskOf(container);
    const ticket = `${this.host.id}_${this.#tickets++}`;
    const counted = this.#countFromNow(peer, task);
    const stalls = watchStalls(this.host.process.clock);
    const sizes = new Set<number>();
    const close = () => {
      stalls[Symbol.dispose]();
      return { sizes: [...sizes], ...counted(), stalledMs: stalls.longestMs() };
    };
    this.#listeners.set(ticket, { task, sizes, close });
    return { ticket, port: 40_000 };
  }

  stopListening({ ticket }: calls.StopListeningRequest) {
    const listener = this.#listeners.get(ticket);
    if (listener === undefined) throw new EngineError("not-found", "no such listener");
    this.#listeners.delete(ticket);
    return listener.close();
  }

  listenOnHost(): never {
    throw new EngineError("unsupported", "the model has no listeners on hosts");
  }

  async probe(request: calls.ProbeRequest, signal: AbortSignal) {
    const { ticket, peer, isThorough = false } = request;
    const network = this.#network;
    const target = this.#listeners.get(ticket)?.task;
    if (target === undefined) throw new Error("nobody listens");

    const isKnown = this.#knows(target.host);
    const counted = this.#countFromNow(peer, this.#taskOf(request.container));
    const sockets: ProbeSockets = {
      clock: this.host.process.clock,
      openEcho: (onReply) => ({
        send: (sequence, bytes) => isKnown && this.#echo({ ticket, bytes }, () => onReply(sequence)),
        [Symbol.dispose]: () => {},
      }),
      connect: ({ address }, timeoutMs) => {
        const task = address === virtualIp ? this.#balance() : target;
        if (task === undefined) return Promise.resolve("refused");
        return this.#connect(
          () => (this.#knows(task.host) ? network.synToTask(this.host, task) : undefined),
          timeoutMs,
        );
      },
    };

    const targets = request.targets.map(({ address, port }) => ({ address: parseIp(address), port }));
    const probed = await runProbes(sockets, { mtuBytes: overlayMtuBytes, targets, isThorough }, signal);
    const way = isKnown ? { mac: "02:42:0a:00:01:0a", host: target.host.address } : {};
    return {
      ...probed,
      ...counted(),
      lookup: { isAnswered: true, addresses: isKnown ? [target.address] : [] },
      way: peer === undefined ? undefined : way,
    };
  }

  async connect({ targets, isThorough }: calls.ConnectRequest, signal: AbortSignal) {
    const network = this.#network;
    const connect: ProbeSockets["connect"] = ({ address }, timeoutMs) => {
      const entry = network.hostAt(address);
      const { dead } = gossipOf(entry, network);
      const task = network.pick(network.replicas.filter(({ host }) => !dead.includes(host)));
      return this.#connect(() => network.synToPort(this.host, entry, task), timeoutMs);
    };
    const plan = { targets: targets.map(({ address, port }) => ({ address: parseIp(address), port })), isThorough };
    return { connections: await connectToAll({ connect, clock: this.host.process.clock }, plan, signal) };
  }

  #taskOf(id: string): Task {
    const task = this.#network.tasks.find((one) => one.id === id && one.host === this.host);
    if (task === undefined) throw new EngineError("not-found", `no container ${id}`);
    return task;
  }

  #balance(): Task | undefined {
    return this.#network.pick(this.#network.replicas.filter(({ host }) => this.#knows(host)));
  }

  /** Returns a function that reads how far the kernel's counters have grown. */
  #countFromNow(peer: string | undefined, task: Task) {
    const { host } = this;
    const other = peer === undefined ? host : this.#network.hostAt(peer);
    const read = () => ({
      out: host.sent.get(other) ?? 0,
      in: host.received.get(other) ?? 0,
      damaged: host.damaged,
      overflows: task.overflows,
    });
    const before = read();
    return () => {
      const now = read();
      return {
        frames: other === host ? undefined : { out: now.out - before.out, in: now.in - before.in },
        refused: { damaged: now.damaged - before.damaged, overflowed: now.overflows - before.overflows },
      };
    };
  }

  /** The listener is a socket of the other weftd, so it replies only while that runs. */
  #echo({ ticket, bytes }: { readonly ticket: string; readonly bytes: number }, onReply: () => void): void {
    const network = this.#network;
    const other = this.#listeners.get(ticket)?.task.host;
    const thereMs = other && network.tunnel(this.host, other, { protocol: "udp", bytes });
    if (other === undefined || thereMs === undefined) return;

    other.process.receiveAfter(thereMs, () => {
      const listener = this.#listeners.get(ticket);
      if (listener === undefined) return;
      listener.sizes.add(bytes);
      const backMs = network.tunnel(other, this.host, { protocol: "udp", bytes });
      if (backMs !== undefined) this.host.process.receiveAfter(backMs, onReply);
    });
  }

  /** The kernel sends an unanswered SYN again after a second. */
  async #connect(syn: () => Handshake, timeoutMs: number): Promise<ConnectOutcome> {
    const { process } = this.host;
    const { promise, resolve } = Promise.withResolvers<ConnectOutcome>();
    const send = () => {
      const answer = syn();
      if (answer !== undefined) process.receiveAfter(answer.afterMs, () => resolve(answer.outcome));
    };

    send();
    using _again = this.#network.time.after(1000, send);
    using _timeout = afterRunningFor(process.clock, timeoutMs, () => resolve("silent"));
    return await promise;
  }
}

function describeTask(task: Task): HostDescription["container"] {
  const { id, service, address, listensAt } = task;
  const endpoint = { network: "net", networkName: "net", driver: "overlay", address, names: [nameOf(task)] };
  const traits = { isUp: true, mtuBytes: overlayMtuBytes, isEncrypted: false, isClosed: false, gossipDigests: [] };
  return {
    id,
    name: nameOf(task),
    isRunning: true,
    isPaused: false,
    health: "none",
    endpoints: [{ ...endpoint, ...traits, service: { name: service, virtualIp: service === "db" ? virtualIp : null } }],
    listeners: listensAt === undefined ? [] : [{ address: listensAt, port: servicePort }],
    exposed: service === "db" ? [servicePort] : [],
    resolver: { ndots: 0, search: [] },
  };
}
