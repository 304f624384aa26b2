// Measures what gossip costs one node, by the size of the cluster: node --expose-gc bench/gossip.ts [MEMBERS...]. The
// other members are simulated: they respond to what they get, and have the same entries as this node. The clock is
// virtual. Only this node's work is counted, with packing and encryption.

import { keyringOf } from "../src/core/gossip/keyring.ts";
import * as machine from "../src/core/gossip/machine.ts";
import { type DbMessage, decodeDbMessage, encodeDbMessage } from "../src/core/gossip/networkdb/codec.ts";
import { entriesOf } from "../src/core/gossip/networkdb/model.ts";
import { encodeMessage, type PacketMessage, type StreamMessage } from "../src/core/gossip/swim/codec.ts";
import type { Endpoint, Member } from "../src/core/gossip/swim/model.ts";
import { decodePacket, encodePackets } from "../src/core/gossip/swim/packet.ts";
import { membersOf, self } from "../src/core/gossip/swim/state.ts";
import { encodeStream, StreamDecoder } from "../src/core/gossip/swim/stream.ts";
import { parseIp } from "../src/lib/base/ip.ts";
import { seededRandom } from "../src/lib/base/random.ts";

const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [100, 300, 1000];
/** A member has 30 tasks, each with a peer record and a name. All are on one network, like tasks behind the mesh. */
const entriesPerMember = 60;
const valueBytes = 100;
const changes = 20;
/** This is the longest time between two exchanges of the member list at these sizes. */
const idleMs = 180_000;
const table = "overlay_peer_table";
const networkId = "n1";

const random = seededRandom(1);
const keyring = keyringOf([{ key: random.bytes(16), lamportTime: 1n }]);
const packing = { keyring, random, withCrc: true };

class Cluster {
  /** This node's CPU time in milliseconds. */
  cpuMs = 0;
  sentBytes = 0;
  readonly #members: readonly Member[];
  readonly #node: machine.GossipNode;
  readonly #memberList: Uint8Array;
  readonly #hasExtensions: boolean;
  #now = 0;
  /** The responses that arrive a millisecond later. */
  #responses: (() => void)[] = [];

  constructor(count: number, others: "weft" | "dockerd") {
    const advertise = { address: parseIp("10.255.0.1"), portHostOrder: 7946 };
    this.#node = machine.createNode(
      { name: "self", advertise, startedMs: 0, delegateVersions: [0, 0, 0], isEncrypted: true, random },
      0,
    );
    this.#hasExtensions = others === "weft";
    const meta = this.#hasExtensions ? self(this.#node.swim).meta : new Uint8Array();
    this.#members = Array.from({ length: count }, (_, index): Member => {
      const address = parseIp(`10.0.${index >> 8}.${index & 255}`);
      const versions = [1, 5, 2, 0, 0, 0] as const;
      return { name: `node${index}`, address, portHostOrder: 7946, meta, versions, incarnation: 1, state: "alive" };
    });
    const attachments = this.#members.map(({ name }) => ({ networkId, node: name, time: 1n, isLeaving: false }));
    const userState = encodeDbMessage({ kind: "push-pull", time: 1n, node: "node0", attachments });
    const list: StreamMessage = { kind: "push-pull", isJoin: false, members: this.#members, userState };
    this.#memberList = encodeStream(list, keyring, random);
  }

  /** Joins the cluster and the network, and gets all entries once. */
  join(): void {
    this.feed({ kind: "join", endpoints: this.#members.slice(0, 1) });
    this.runFor(10);
    this.feed({ kind: "join-network", networkId });
    const messages = this.#members.flatMap(({ name }) =>
      Array.from({ length: entriesPerMember }, (_, index) => entry(name, `${name}.${index}`, 1n)),
    );
    this.#receiveStream({ kind: "bulk-sync", time: 1n, isRequest: false, node: "node0", networkIds: [], messages });
    this.runFor(10_000);
    const known = membersOf(this.#node.swim).filter(({ state }) => state === "alive").length - 1;
    const entries = entriesOf(this.#node.db, table, networkId).length;
    if (known !== this.#members.length || entries !== messages.length) {
      throw new Error(`${known} members and ${entries} entries are known`);
    }
  }

  /** A member delivers a new entry. */
  receiveEntry(index: number): void {
    const owner = this.#members[index % this.#members.length] as Member;
    const event = entry(owner.name, `new${index}`, 2n);
    const route = { sender: owner.name, receiver: "self", relay: "", sequence: 1n };
    const payload = encodeDbMessage({ kind: "delivery", ...route, messages: [event] });
    this.#receivePacket(owner, { kind: "user", payload });
  }

  feed(input: machine.NodeInput): void {
    for (const output of this.#count(() => machine.step(this.#node, input, this.#now))) this.#perform(output);
  }

  runFor(ms: number): void {
    for (const end = this.#now + ms; this.#now < end;) {
      const responses = this.#responses.splice(0);
      const tickAt = machine.nextDeadline(this.#node);
      this.#now = responses.length > 0 ? this.#now + 1 : Math.min(end, Math.max(this.#now, tickAt));
      for (const respond of responses) respond();
      if (tickAt <= this.#now) this.feed({ kind: "tick" });
    }
  }

  #count<T>(work: () => T): T {
    const began = process.threadCpuUsage();
    const result = work();
    const { user, system } = process.threadCpuUsage(began);
    this.cpuMs += (user + system) / 1000;
    return result;
  }

  #perform(output: machine.NodeOutput): void {
    if (output.kind === "packet") {
      for (const bytes of this.#count(() => encodePackets(output.parts, packing))) {
        this.sentBytes += bytes.length;
        for (const message of decodePacket(bytes, keyring).messages) this.#respond(output.to, message);
      }
    } else if (output.kind === "push-pull") {
      this.#sendStream(output.message);
      this.#responses.push(() => {
        const message = this.#count(() => new StreamDecoder(keyring).push(this.#memberList));
        if (message?.kind !== "push-pull") throw new Error("the member list cannot be read");
        this.feed({ kind: "push-pull-answer", isJoin: output.message.isJoin, message });
      });
    } else if (output.kind === "user-stream") {
      this.#sendStream({ kind: "user", payload: output.payload });
      const sync = decodeDbMessage(output.payload);
      if (sync.kind !== "bulk-sync" || !sync.isRequest) return;
      // A member with the same entries responds with what it got, but without digests.
      this.#responses.push(() => this.#receiveStream({ ...sync, node: output.to, isRequest: false, digests: [] }));
    }
  }

  #respond(from: Endpoint, message: PacketMessage): void {
    const respond = (response: PacketMessage) => this.#responses.push(() => this.#receivePacket(from, response));
    if (message.kind === "ping") respond({ kind: "ack", sequence: message.sequence });
    const delivery = message.kind === "user" && this.#hasExtensions ? decodeDbMessage(message.payload) : undefined;
    if (delivery?.kind !== "delivery") return;
    const sender = delivery.receiver;
    respond({
      kind: "user",
      payload: encodeDbMessage({ ...delivery, kind: "delivery-ack", sender, receiver: "self" }),
    });
  }

  #sendStream(message: StreamMessage): void {
    this.sentBytes += this.#count(() => encodeStream(message, keyring, random)).length;
  }

  #receivePacket(from: Endpoint, message: PacketMessage): void {
    for (const bytes of encodePackets([encodeMessage(message)], packing)) {
      this.feed({ kind: "packet", from, messages: this.#count(() => decodePacket(bytes, keyring)).messages });
    }
  }

  #receiveStream(sync: DbMessage): void {
    const bytes = encodeStream({ kind: "user", payload: encodeDbMessage(sync) }, keyring, random);
    const message = this.#count(() => new StreamDecoder(keyring).push(bytes));
    if (message !== undefined) this.feed({ kind: "stream", message });
  }
}

const value = Buffer.alloc(valueBytes, "10.0.0.1/24 02:42:0a:00:00:01");

function entry(node: string, key: string, time: bigint): Uint8Array {
  return encodeDbMessage({
    kind: "table",
    change: "create",
    time,
    node,
    networkId,
    table,
    key,
    value,
    residualSeconds: 0,
  });
}

function heldBytes(): number {
  // The memory of array buffers is freed one collection later.
  for (const _ of [1, 2]) globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

function measure(size: number, others: "weft" | "dockerd"): string {
  const cluster = new Cluster(size, others);
  const costOf = (work: () => void) => {
    const { cpuMs, sentBytes } = cluster;
    work();
    return { ms: cluster.cpuMs - cpuMs, bytes: cluster.sentBytes - sentBytes };
  };
  const eachChange = (change: (index: number) => void) => () => {
    for (let index = 0; index < changes; index++) {
      change(index);
      cluster.runFor(100);
    }
  };
  const before = heldBytes();
  const join = costOf(() => cluster.join());
  const mebibytes = (heldBytes() - before) / 2 ** 20;
  // The news of the join is gossiped on for a while.
  cluster.runFor(idleMs);
  const idle = costOf(() => cluster.runFor(idleMs));
  const idleSeconds = idleMs / 1000;
  const figures = [join.ms, idle.ms / idleSeconds, idle.bytes / 1024 / idleSeconds, mebibytes];
  if (others === "weft") {
    const own = costOf(eachChange((index) => cluster.feed({ kind: "put", table, networkId, key: `${index}`, value })));
    const theirs = costOf(eachChange((index) => cluster.receiveEntry(index)));
    figures.push(own.ms / changes, theirs.ms / changes);
  }
  const cells = figures.map((figure) => (figure >= 100 ? figure.toFixed(0) : figure.toFixed(2)));
  return `| ${others} | ${size} | ${cells.join(" | ")} |${others === "weft" ? "" : " | |"}`;
}

// The compiler is done with the code before it counts.
measure(30, "weft");
console.log(
  "| others | members | join, ms | idle, ms a second | idle, KiB a second | MiB | own change, ms | another's, ms |",
);
console.log("|---|---|---|---|---|---|---|---|");
for (const others of ["weft", "dockerd"] as const) for (const size of sizes) console.log(measure(size, others));
