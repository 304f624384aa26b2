import { type DescMessage, fromBinary, type MessageShape } from "@bufbuild/protobuf";
import type { Gossip, TableEvent } from "../../../core/gossip/mod.ts";
import type { OverlayPeer, PeerTable, RemoteName } from "../../../core/network/mod.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { rateLimitedWarn } from "../../../lib/base/rate-limited-warn.ts";
import { EndpointRecordSchema } from "../../../lib/wire/gen/agent_pb.ts";
import { PeerRecordSchema } from "../../../lib/wire/gen/overlay_pb.ts";
import { decodeName, decodePeer, encodeName, encodePeer, readsRuns } from "./codec.ts";
import { type NameForm, NameForms } from "./name-forms.ts";
import { type RecordFacts, type RecordListener, type RemoteRecord, RemoteRecords } from "./remote-records.ts";
import { Retention, type RetentionDeps } from "./retention.ts";

const peerTable = "overlay_peer_table";
const nameTable = "endpoint_table";
/**
 * The table for tasks that only tasks of their own service can find. Only Weft uses it. Its records are like those of
 * the name table.
 */
const startingTable = "weft_starting_table";
/**
 * The table in which each node confirms stopping endpoints that get no new connections from it. Only Weft uses it;
 * other engines relay it.
 */
const drainAckTable = "weft_heard_table";

export interface PeerTableOptions extends Partial<Pick<RetentionDeps, "probe" | "isDown" | "snapshot">> {
  /** The gossip, while this node is in a swarm and has its keys. */
  readonly gossip: () => Gossip | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

export interface NodePeerTable extends PeerTable, Disposable {
  /** Called when a new gossip is open, or the old one is closed. */
  reopened(): void;
  /** The hosts that have records here, but not in the running gossip. */
  absentHosts(): readonly IpAddress[];
}

/** Gossip for overlays: two tables of protobuf records, by endpoint id. */
export function openPeerTable(options: PeerTableOptions): NodePeerTable {
  return new GossipPeerTable(options);
}

/** A subscription to a gossip table, which is renewed for each gossip. */
interface Watch {
  readonly table: string;
  readonly networkId: string;
  readonly listener: (event: TableEvent) => void;
  running: Disposable | undefined;
}

interface SyncWait {
  readonly networkId: string;
  readonly listener: () => void;
}

/**
 * Remembers what was joined, published and watched, and repeats it for the next gossip (`reopened`). Endpoints
 * survive a restart of gossip, and can exist before it runs.
 */
class GossipPeerTable implements NodePeerTable {
  readonly #options: PeerTableOptions;
  readonly #joined = new Set<string>();
  readonly #published = new Map<
    string,
    { readonly table: string; readonly networkId: string; readonly key: string; readonly value: Uint8Array }
  >();
  readonly #watches = new Set<Watch>();
  /** The watches that feed `#records`, by table and network. */
  readonly #feeds = new Map<string, Disposable>();
  readonly #records = new RemoteRecords((record) => this.#factsOf(record));
  readonly #retention: Retention;
  /** The joined networks that have had a sync. */
  readonly #synced = new Set<string>();
  readonly #names = new NameForms({
    knowsEndpoints: (networkId) => this.knowsAbsentNodes || this.#synced.has(networkId),
    watchReaders: (networkId, listener) =>
      this.#watchRecords(peerTable, networkId, (key, record) => listener(key, this.#needsLists(record))),
    write: (networkId, name, form) => this.#writeName(networkId, name, form),
  });
  /** The gossip that `reopened` has seen last. */
  #current: Gossip | undefined;
  #verifications: Disposable | undefined;
  readonly #drainAcks = new Map<string, readonly string[]>();
  readonly #syncWaits = new Set<SyncWait>();
  readonly #addresses = new Map<string, IpAddress>();
  /** The gossip that has been asked to join each network, because it refuses a second time. */
  readonly #joining = new Map<string, { readonly gossip: Gossip; readonly done: Promise<void> }>();

  /** This log repeats warnings only seldom, because other nodes decide how many records there are. */
  readonly #warn: Log["warn"];

  constructor(options: PeerTableOptions) {
    this.#options = options;
    this.#warn = rateLimitedWarn(options.log, options.clock);
    const { gossip, clock, snapshot, probe = async () => false, isDown = () => false } = options;
    const isMember = (host: IpAddress) =>
      gossip()
        ?.members()
        .some(({ address, state }) => address === host && state === "alive") === true;
    const verify = (host: IpAddress) => gossip()?.verify(host, this.#records.unverified(host));
    this.#retention = new Retention(this.#records, { clock, snapshot, probe, isDown, isMember, verify });
  }

  get knowsAbsentNodes(): boolean {
    return this.#retention.hasSnapshot;
  }

  absentHosts(): readonly IpAddress[] {
    return this.#records.absentHosts();
  }

  async join(networkId: string): Promise<void> {
    this.#joined.add(networkId);
    const gossip = this.#options.gossip();
    if (gossip === undefined) return;
    const joined = this.#joinIn(gossip, networkId);
    for (const wait of this.#syncWaits) if (wait.networkId === networkId) this.#awaitSync(wait);
    await joined;
  }

  leave(networkId: string): void {
    this.#joined.delete(networkId);
    this.#joining.delete(networkId);
    this.#synced.delete(networkId);
    this.#names.leave(networkId);
    this.#drainAcks.delete(networkId);
    for (const [id, entry] of this.#published) if (entry.networkId === networkId) this.#published.delete(id);
    for (const table of [peerTable, nameTable, startingTable]) {
      this.#feeds.get(`${table}/${networkId}`)?.[Symbol.dispose]();
      this.#feeds.delete(`${table}/${networkId}`);
    }
    this.#records.forget(networkId);
    this.#options.gossip()?.leaveNetwork(networkId);
  }

  publishPeer(networkId: string, peer: OverlayPeer): void {
    this.#put(peerTable, networkId, peer.endpointId, encodePeer(peer));
  }

  withdrawPeer(networkId: string, endpointId: string): void {
    this.#remove(peerTable, networkId, endpointId);
  }

  publishName(networkId: string, name: RemoteName): void {
    this.#names.publish(networkId, name);
  }

  #writeName(networkId: string, name: RemoteName, form: NameForm): void {
    const record = encodeName(name, form);
    if (name.phase === "starting") {
      this.#put(startingTable, networkId, name.endpointId, record);
      return;
    }
    const isAmended = name.phase === "draining" || form.isShortened === true;
    this.#put(nameTable, networkId, name.endpointId, record, isAmended ? "amend" : "put");
    this.#remove(startingTable, networkId, name.endpointId);
  }

  withdrawName(networkId: string, endpointId: string): void {
    this.#names.forget(networkId, endpointId);
    const own = this.#published.get(`${nameTable}/${networkId}/${endpointId}`);
    this.#remove(nameTable, networkId, endpointId);
    this.#remove(startingTable, networkId, endpointId);
    if (own !== undefined) this.#records.withdrawn.emit({ ...own, owner: "", host: undefined });
  }

  watchPeers(networkId: string, listener: (endpointId: string, peer: OverlayPeer | undefined) => void): Disposable {
    return this.#watchRecords(peerTable, networkId, (key, record) => {
      const peer = record && this.#decodedPeer(record);
      if (record === undefined || peer !== undefined) listener(key, peer);
    });
  }

  watchAbandoned(
    networkId: string,
    listener: (endpoint: Pick<RemoteName, "endpointId" | "address" | "ipv6">) => void,
  ): Disposable {
    const report = (isGone: (name: RemoteName) => boolean) => (record: RemoteRecord) => {
      const name = record.networkId === networkId && record.table === nameTable ? this.#decodedName(record) : undefined;
      if (name !== undefined && isGone(name)) listener(name);
    };
    const stack = new DisposableStack();
    stack.use(this.#records.abandoned.listen(report(() => true)));
    // A name that was hidden when this daemon restarted is forgotten, so only its peer record is left to end.
    const reportPeer = (record: RemoteRecord) => {
      const peer = record.networkId === networkId && record.table === peerTable ? this.#decodedPeer(record) : undefined;
      if (peer?.owner?.kind === "service") listener({ endpointId: peer.endpointId, address: peer.address.address });
    };
    stack.use(this.#records.abandoned.listen(reportPeer));
    // Weft withdraws a task's name when it removes the task's interface. dockerd may do so earlier.
    stack.use(this.#records.withdrawn.listen(report(({ isWeft, serviceId }) => isWeft && serviceId !== "")));
    return stack;
  }

  watchNames(networkId: string, listener: (endpointId: string, name: RemoteName | undefined) => void): Disposable {
    /** Endpoints in the name table. Their records in the starting table are outdated. */
    const serving = new Set<string>();
    const named = this.#watchRecords(nameTable, networkId, (key, record) => {
      const name = record && this.#decodedName(record);
      if (record === undefined) serving.delete(key);
      else if (name === undefined) return;
      else serving.add(key);
      listener(key, name);
    });
    const starting = this.#watchRecords(startingTable, networkId, (key, record) => {
      if (serving.has(key)) return;
      const name = record && this.#decodedName(record);
      if (record === undefined) listener(key, undefined);
      else if (name !== undefined) listener(key, { ...name, phase: "starting" });
    });
    return {
      [Symbol.dispose]: () => {
        named[Symbol.dispose]();
        starting[Symbol.dispose]();
      },
    };
  }

  whenSynced(networkId: string, listener: () => void): Disposable {
    const wait: SyncWait = { networkId, listener };
    this.#syncWaits.add(wait);
    this.#awaitSync(wait);
    return { [Symbol.dispose]: () => this.#syncWaits.delete(wait) };
  }

  peers(networkId: string): readonly { readonly name: string; readonly address: IpAddress }[] {
    return this.#options.gossip()?.networkPeers(networkId) ?? [];
  }

  others(networkId: string): readonly string[] {
    const own = this.#options.gossip()?.nodeName;
    const names = this.peers(networkId).map(({ name }) => name);
    return names.filter((name) => name !== own);
  }

  /** There is one entry for each node and network. */
  publishDrainAcks(networkId: string, endpoints: readonly string[]): void {
    this.#drainAcks.set(networkId, endpoints);
    const gossip = this.#options.gossip();
    if (gossip !== undefined && this.#joined.has(networkId)) this.#putDrainAcks(gossip, networkId, endpoints);
  }

  #putDrainAcks(gossip: Gossip, networkId: string, endpoints: readonly string[]): void {
    gossip.amend(drainAckTable, networkId, gossip.nodeName, Buffer.from(endpoints.join(" ")));
  }

  watchDrainAcks(
    networkId: string,
    listener: (node: string, endpoints: readonly string[] | undefined) => void,
  ): Disposable {
    return this.#watch(drainAckTable, networkId, ({ owner, kind, value }) =>
      listener(owner, kind === "put" ? Buffer.from(value).toString().split(" ") : undefined),
    );
  }

  /**
   * The address of the node that owns a record. A name in gossip belongs to one run of one node, so its address never
   * changes.
   */
  #addressOf(owner: string): IpAddress | undefined {
    const known = this.#addresses.get(owner);
    if (known !== undefined) return known;
    this.#addresses.clear();
    for (const { name, address } of this.#options.gossip()?.members() ?? []) this.#addresses.set(name, address);
    return this.#addresses.get(owner);
  }

  /** A new gossip gets everything that the earlier one had. The first one opens when this host's containers are recovered. */
  reopened(): void {
    const gossip = this.#options.gossip();
    if (gossip !== this.#current) this.#records.retainAll();
    this.#current = gossip;
    this.#verifications?.[Symbol.dispose]();
    this.#verifications = gossip?.watchVerifications((verification) => this.#records.verified(verification));
    this.#retention.setWatching(gossip !== undefined);
    if (gossip === undefined) return;
    this.#records.forgetUnwatched();
    for (const networkId of this.#joined) {
      this.#joinIn(gossip, networkId).catch((error: unknown) => {
        this.#options.log.warn("cannot join a network's gossip", { network: networkId, error });
      });
    }
    gossip.markComplete();
    for (const watch of this.#watches) this.#start(watch);
    for (const wait of this.#syncWaits) this.#awaitSync(wait);
  }

  [Symbol.dispose](): void {
    for (const watch of this.#watches) watch.running?.[Symbol.dispose]();
    this.#watches.clear();
    this.#syncWaits.clear();
    this.#verifications?.[Symbol.dispose]();
    this.#retention[Symbol.dispose]();
  }

  #joinIn(gossip: Gossip, networkId: string): Promise<void> {
    const known = this.#joining.get(networkId);
    if (known?.gossip === gossip) return known.done;
    const done: Promise<void> = gossip.joinNetwork(networkId).then(() => {
      // Closing the gossip and leaving the network also end the wait.
      if (this.#options.gossip() !== gossip || this.#joining.get(networkId)?.done !== done) return;
      this.#retention.synced(networkId);
      this.#synced.add(networkId);
      this.#names.review(networkId);
    });
    this.#joining.set(networkId, { gossip, done });
    try {
      for (const { table, networkId: of, key, value } of this.#published.values())
        if (of === networkId) gossip.put(table, networkId, key, value);
      const acks = this.#drainAcks.get(networkId);
      if (acks !== undefined) this.#putDrainAcks(gossip, networkId, acks);
    } catch {
      // A closing gossip refuses the join. Whoever waits for it gets the error.
    }
    return done;
  }

  /** Waits for the first exchange on a joined network. For other networks, `join` repeats this. */
  #awaitSync(wait: SyncWait): void {
    const gossip = this.#options.gossip();
    if (gossip === undefined || !this.#joined.has(wait.networkId)) return;
    this.#joinIn(gossip, wait.networkId).then(
      () => {
        // Closing the gossip also ends the wait for it.
        if (this.#options.gossip() === gossip && this.#syncWaits.delete(wait)) wait.listener();
      },
      () => {}, // whoever joined is reported
    );
  }

  #put(table: string, networkId: string, key: string, value: Uint8Array, how: "put" | "amend" = "put"): void {
    this.#published.set(`${table}/${networkId}/${key}`, { table, networkId, key, value });
    // Before the network is joined nobody would receive the record. `join` publishes it.
    if (this.#joined.has(networkId)) this.#options.gossip()?.[how](table, networkId, key, value);
  }

  #remove(table: string, networkId: string, key: string): void {
    this.#published.delete(`${table}/${networkId}/${key}`);
    this.#options.gossip()?.remove(table, networkId, key);
  }

  #watchRecords(table: string, networkId: string, listener: RecordListener): Disposable {
    const feed = (event: TableEvent) =>
      this.#records.apply(event, event.kind === "put" ? this.#addressOf(event.owner) : undefined);
    this.#feeds.getOrInsertComputed(`${table}/${networkId}`, () => this.#watch(table, networkId, feed));
    return this.#records.watch(table, networkId, listener);
  }

  #watch(table: string, networkId: string, listener: (event: TableEvent) => void): Disposable {
    const watch: Watch = { table, networkId, listener, running: undefined };
    this.#watches.add(watch);
    this.#start(watch);
    return {
      [Symbol.dispose]: () => {
        this.#watches.delete(watch);
        watch.running?.[Symbol.dispose]();
      },
    };
  }

  #start(watch: Watch): void {
    watch.running?.[Symbol.dispose]();
    watch.running = this.#options.gossip()?.watch(watch.table, watch.networkId, watch.listener);
  }

  #decodedPeer({ key, value, isDoubted }: RemoteRecord): OverlayPeer | undefined {
    const peer = this.#decoded(key, PeerRecordSchema, value, decodePeer);
    if (peer === undefined || isDoubted !== true) return peer;
    // The route does no harm, but network policy must not admit the address in the endpoint's name.
    const { owner: _, ...route } = peer;
    return route;
  }

  #needsLists(peer: RemoteRecord | undefined): boolean {
    if (peer === undefined) return false;
    return this.#decoded(peer.key, PeerRecordSchema, peer.value, (_, record) => readsRuns(record)) === false;
  }

  #decodedName({ key, value, host }: RemoteRecord): RemoteName | undefined {
    return this.#decoded(key, EndpointRecordSchema, value, (id, record) => decodeName(id, record, host));
  }

  #factsOf(record: RemoteRecord): RecordFacts | undefined {
    if (record.table === peerTable) {
      const peer = this.#decodedPeer(record);
      return peer && { address: peer.address.address, isName: false, outlivesDaemon: peer.isWeft === true };
    }
    const name = this.#decodedName(record);
    return name && { address: name.address, isName: true, outlivesDaemon: name.isWeft };
  }

  /** Decodes a record. Invalid records of other nodes are ignored. */
  #decoded<S extends DescMessage, T>(
    key: string,
    schema: S,
    value: Uint8Array,
    decode: (key: string, record: MessageShape<S>) => T,
  ): T | undefined {
    try {
      return decode(key, fromBinary(schema, value));
    } catch (error) {
      this.#warn("cannot parse a gossip record", {
        key,
        record: schema.typeName,
        error: messageOf(error),
      });
      return undefined;
    }
  }
}
