// Decides whether this host can send a network's packets without VXLAN, and to which hosts.
import { type Cidr, formatCidr, type IpAddress, type MacAddress, overlaps } from "../../../../../lib/base/ip.ts";
import type { Kernel, LinkInfo } from "../../../../kernel/mod.ts";
import type { SwarmNetworks } from "../../../model/swarm.ts";

/** The interface with the node's data path address. */
export interface Uplink {
  readonly name: string;
  readonly index: number;
  readonly mac: MacAddress;
  readonly dataPath: NonNullable<SwarmNetworks["dataPath"]>;
}

export interface RemoteHost {
  readonly mac: MacAddress;
  readonly vtep: IpAddress;
}

export type UplinkChoice =
  { readonly kind: "found"; readonly uplink: Uplink } | { readonly kind: "none"; readonly reason: string };

export interface HostState {
  readonly dataPath: SwarmNetworks["dataPath"];
  readonly hasTunnels: boolean;
  readonly links: readonly Pick<LinkInfo, "name" | "index" | "mac" | "mtuBytes" | "addresses" | "bondMode">[];
  /** The subnets of this host's other networks with the option. Only its addresses tell a packet's network. */
  readonly otherSubnets: readonly Cidr[];
}

/** balance-tlb and balance-alb (linux/if_bonding.h). A probe would show only one of their hardware addresses. */
const modesWithSeveralMacs: ReadonlySet<number | undefined> = new Set([5, 6]);

export function chooseUplink(
  { subnets, mtuBytes }: { readonly subnets: readonly Cidr[]; readonly mtuBytes: number },
  { dataPath, hasTunnels, links, otherSubnets }: HostState,
): UplinkChoice {
  const none = (reason: string) => ({ kind: "none", reason }) as const;
  if (hasTunnels) return none("the swarm uses WireGuard tunnels");
  if (dataPath?.isBehindNat === true) return none("the host is behind NAT, which only passes its own packets");
  const link = links.find(({ addresses }) => addresses.some((one) => one.address === dataPath?.address));
  if (dataPath === undefined || link?.mac === undefined || link.name === "lo")
    return none("no Ethernet interface has the data path address");
  const { name, index, mac } = link;
  if (link.mtuBytes < mtuBytes)
    return none(`${name} has the MTU ${link.mtuBytes}, and the containers have ${mtuBytes}`);
  if (links.some(({ bondMode }) => modesWithSeveralMacs.has(bondMode)))
    return none("the host has a bond in the mode balance-tlb or balance-alb");
  const used = [...links.flatMap(({ addresses }) => addresses), ...otherSubnets];
  const taken = used.find((one) => subnets.some((subnet) => overlaps(one, subnet)));
  if (taken !== undefined) return none(`the subnet overlaps ${formatCidr(taken)}, which the host uses too`);
  return { kind: "found", uplink: { name, index, mac, dataPath } };
}

/** Whether VXLAN would reach the host by the uplink, without a gateway. A route into a VPN must not be bypassed. */
export function isOnLink(
  kernel: Pick<Kernel, "neighbourLink">,
  { host, uplink }: { readonly host: IpAddress; readonly uplink: Uplink },
): boolean {
  const { address: source, portHostOrder } = uplink.dataPath;
  return kernel.neighbourLink("host", { source, destination: host, portHostOrder }) === uplink.index;
}

/** Each host once. Those that share a hardware address are left out, because one's replies would count for all. */
export function distinctHosts(hosts: readonly RemoteHost[], uplink: Uplink): readonly RemoteHost[] {
  return [...Map.groupBy(hosts, ({ mac }) => mac)].flatMap(([mac, same]) =>
    mac !== uplink.mac && same.every(({ vtep }) => vtep === same[0]?.vtep) ? same.slice(0, 1) : [],
  );
}
