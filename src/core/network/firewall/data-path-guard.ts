/*
 * Keeps VXLAN off the default route of other interfaces. When a VPN loses its routes and keeps its address, the kernel
 * would send the frames to the public network, unencrypted. Pure.
 */
import { familyOf, formatCidr } from "../../../lib/base/ip.ts";
import { baseChain, type LinkInfo, type NftTable, nftTables, type RouteInfo } from "../../kernel/mod.ts";
import type { DataPath } from "../model/data-path-address.ts";
import { quoted } from "./host-table.ts";
import { nftKeywords } from "./nft-keywords.ts";

/** Counts the dropped packets, for the doctor. */
export const misroutedCounter = "misrouted";

export interface HostRoutes {
  readonly links: readonly Pick<LinkInfo, "name" | "type" | "addresses">[];
  readonly routes: readonly Pick<RouteInfo, "destination" | "link">[];
  /** Whether rules can tell that IPsec will encrypt a packet. A VPN of that kind has no interface. */
  readonly hasIpsec: boolean;
}

const vpnLinkTypes: ReadonlySet<string | undefined> = new Set([
  "wireguard",
  "tun",
  "ovpn",
  "ovpn-dco",
  "xfrm",
  "vti",
  "vti6",
]);

/** Undefined if no other interface has a default route. A route to a host or subnet is the administrator's choice. */
export function dataPathGuard(
  { address, portHostOrder, isBehindNat }: DataPath,
  host: HostRoutes,
): NftTable | undefined {
  // The default route is the way to the NAT.
  if (isBehindNat === true) return undefined;
  const own = host.links.filter(({ addresses }) => addresses.some((one) => one.address === address));
  if (isRouted(own)) return undefined;
  const { ip } = nftKeywords(familyOf(address));
  const { own: ownRoutes = [], others = [] } = Object.groupBy(
    host.routes.filter(({ destination }) => familyOf(destination.address) === familyOf(address)),
    ({ link }) => (own.some(({ name }) => name === link) ? "own" : "others"),
  );
  // A host with a second network card may reach nodes in other subnets by its first one.
  const isCardInUse = ownRoutes.length > 0 && !own.some(({ type }) => vpnLinkTypes.has(type));
  const ownSubnets = subnetsOf(ownRoutes);
  if (isCardInUse && ownSubnets.length === 0) return undefined;
  const rules = [...Map.groupBy(others, ({ link }) => link)].flatMap(([link, routes]) => {
    if (routes.every(({ destination }) => destination.prefix > 0)) return [];
    const routed = subnetsOf(routes);
    return [
      `udp dport ${portHostOrder} ${ip} saddr ${address} oifname ${quoted(link)}`,
      ...(isCardInUse ? [`${ip} daddr { ${ownSubnets.join(", ")} }`] : []),
      ...(routed.length > 0 ? [`${ip} daddr != { ${routed.join(", ")} }`] : []),
      ...(host.hasIpsec ? ["rt ipsec missing"] : []),
      `counter name ${misroutedCounter} drop`,
    ].join(" ");
  });
  if (rules.length === 0) return undefined;
  const body = `counter ${misroutedCounter} { }\n${baseChain(nftTables.dataPath, "leaving", rules)}`;
  return { family: ip, name: nftTables.dataPath.name, body };
}

/** In a routed network, the address belongs to no interface that carries packets. */
export function isRouted(own: readonly Pick<LinkInfo, "name" | "type">[]): boolean {
  return own.some(({ name, type }) => name === "lo" || type === "dummy");
}

function subnetsOf(routes: HostRoutes["routes"]): readonly string[] {
  return [...new Set(routes.flatMap(({ destination }) => (destination.prefix > 0 ? formatCidr(destination) : [])))];
}
