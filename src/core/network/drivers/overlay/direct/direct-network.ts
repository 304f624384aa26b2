import { contains, type IpAddress, type MacAddress } from "../../../../../lib/base/ip.ts";
import { type Kernel, type KernelObject, type NftElement, nftTables, type Redirect } from "../../../../kernel/mod.ts";
import type { PeerKey, PeerSet } from "../peer-set.ts";
import { incomingFrames, type Layout, linkObjects, outgoingFrames, vethMac } from "./links.ts";
import { ipv4Frame, probePacket } from "./probe.ts";
import { type Member, memberElements, nodeElements, tableObjects, workingSet } from "./table.ts";
import { distinctHosts, isOnLink, type Uplink } from "./uplink.ts";

interface DirectNetworkOptions {
  readonly kernel: Kernel;
  readonly id: string;
  readonly layout: Layout;
  readonly peers: PeerSet;
  /** Takes over the redirect to a link that is being removed. */
  readonly retire: (redirect: Redirect) => void;
}

/** Keeps the kernel objects of one network's direct path in step with its peers. */
export class DirectNetwork {
  layout: Layout;
  readonly #options: DirectNetworkOptions;
  #packet: Uint8Array;
  readonly #members = new Map<IpAddress, Member & { readonly elements: readonly NftElement[] }>();
  /** The results of route lookups, by host. */
  readonly #isOnLink = new Map<IpAddress, boolean>();
  /** Undefined while the host takes no direct packets. */
  #incoming: Redirect | undefined;
  #probed: readonly MacAddress[] = [];

  constructor(options: DirectNetworkOptions) {
    this.#options = options;
    this.layout = options.layout;
    this.#packet = probePacket(options.layout);
    this.#findMembers();
  }

  /** Takes the network's changed subnets or MTU. The next `ensure` applies them. */
  setLayout(layout: Layout): void {
    this.layout = layout;
    this.#packet = probePacket(layout);
    this.#findMembers();
  }

  #findMembers(): void {
    const { peers } = this.#options;
    this.#members.clear();
    this.update([...peers.keys(), ...peers.localKeys()]);
  }

  get vethIndex(): number | undefined {
    return this.#incoming?.to;
  }

  member(ip: IpAddress): Member | undefined {
    return this.#members.get(ip);
  }

  update(keys: readonly PeerKey[]): void {
    for (const key of keys) {
      if (key.kind !== "ip") continue;
      const member = this.#findMember(key.ip);
      if (member === undefined) this.#members.delete(key.ip);
      else this.#members.set(key.ip, { ...member, elements: memberElements(member) });
    }
  }

  #findMember(ip: IpAddress): Member | undefined {
    const { peers } = this.#options;
    const subnet = this.layout.subnets.find((one) => contains(one, ip));
    if (subnet === undefined) return undefined;
    const local = peers.localMacOf(ip);
    if (local !== undefined) return { ip, mac: local, host: undefined };
    const peer = peers.remoteAt({ address: ip, prefix: subnet.prefix });
    return peer?.hostMac && { ip, mac: peer.mac, host: { mac: peer.hostMac, vtep: peer.vtep } };
  }

  forgetRoutes(): void {
    this.#isOnLink.clear();
  }

  /** The table comes before the link, which would otherwise carry the network's broadcasts to the host. */
  async ensure(uplink: Uplink, signal: AbortSignal): Promise<void> {
    const { kernel } = this.#options;
    const { layout } = this;
    const members = [...this.#members.values()];
    const hosts = members.flatMap(({ host }) => host ?? []);
    try {
      const nodes = distinctHosts(hosts, uplink)
        .filter(({ vtep }) => this.#isOnLink.getOrInsertComputed(vtep, () => isOnLink(kernel, { host: vtep, uplink })))
        .map(({ mac }) => mac);
      const parts = new Map<string, readonly NftElement[]>(members.map(({ ip, elements }) => [ip, elements]));
      parts.set("nodes", nodeElements(nodes));
      await this.#reconcile("table", tableObjects(layout, { ownMac: uplink.mac, parts }), signal);
      await this.#reconcile("link", linkObjects(layout), signal);
      this.#connect(uplink);
      this.#probed = nodes;
    } catch (error) {
      // A table that lacks an endpoint must not answer probes.
      if (!signal.aborted) this.#disconnect();
      throw error;
    }
  }

  async remove(signal: AbortSignal): Promise<void> {
    if (this.#incoming !== undefined) this.#options.retire(this.#incoming);
    this.#incoming = undefined;
    for (const part of ["link", "table"] as const) await this.#reconcile(part, [], signal);
  }

  probe(): void {
    if (this.#incoming === undefined) return;
    const frames = this.#probed.map((from) => ipv4Frame(this.#packet, { from, to: vethMac }));
    this.#options.kernel.sendFrames("host", this.#incoming.to, frames);
  }

  isProbed(host: MacAddress): boolean {
    return this.#probed.includes(host);
  }

  /** Reads from the kernel to which hosts packets take the direct path now. */
  async workingHosts(): Promise<readonly NonNullable<Member["host"]>[]> {
    if (this.#incoming === undefined) return [];
    const { kernel } = this.#options;
    const { layout } = this;
    const elements = await kernel.nftCounters(layout.ns, { family: "bridge", name: nftTables.direct.name });
    const hosts = [...this.#members.values()].flatMap(({ host }) => host ?? []);
    return hosts.filter(({ mac }) => elements.has(`${workingSet} ${mac}`));
  }

  #connect(uplink: Uplink): void {
    const { kernel } = this.#options;
    const { layout } = this;
    const veth = kernel.linkIndex("host", layout.veth);
    if (veth === undefined) throw new Error(`the link ${layout.veth} has been removed`);
    if (this.#incoming?.from !== uplink.index || this.#incoming.to !== veth) {
      this.#disconnect();
      // The previous process may have used another uplink.
      for (const { to } of kernel.redirectsFrom(veth))
        if (to !== uplink.index) this.#removeBoth({ from: to, to: veth });
    }
    this.#incoming = { from: uplink.index, to: veth };
    kernel.ensureRedirect({ from: veth, to: uplink.index }, outgoingFrames(uplink.mac));
    kernel.ensureRedirect(this.#incoming, incomingFrames(layout.subnets, uplink.mac));
  }

  #disconnect(): void {
    if (this.#incoming === undefined) return;
    this.#removeBoth(this.#incoming);
    this.#incoming = undefined;
  }

  /** The veth's filter is added first and removed last, so that it names the uplink to the next process. */
  #removeBoth({ from: uplink, to: veth }: Redirect): void {
    this.#options.kernel.removeRedirect({ from: uplink, to: veth });
    this.#options.kernel.removeRedirect({ from: veth, to: uplink });
  }

  #reconcile(part: "table" | "link", objects: readonly KernelObject[], signal: AbortSignal): Promise<void> {
    return this.#options.kernel.reconcile(`direct/${part}/${this.#options.id}`, objects, signal);
  }
}
