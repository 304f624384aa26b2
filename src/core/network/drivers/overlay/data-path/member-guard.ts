import { isDeepStrictEqual } from "node:util";
import type { Hub } from "../../../../../lib/base/async.ts";
import { familyOf, type IpAddress } from "../../../../../lib/base/ip.ts";
import type { Log } from "../../../../../lib/base/log.ts";
import { rateLimitedWarn } from "../../../../../lib/base/rate-limited-warn.ts";
import { KeyedLoop } from "../../../../../lib/base/reconcile.ts";
import { type Kernel, memberLogGroup, type PacketLogListener } from "../../../../kernel/mod.ts";
import type { DataPath } from "../../../model/data-path-address.ts";
import type { RestartBarrier } from "../../../model/restart-barrier.ts";
import type { GuardedOverlay, SenderGuard } from "../mod.ts";
import { type Members, memberObjects, membersTableName, parseMembersListing } from "./members-table.ts";
import type { RemoteHosts } from "./remote-hosts.ts";
import { SourceChallenge, type SourceChallengeDeps } from "./source-challenge.ts";

interface MemberGuardDeps extends SourceChallengeDeps {
  readonly remoteHosts: Pick<RemoteHosts, "hosts" | "hostsOn" | "endpointsOn">;
  readonly kernel: Pick<Kernel, "reconcile" | "nftCounters" | "peers" | "watchPacketLog">;
  readonly peerChanges: Pick<Hub<void>, "listen">;
  readonly barrier: Pick<RestartBarrier, "isRecovered" | "sweep">;
}

/** The elements of the table that an earlier process has left. */
interface Earlier {
  readonly addresses: readonly IpAddress[];
  readonly vnis: readonly number[];
}

const unit = "members";
const maxSourcesPerHost = 4;
/** The time for members to answer, before the addresses of an earlier process go. */
const answeringMs = 2000;

/**
 * Lets only members send VXLAN to this host's overlays. A member is a host with an endpoint on one of them, whichever
 * engine it has. Such a host knows this one too, and keeps its own users from sending here (local-senders.ts).
 * The table stays while weftd is stopped, and the next process keeps its addresses until it knows the members itself.
 */
export class MemberGuard implements SenderGuard, AsyncDisposable {
  readonly #deps: MemberGuardDeps;
  readonly #challenge: SourceChallenge;
  readonly #loop: KeyedLoop<string>;
  readonly #warn: Log["warn"];
  readonly #stack = new DisposableStack();
  /** The VNIs of each overlay. */
  readonly #overlays = new Map<string, readonly number[]>();
  /** The members, each with the other addresses from which it has answered. */
  readonly #sources = new Map<IpAddress, readonly IpAddress[]>();
  /** The overlays that have had traffic from senders that are not known yet. They stay as the table has them. */
  readonly #unsynced = new Map<string, Disposable>();
  #earlier: Earlier | undefined;
  #dataPath: DataPath | undefined;
  #applied: { readonly dataPath: DataPath; readonly members: Members } | undefined;
  #packetLog: Disposable | undefined;

  constructor(deps: MemberGuardDeps) {
    this.#deps = deps;
    this.#challenge = this.#stack.use(new SourceChallenge(deps));
    this.#warn = rateLimitedWarn(deps.log, deps.clock);
    this.#loop = new KeyedLoop({
      clock: deps.clock,
      apply: (_, signal) => this.#apply(signal),
      onRefused: (_, error) => deps.log.warn("cannot limit VXLAN to the members", { error }),
      keysPerTurn: 1,
    });
    this.#stack.use(deps.peerChanges.listen(() => this.#loop.mark([unit])));
  }

  async add({ id, ns, vnis }: GuardedOverlay, dataPath: DataPath): Promise<void> {
    const { kernel, barrier } = this.#deps;
    if (this.#overlays.has(id) && isDeepStrictEqual(dataPath, this.#dataPath)) return;
    this.#dataPath = dataPath;

    if (!this.#overlays.has(id)) {
      const isInUse = !barrier.isRecovered && kernel.peers(ns).length > 0;
      this.#overlays.set(id, vnis);
      const sweep = (signal: AbortSignal) => this.#sweep(id, signal);
      if (isInUse) this.#unsynced.set(id, barrier.sweep(id, sweep));
    }
    this.#loop.mark([unit]);
    await this.#loop.settle();
  }

  async remove(id: string): Promise<void> {
    if (!this.#overlays.delete(id)) return;
    this.#unsynced.get(id)?.[Symbol.dispose]();
    this.#unsynced.delete(id);
    this.#loop.mark([unit]);
    await this.#loop.settle();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#loop.stop();
    for (const waiting of this.#unsynced.values()) waiting[Symbol.dispose]();
    this.#stack.dispose();
    this.#packetLog?.[Symbol.dispose]();
  }

  async #sweep(id: string, signal: AbortSignal): Promise<void> {
    const { clock, remoteHosts } = this.#deps;
    this.#challenge.ask(remoteHosts.hosts());
    await clock.sleep(answeringMs, signal);
    this.#unsynced.delete(id);
    this.#loop.mark([unit]);
  }

  async #apply(signal: AbortSignal): Promise<void> {
    const { kernel, remoteHosts } = this.#deps;
    const dataPath = this.#dataPath;
    if (dataPath === undefined) return;
    if (this.#overlays.size === 0) return await this.#clear(signal);
    this.#earlier ??= await this.#readTable(dataPath);

    const hosts = new Set(remoteHosts.hostsOn(this.#overlays));
    for (const host of this.#sources.keys()) if (!hosts.has(host)) this.#sources.delete(host);
    const newHosts = [...hosts].filter((host) => !this.#sources.has(host));
    const members = this.#members(hosts, this.#earlier);
    if (!isDeepStrictEqual({ dataPath, members }, this.#applied)) {
      this.#applied = undefined;
      await kernel.reconcile(unit, memberObjects(dataPath, { members, secret: this.#challenge.secret }), signal);
      this.#applied = { dataPath, members };
    }

    this.#packetLog ??= kernel.watchPacketLog("host", memberLogGroup, this.#onPackets);
    for (const host of newHosts) this.#sources.set(host, []);
    this.#challenge.ask(newHosts);
  }

  #members(hosts: ReadonlySet<IpAddress>, earlier: Earlier): Members {
    const unswept = this.#unsynced.size > 0 ? earlier : { addresses: [], vnis: [] };
    const guarded = [...this.#overlays].flatMap(([id, vnis]) => (this.#unsynced.has(id) ? [] : vnis));
    const sources = new Set([...this.#sources.values(), unswept.addresses].flat());
    return {
      hosts,
      sources,
      destinations: new Set([...this.#deps.remoteHosts.hosts(), ...sources]),
      vnis: new Set([...guarded, ...unswept.vnis]),
    };
  }

  async #clear(signal: AbortSignal): Promise<void> {
    this.#applied = undefined;
    this.#sources.clear();
    this.#packetLog?.[Symbol.dispose]();
    this.#packetLog = undefined;
    await this.#deps.kernel.reconcile(unit, [], signal);
  }

  readonly #onPackets: PacketLogListener = ({ packets }) => {
    for (const { source, bytes } of packets) if (bytes !== undefined) this.#onAnswer(source, bytes);
    const dropped = packets.find(({ bytes }) => bytes === undefined);
    if (dropped === undefined) return;
    this.#warn("dropping VXLAN from an address that no member is known to have", { source: dropped.source });
    this.#challenge.ask(this.#deps.remoteHosts.hosts());
  };

  #onAnswer(source: IpAddress, packet: Uint8Array): void {
    const member = this.#challenge.hostOf(packet);
    const known = member && this.#sources.get(member);
    if (member === undefined || known === undefined || known.includes(source)) return;
    this.#deps.log.info("a member sends VXLAN from another address", { member, source });
    this.#sources.set(member, [source, ...known].slice(0, maxSourcesPerHost));
    this.#loop.mark([unit]);
  }

  async #readTable({ address }: DataPath): Promise<Earlier> {
    const listing = await this.#deps.kernel.nftCounters("host", membersTableName(familyOf(address)));
    return parseMembersListing(listing.keys());
  }
}
