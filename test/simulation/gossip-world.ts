import assert from "node:assert/strict";
import type { GossipKey, TableEvent } from "../../src/core/gossip/gossip.ts";
import { type Keyring, keyringOf } from "../../src/core/gossip/keyring.ts";
import * as machine from "../../src/core/gossip/machine.ts";
import { decodeDbMessage } from "../../src/core/gossip/networkdb/codec.ts";
import { entriesOf, isJoined, peersOf } from "../../src/core/gossip/networkdb/model.ts";
import type { StreamMessage } from "../../src/core/gossip/swim/codec.ts";
import { type Endpoint, formatEndpoint } from "../../src/core/gossip/swim/model.ts";
import { decodePacket, encodePackets } from "../../src/core/gossip/swim/packet.ts";
import { membersOf, self } from "../../src/core/gossip/swim/state.ts";
import { encodeStream, StreamDecoder } from "../../src/core/gossip/swim/stream.ts";
import { DecodeError } from "../../src/lib/base/errors.ts";
import { parseIp } from "../../src/lib/base/ip.ts";
import { type Random, seededRandom } from "../../src/lib/base/random.ts";
import { givenSeedOr } from "../../src/lib/base/testing-search.ts";

export const table = "overlay_peer_table";

export interface WorldOptions {
  readonly seed: number;
  /** The share of datagrams that is lost, 0 to 100. */
  readonly lossPercent?: number;
  /** The longest time that a packet takes. The default is that of idle hosts. */
  readonly maxLatencyMs?: number;
  readonly keys?: readonly GossipKey[];
  /** Whether to count `tableEventsReceived`, for which all messages are decoded twice. */
  readonly countsEvents?: boolean;
}

/** One daemon's gossip at an address. The events for its watchers are collected in a map, as real watchers would do. */
export interface Host {
  readonly node: machine.GossipNode;
  readonly endpoint: Endpoint;
  readonly name: string;
  keyring: Keyring;
  isRunning: boolean;
  /** The work that waits until the host wakes: ends of conversations that it slept through. Undefined while it is awake. */
  asleep: (() => void)[] | undefined;
  tickAt: number;
  readonly seen: Map<string, TableEvent>;
  /** The entries of silent nodes, which may come back or end for good. */
  readonly lost: Set<string>;
  readonly synced: Map<string, number>;
  /** Called with every change and every end of a first exchange, like the watchers of a real daemon. */
  listener: ((output: Extract<machine.NodeOutput, { kind: "change" | "synced" | "verified" }>) => void) | undefined;
}

interface Due {
  at: number;
  readonly delayMs: number;
  readonly order: number;
  /** Undefined once the timer is cancelled. */
  run: (() => void) | undefined;
}

/** Shorter timers stand still during a `skip`. */
const slowTimerMs = 30_000;

/** Many nodes, one virtual clock and a network that loses, delays and cuts. All random choices come from one seed. */
export class World {
  readonly hosts: Host[] = [];
  readonly random: Random;
  readonly lossPercent: number;
  now = 0;
  packets = 0;
  /** How many table events have reached a host in any way, news or not. */
  tableEventsReceived = 0;
  readonly #maxLatencyMs: number;
  readonly #countsEvents: boolean;
  readonly #keys: readonly GossipKey[];
  readonly #atAddress = new Map<string, readonly Host[]>();
  #due: Due[] = [];
  #order = 0;
  #isCut: (a: string, b: string) => boolean = () => false;

  constructor(options: WorldOptions) {
    this.random = seededRandom(options.seed);
    this.lossPercent = options.lossPercent ?? 0;
    this.#maxLatencyMs = options.maxLatencyMs ?? 2;
    this.#countsEvents = options.countsEvents === true;
    this.#keys = options.keys ?? [1, 2, 3].map((n) => key(n));
  }

  /**
   * @param options.isGossipOnly whether the host stands for dockerd or a release without deliveries.
   * @param options.meta the metadata of the earlier release that it stands for.
   */
  start(address: string, options: { readonly isGossipOnly?: boolean; readonly meta?: string } = {}): Host {
    const endpoint = { address: parseIp(address), portHostOrder: 7946 };
    const name = Buffer.from(this.random.bytes(6)).toString("hex");
    const node = machine.createNode(
      {
        name,
        advertise: endpoint,
        startedMs: this.now,
        delegateVersions: [0, 0, 0],
        isEncrypted: true,
        random: this.random,
      },
      this.now,
    );
    if (options.meta !== undefined) node.swim.members.put({ ...self(node.swim), meta: Buffer.from(options.meta) });
    if (options.isGossipOnly === true) {
      node.swim.members.put({ ...self(node.swim), meta: new Uint8Array() });
      node.db.gossipOnly.add(name);
    }
    const host: Host = {
      node,
      endpoint,
      name,
      keyring: keyringOf(this.#keys),
      isRunning: true,
      asleep: undefined,
      tickAt: Number.POSITIVE_INFINITY,
      seen: new Map(),
      lost: new Set(),
      synced: new Map(),
      listener: undefined,
    };
    this.hosts.push(host);
    this.#atAddress.set(formatEndpoint(endpoint), [...(this.#atAddress.get(formatEndpoint(endpoint)) ?? []), host]);
    this.#plan(host);
    return host;
  }

  /** Starts `count` hosts, which all join through the first one. */
  startCluster(count: number): Host[] {
    const hosts = Array.from({ length: count }, (_, i) => this.start(`10.0.${i >> 8}.${(i & 255) + 1}`));
    for (const host of hosts.slice(1)) this.join(host, [hosts[0] as Host]);
    return hosts;
  }

  crash(host: Host): void {
    host.isRunning = false;
  }

  /** Suspends a machine: it neither runs nor hears, and later goes on where it was. */
  sleep(host: Host): void {
    host.isRunning = false;
    host.asleep = [];
  }

  wake(host: Host): void {
    const late = host.asleep ?? [];
    host.asleep = undefined;
    host.isRunning = true;
    host.tickAt = Number.POSITIVE_INFINITY;
    this.#plan(host);
    for (const end of late) this.after(1, end);
  }

  /** Loses packets and streams between hosts for which `isCut` holds, both ways. */
  cut(isCut: (addressA: string, addressB: string) => boolean): void {
    this.#isCut = isCut;
  }

  join(host: Host, through: readonly Host[]): void {
    this.feed(host, { kind: "join", endpoints: through.map(({ endpoint }) => endpoint) });
  }

  joinNetwork(host: Host, networkId: string): void {
    this.feed(host, { kind: "join-network", networkId });
  }

  put(host: Host, networkId: string, entryKey: string, value: string): void {
    this.feed(host, { kind: "put", table, networkId, key: entryKey, value: Buffer.from(value) });
  }

  remove(host: Host, networkId: string, entryKey: string): void {
    this.feed(host, { kind: "remove", table, networkId, key: entryKey, value: new Uint8Array() });
  }

  feed(host: Host, input: machine.NodeInput): StreamMessage | undefined {
    let reply: StreamMessage | undefined;
    const received = input.kind === "packet" ? input.messages : input.kind === "stream" ? [input.message] : [];
    for (const message of received) {
      if (message.kind === "user" && this.#countsEvents) this.tableEventsReceived += tableEventsIn(message.payload);
    }
    for (const output of machine.step(host.node, input, this.now)) {
      if (output.kind === "stream-reply") reply = output.message;
      else this.#perform(host, output);
    }
    this.#plan(host);
    return reply;
  }

  runFor(ms: number): void {
    const end = this.now + ms;
    while (this.runNext(end));
    this.now = end;
  }

  /** Runs the next event that is due by `end`; false if there is none. */
  runNext(end: number): boolean {
    const next = this.#due[0];
    if (next === undefined || next.at > end) return false;
    this.#pop();
    this.now = Math.max(this.now, next.at);
    next.run?.();
    return true;
  }

  /** Runs a function of the caller at its time. */
  after(delayMs: number, run: () => void): Disposable {
    const due = this.#after(delayMs, run);
    return {
      [Symbol.dispose]() {
        due.run = undefined;
      },
    };
  }

  /**
   * Moves the clock without running anything. Slow timers that become due run late, with the next event. Fast timers and
   * packets keep the time that they had left, so heartbeats and probes are neither sent nor missed.
   */
  skip(ms: number): void {
    this.now += ms;
    for (const due of this.#due) if (due.delayMs < slowTimerMs) due.at += ms;
    for (const host of this.hosts) host.tickAt += ms;
    // A sorted array is a heap.
    this.#due = this.#due.filter(({ run }) => run !== undefined).sort((a, b) => (isBefore(a, b) ? -1 : 1));
  }

  /** The number of timers and of packets in transit. */
  get timers(): number {
    return this.#due.filter(({ run }) => run !== undefined).length;
  }

  isCut(addressA: string, addressB: string): boolean {
    return this.#isCut(addressA, addressB);
  }

  /** Runs until `holds` is true. Returns how long that took. */
  runUntil(what: string, holds: () => boolean, limitMs: number): number {
    const start = this.now;
    while (!holds()) {
      assert.ok(this.now - start < limitMs, `not within ${limitMs} ms: ${what}`);
      this.runFor(20);
    }
    return this.now - start;
  }

  running(): Host[] {
    return this.hosts.filter(({ isRunning }) => isRunning);
  }

  /** Whether every running host on the network has exactly these entries, in its table and as told to watchers. */
  agrees(networkId: string, expected: Readonly<Record<string, string>>): boolean {
    const wanted = JSON.stringify(Object.entries(expected).sort());
    return this.running().every((host) => {
      if (!isJoined(host.node.db, networkId)) return true;
      const own = entriesOf(host.node.db, table, networkId);
      const reported = [...host.seen.values()].filter((e) => e.networkId === networkId);
      const mine = own.filter(({ owner }) => owner === host.name);
      return asText(own) === wanted && asText([...reported, ...mine]) === wanted;
    });
  }

  seesAlive(host: Host, count: number): boolean {
    return membersOf(host.node.swim).filter(({ state }) => state === "alive").length === count;
  }

  allAlive(): boolean {
    const running = this.running();
    return running.every((host) => this.seesAlive(host, running.length));
  }

  peers(host: Host, networkId: string): string[] {
    return peersOf(host.node.db, networkId)
      .all()
      .map(({ name }) => name)
      .sort((a, b) => (a < b ? -1 : 1));
  }

  #perform(host: Host, output: Exclude<machine.NodeOutput, { kind: "stream-reply" }>): void {
    const { random } = this;
    switch (output.kind) {
      case "packet":
        for (const bytes of encodePackets(output.parts, { keyring: host.keyring, random, withCrc: output.withCrc })) {
          assert.ok(bytes.length <= 1440, `a packet of ${bytes.length} bytes`);
          this.#packet(host, output.to, bytes);
        }
        return;
      case "stream-ping":
        this.#converse(host, output.to, output.message, (answer) => {
          if (answer?.kind === "ack") this.feed(host, { kind: "stream-ack", sequence: answer.sequence });
        });
        return;
      case "push-pull": {
        const { isJoin } = output.message;
        this.#converse(host, output.to, output.message, (answer) => {
          if (answer?.kind === "push-pull") this.feed(host, { kind: "push-pull-answer", isJoin, message: answer });
        });
        return;
      }
      case "user-stream":
        this.#converse(host, output.endpoint, { kind: "user", payload: output.payload }, (_, isDelivered) => {
          if (!isDelivered) this.feed(host, { kind: "stream-failed", to: output.to });
        });
        return;
      case "change": {
        const { event } = output;
        const path = `${event.table}/${event.networkId}/${event.key}`;
        const endsLost = host.lost.delete(path) && event.isLost !== true;
        if (event.kind === "put") host.seen.set(path, event);
        else assert.ok(host.seen.delete(path) || endsLost, `told of the end of ${path} without its beginning`);
        if (event.isLost === true) host.lost.add(path);
        host.listener?.(output);
        return;
      }
      case "synced":
        host.synced.set(output.networkId, this.now);
        host.listener?.(output);
        return;
      case "verified":
        host.listener?.(output);
        return;
      case "note":
        assert.notEqual(output.message, "push/pull refused", JSON.stringify(output.facts));
    }
  }

  #packet(from: Host, to: Endpoint, bytes: Uint8Array): void {
    this.packets += 1;
    if (this.random.below(100) < this.lossPercent) return;
    this.#after(this.#latencyMs(), () => {
      const receiver = this.#reach(from, to);
      if (receiver === undefined) return;
      try {
        const { messages } = decodePacket(bytes, receiver.keyring);
        this.feed(receiver, { kind: "packet", from: from.endpoint, messages });
      } catch (error) {
        // The receiver does not have the key, so the message is lost, as on a real wire.
        if (!(error instanceof DecodeError)) throw error;
      }
    });
  }

  #converse(
    from: Host,
    to: Endpoint,
    message: StreamMessage,
    done: (answer: StreamMessage | undefined, isDelivered: boolean) => void,
  ): void {
    const bytes = encodeStream(message, from.keyring, this.random);
    const finish = (delayMs: number, answer: StreamMessage | undefined, isDelivered: boolean) =>
      this.#after(delayMs, () => {
        if (from.isRunning) done(answer, isDelivered);
        // The other side has given up the host's connection in the meantime.
        else from.asleep?.push(() => done(undefined, false));
      });
    this.#after(2 * this.#latencyMs(), () => {
      const receiver = this.#reach(from, to);
      if (receiver === undefined) {
        finish(10_000, undefined, false);
        return;
      }
      try {
        const request = new StreamDecoder(receiver.keyring).push(bytes);
        assert.ok(request !== undefined);
        const reply = this.feed(receiver, { kind: "stream", message: request });
        const answer =
          reply && new StreamDecoder(from.keyring).push(encodeStream(reply, receiver.keyring, this.random));
        finish(this.#latencyMs(), answer, true);
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        finish(this.#latencyMs(), undefined, false);
      }
    });
  }

  #reach(from: Host, to: Endpoint): Host | undefined {
    if (!from.isRunning || this.#isCut(from.endpoint.address, to.address)) return undefined;
    return this.#atAddress.get(formatEndpoint(to))?.find(({ isRunning }) => isRunning);
  }

  #latencyMs(): number {
    return 0.2 + (this.random.below(1000) * this.#maxLatencyMs) / 1000;
  }

  #plan(host: Host): void {
    const at = Math.max(this.now, machine.nextDeadline(host.node));
    if (host.tickAt <= at && host.tickAt > this.now) return;
    const due = this.#after(at - this.now, () => {
      // A later plan with an earlier time has replaced this one.
      if (!host.isRunning || host.tickAt !== due.at) return;
      host.tickAt = Number.POSITIVE_INFINITY;
      this.feed(host, { kind: "tick" });
    });
    host.tickAt = due.at;
  }

  #after(delayMs: number, run: () => void): Due {
    const due = { at: this.now + delayMs, delayMs, order: this.#order++, run };
    const heap = this.#due;
    let i = heap.push(due) - 1;
    while (i > 0) {
      const parent = (i - 1) >> 1;
      if (!isBefore(heap[i] as Due, heap[parent] as Due)) break;
      [heap[i], heap[parent]] = [heap[parent] as Due, heap[i] as Due];
      i = parent;
    }
    return due;
  }

  #pop(): void {
    const heap = this.#due;
    const last = heap.pop() as Due;
    if (heap.length === 0) return;
    heap[0] = last;
    for (let i = 0; ;) {
      const [left, right] = [2 * i + 1, 2 * i + 2];
      let least = i;
      if (left < heap.length && isBefore(heap[left] as Due, heap[least] as Due)) least = left;
      if (right < heap.length && isBefore(heap[right] as Due, heap[least] as Due)) least = right;
      if (least === i) return;
      [heap[i], heap[least]] = [heap[least] as Due, heap[i] as Due];
      i = least;
    }
  }
}

/** Runs one scenario with several seeds. A failure names its seed, and `SEED` in the environment picks one. */
export function withSeeds(seeds: readonly number[], scenario: (seed: number) => void): void {
  for (const seed of givenSeedOr(seeds)) {
    try {
      scenario(seed);
    } catch (error) {
      throw new Error(`failed with SEED=${seed}: ${(error as Error).message}`, { cause: error });
    }
  }
}

export function key(n: number): GossipKey {
  return { key: new Uint8Array(16).fill(n), lamportTime: BigInt(n) };
}

function tableEventsIn(bytes: Uint8Array): number {
  const message = decodeDbMessage(bytes);
  if (message.kind === "table") return 1;
  return "messages" in message ? message.messages.reduce((sum, part) => sum + tableEventsIn(part), 0) : 0;
}

function isBefore(a: Due, b: Due): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

function asText(events: readonly TableEvent[]): string {
  return JSON.stringify(events.map((e) => [e.key, Buffer.from(e.value).toString()]).sort());
}
