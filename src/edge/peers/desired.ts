import {
  type Cidr,
  contains,
  formatCidr,
  type IpAddress,
  ipFromBigInt,
  ipToBigInt,
  nthAddress,
  sizeOf,
} from "../../base/ip.ts";
import type { KernelObject, Netns } from "../../kernel/mod.ts";
import { bareSandbox, gatewayBridgeName, type SandboxRequest } from "../../network/mod.ts";
import { type GatewayLayout, type Peer, peerId, type Resource } from "../../swarm/mod.ts";

/** The mark of packets and connections that the peer has sent to an alias. It only exists in the peer's sandbox. */
const aliasMark = 1;

/**
 * A peer is a container without a process: it has an address and a name on each of its networks, which is how policy
 * and the flow log know it. Its WireGuard port is published like a container's. Pure.
 */
export function sandboxRequestOf({ name, value: peer }: Resource<Peer>): SandboxRequest {
  const { networks, port } = peer;
  // Without this, a sandbox on internal networks would have nowhere to publish its port.
  const bridge = networks.every(({ isInternal }) => isInternal) ? [gatewayBridgeName] : [];
  return {
    ...bareSandbox({ id: peerId(peer), name: `peer.${name}`, networks: [...networks.map(({ id }) => id), ...bridge] }),
    publish: [
      { protocol: "udp", containerPort: port, hostAddress: undefined, hostPortFirst: port, hostPortLast: port },
    ],
  };
}

export interface TunnelEnd extends GatewayLayout {
  readonly ns: Netns;
  readonly link: string;
  readonly peerAddress: IpAddress;
}

/** The objects that lead from the WireGuard link to the peer's networks, and nowhere else. Pure. */
export function tunnelObjects(end: TunnelEnd): readonly KernelObject[] {
  const { ns, link, resolver, peerAddress } = end;
  return [
    { kind: "sysctl", ns, key: "net.ipv4.ip_forward", value: "1" },
    { kind: "address", ns, link, address: { address: resolver, prefix: 32 } },
    { kind: "route", ns, route: { destination: { address: peerAddress, prefix: 32 }, link } },
    { kind: "nft-table", ns, table: { family: "ip", name: "weft-peer", body: tableBody(end) } },
  ];
}

/**
 * Aliases are rewritten outside connection tracking, because a connection gets only one destination NAT, and virtual
 * IPs need that one.
 */
function tableBody({ link, resolver, mappings }: TunnelEnd): string {
  const move = (field: string, from: Cidr, to: Cidr) =>
    `ip ${field} ${formatCidr(from)} ip ${field} set ip ${field} & ${ipFromBigInt(sizeOf(from) - 1n, 4)} | ${to.address}`;
  const rules = (rule: (mapping: (typeof mappings)[number]) => string) => mappings.map(rule).join("\n    ");
  const [fromPeer, toPeer] = [`iifname "${link}"`, `oifname "${link}"`];
  return `  chain to_subnet {
    type filter hook prerouting priority raw; policy accept;
    ${rules(({ subnet, alias }) => `${fromPeer} ${move("daddr", alias, subnet)} meta mark set ${aliasMark}`)}
  }
  chain input {
    type filter hook input priority filter; policy accept;
    ${fromPeer} ip daddr ${resolver} accept
    ${fromPeer} drop
    ip daddr ${resolver} drop
  }
  chain forward {
    type filter hook forward priority filter; policy drop;
    ct state established,related accept
    ${rules(({ subnet }) => `${fromPeer} ip daddr ${formatCidr(subnet)} ct mark set meta mark accept`)}
  }
  chain source {
    type nat hook postrouting priority srcnat; policy accept;
    ${fromPeer} masquerade
  }
  chain to_alias {
    type filter hook postrouting priority srcnat + 10; policy accept;
    ${rules(({ subnet, alias }) => `${toPeer} ct mark ${aliasMark} ${move("saddr", subnet, alias)}`)}
  }`;
}

/** The alias of an address on the peer's networks; undefined for others. Pure. */
export function aliasOf({ mappings }: GatewayLayout, address: IpAddress): IpAddress | undefined {
  const mapping = mappings.find(({ subnet }) => contains(subnet, address));
  return mapping && nthAddress(mapping.alias, ipToBigInt(address) - ipToBigInt(mapping.subnet.address));
}
