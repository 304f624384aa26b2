import { enterGroup, leaveGroup } from "../../../../lib/base/groups.ts";
import { formatCidr, type IpAddress, type MacAddress } from "../../../../lib/base/ip.ts";
import type { OverlayPeer } from "../../model/swarm.ts";

/** An address, hardware address or host whose kernel entry may have to change. */
export type PeerKey =
  | { readonly kind: "ip"; readonly ip: IpAddress; readonly prefix: number }
  | { readonly kind: "mac"; readonly mac: MacAddress }
  | { readonly kind: "host"; readonly vtep: IpAddress };

/** An endpoint of this host, without a tunnel. */
type LocalPeer = Omit<OverlayPeer, "vtep">;

/**
 * Who has which address on a network, as far as this host knows. Two endpoints can have one address for a moment, when
 * a task has moved and its end is still being gossiped. The first one received counts until it goes; an endpoint of
 * this host always counts first (reference: network-data-plane 2.6).
 */
export class PeerSet {
  readonly #remote = new Map<string, OverlayPeer>();
  readonly #local = new Map<string, LocalPeer>();
  /** Endpoint ids by IP address, in the order in which they were sent. */
  readonly #byIp = new Map<string, Set<string>>();
  readonly #byMac = new Map<MacAddress, Set<string>>();
  readonly #byHost = new Map<IpAddress, Set<string>>();

  readonly #floods: boolean;

  /** With `floods`, each other host has an entry of its own for multicast. */
  constructor({ floods } = { floods: false }) {
    this.#floods = floods;
  }

  /** Stores or removes the record of a remote endpoint. Returns the keys that may have changed. */
  put(endpointId: string, peer: OverlayPeer | undefined): readonly PeerKey[] {
    const before = this.#remote.get(endpointId);
    if (before !== undefined && peer !== undefined && isSame(before, peer)) return [];
    if (before !== undefined) {
      this.#remote.delete(endpointId);
      leaveGroup(this.#byIp, formatCidr(before.address), endpointId);
      leaveGroup(this.#byMac, before.mac, endpointId);
      leaveGroup(this.#byHost, before.vtep, endpointId);
    }
    if (peer !== undefined) {
      this.#remote.set(endpointId, peer);
      enterGroup(this.#byIp, formatCidr(peer.address), endpointId);
      enterGroup(this.#byMac, peer.mac, endpointId);
      enterGroup(this.#byHost, peer.vtep, endpointId);
    }
    return [...keysOf(before, peer), ...this.#hostKeys([before?.vtep, peer?.vtep])];
  }

  putLocal(endpoint: LocalPeer): readonly PeerKey[] {
    const before = this.#local.get(endpoint.endpointId);
    this.#local.set(endpoint.endpointId, endpoint);
    return keysOf(before, endpoint);
  }

  deleteLocal(endpointId: string): readonly PeerKey[] {
    const before = this.#local.get(endpointId);
    this.#local.delete(endpointId);
    return keysOf(before);
  }

  /** The endpoints of other hosts. */
  remote(): readonly OverlayPeer[] {
    return [...this.#remote.values()];
  }

  get localCount(): number {
    return this.#local.size;
  }

  /** The keys of all peers. */
  keys(): readonly PeerKey[] {
    return [...[...this.#remote.values()].flatMap((peer) => keysOf(peer)), ...this.#hostKeys([...this.#byHost.keys()])];
  }

  hasHost(vtep: IpAddress): boolean {
    return this.#byHost.has(vtep);
  }

  #hostKeys(vteps: readonly (IpAddress | undefined)[]): readonly PeerKey[] {
    return this.#floods ? vteps.flatMap((vtep) => (vtep === undefined ? [] : { kind: "host", vtep })) : [];
  }

  /** The hardware address to answer for an IP address; undefined if no remote endpoint has it, or a local one does. */
  macOf(address: OverlayPeer["address"]): MacAddress | undefined {
    return this.localMacOf(address.address) === undefined ? this.remoteAt(address)?.mac : undefined;
  }

  localMacOf(ip: IpAddress): MacAddress | undefined {
    return this.#local.values().find(({ address }) => address.address === ip)?.mac;
  }

  remoteAt(address: OverlayPeer["address"]): OverlayPeer | undefined {
    return this.#first(this.#byIp.get(formatCidr(address)));
  }

  localKeys(): readonly PeerKey[] {
    return keysOf(...this.#local.values());
  }

  /** The peer to which frames for a hardware address are sent. */
  ownerOf(mac: MacAddress): OverlayPeer | undefined {
    for (const local of this.#local.values()) {
      if (local.mac === mac) return undefined;
    }
    return this.#first(this.#byMac.get(mac));
  }

  #first(members: ReadonlySet<string> | undefined): OverlayPeer | undefined {
    const endpointId = members?.values().next().value;
    return endpointId === undefined ? undefined : this.#remote.get(endpointId);
  }
}

export function keyText(key: PeerKey): string {
  if (key.kind === "host") return `flood-${key.vtep}`;
  return key.kind === "ip" ? key.ip : key.mac;
}

function keysOf(...peers: readonly (LocalPeer | undefined)[]): PeerKey[] {
  return peers.flatMap((peer): PeerKey[] =>
    peer === undefined
      ? []
      : [
          { kind: "ip", ip: peer.address.address, prefix: peer.address.prefix },
          { kind: "mac", mac: peer.mac },
        ],
  );
}

function isSame(a: OverlayPeer, b: OverlayPeer): boolean {
  return (
    formatCidr(a.address) === formatCidr(b.address) && a.mac === b.mac && a.vtep === b.vtep && a.hostMac === b.hostMac
  );
}
