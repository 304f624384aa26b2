import { contains, type IpAddress, type MacAddress } from "../../../../base/ip.ts";
import type { Kernel, KernelObject, NftElement } from "../../../../kernel/mod.ts";
import type { PeerKey, PeerSet } from "../peer-set.ts";
import {
  bridgeTable,
  hostTable,
  type Layout,
  linkObjects,
  type Member,
  type MemberElements,
  memberElements,
  nodeElements,
  tableObjects,
  vethMac,
  workingSet,
} from "./desired.ts";
import { ipv4Frame, probePacket } from "./probe.ts";
import { isOnLink, type Uplink } from "./uplink.ts";

interface DirectNetworkOptions {
  readonly kernel: Pick<Kernel, "reconcile" | "linkIndex" | "routes" | "sendFrames" | "nftCounters">;
  readonly id: string;
  readonly layout: Layout;
  readonly peers: PeerSet;
}

/** Keeps the kernel objects of one network's direct path in step with its peers. */
export class DirectNetwork {
  readonly #options: DirectNetworkOptions;
  readonly #members = new Map<IpAddress, Member & MemberElements>();
  /** Undefined unless all objects are in the kernel. */
  #applied: { readonly vethIndex: number; readonly probes: ReadonlyMap<MacAddress, Uint8Array> } | undefined;

  constructor(options: DirectNetworkOptions) {
    this.#options = options;
    this.update([...options.peers.keys(), ...options.peers.localKeys()]);
  }

  get vethIndex(): number | undefined {
    return this.#applied?.vethIndex;
  }

  member(ip: IpAddress): Member | undefined {
    return this.#members.get(ip);
  }

  update(keys: readonly PeerKey[]): void {
    const { layout } = this.#options;
    for (const key of keys) {
      if (key.kind !== "ip" || !contains(layout.subnet, key.ip)) continue;
      const member = this.#findMember(key.ip);
      if (member === undefined) this.#members.delete(key.ip);
      else this.#members.set(key.ip, { ...member, ...memberElements(layout, member) });
    }
  }

  #findMember(ip: IpAddress): Member | undefined {
    const { peers, layout } = this.#options;
    const local = peers.localMacOf(ip);
    if (local !== undefined) return { ip, mac: local, host: undefined };
    const peer = peers.remoteAt({ address: ip, prefix: layout.subnet.prefix });
    return peer?.hostMac && { ip, mac: peer.mac, host: { mac: peer.hostMac, vtep: peer.vtep } };
  }

  /** The bridge's table comes before the link, which would otherwise carry the network's broadcasts to the host. */
  async ensure(uplink: Uplink, signal: AbortSignal): Promise<void> {
    const { kernel, layout } = this.#options;
    const members = [...this.#members.values()];
    const hosts = new Map(members.flatMap(({ host }) => (host === undefined ? [] : [[host.mac, host.vtep]])));
    const inBridge = new Map(members.map((one) => [one.ip, one.inBridge]));
    const onHost = new Map<string, readonly NftElement[]>(members.map((one) => [one.ip, one.onHost]));
    onHost.set("nodes", nodeElements(layout, hosts.keys()));
    try {
      await this.#reconcile("bridge", tableObjects(bridgeTable(layout), { ns: layout.ns, parts: inBridge }), signal);
      await this.#reconcile("link", linkObjects(layout), signal);
      const vethIndex = kernel.linkIndex("host", layout.veth);
      if (vethIndex === undefined) throw new Error(`the link ${layout.veth} has been removed`);
      const table = hostTable(layout, { uplink, vethIndex });
      await this.#reconcile("host", tableObjects(table, { ns: "host", parts: onHost }), signal);
      this.#applied = { vethIndex, probes: this.#probesFor(hosts, uplink) };
    } catch (error) {
      // Tables that lack an endpoint must not answer probes.
      if (!signal.aborted) await this.remove(signal);
      throw error;
    }
  }

  async remove(signal: AbortSignal): Promise<void> {
    this.#applied = undefined;
    for (const part of ["host", "link", "bridge"] as const) await this.#reconcile(part, [], signal);
  }

  probe(): void {
    if (this.#applied === undefined) return;
    this.#options.kernel.sendFrames("host", this.#applied.vethIndex, this.#applied.probes.values());
  }

  /** Reads from the kernel whether packets to the host take the direct path now. */
  async isWorking(host: MacAddress): Promise<boolean> {
    const { kernel, layout } = this.#options;
    return (await kernel.nftCounters(layout.ns, bridgeTable(layout))).has(`${workingSet} ${host}`);
  }

  #probesFor(hosts: ReadonlyMap<MacAddress, IpAddress>, uplink: Uplink): ReadonlyMap<MacAddress, Uint8Array> {
    const { kernel, layout } = this.#options;
    const routes = kernel.routes("host");
    const frameFor = (from: MacAddress) =>
      this.#applied?.probes.get(from) ?? ipv4Frame(probePacket(layout), { from, to: vethMac });
    const near = [...hosts].filter(([, vtep]) => isOnLink(vtep, { uplink, routes }));
    return new Map(near.map(([mac]) => [mac, frameFor(mac)]));
  }

  #reconcile(part: "bridge" | "link" | "host", objects: readonly KernelObject[], signal: AbortSignal): Promise<void> {
    return this.#options.kernel.reconcile(`direct/${part}/${this.#options.id}`, objects, signal);
  }
}
