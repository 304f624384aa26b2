// The host's tables that follow from the interfaces of the data path. Pure.
import { familyOf } from "../../../lib/base/ip.ts";
import { baseChain, type LinkInfo, type NftTable, nftLines, nftTables, underlayDevice } from "../../kernel/mod.ts";
import { gatewayBridgeName } from "../drivers/bridge/gateway-bridge.ts";
import { assumedUnderlayMtu, maxOverheadBytes } from "../drivers/overlay/options.ts";
import { isRouted } from "../firewall/data-path-guard.ts";
import { quoted } from "../firewall/host-table.ts";
import { nftKeywords } from "../firewall/nft-keywords.ts";
import { ipv6Uplink } from "../ingress/ipv6-uplink.ts";
import type { DataPath } from "../model/data-path-address.ts";

/** Counts the packets that `arrivalGuard` has dropped, for the doctor. */
export const strayCounter = "stray";

/** Accepts VXLAN only on these interfaces and from Weft's tunnels, or in a routed network only at the address. */
export function arrivalGuard(
  { address, portHostOrder }: DataPath,
  own: readonly Pick<LinkInfo, "name" | "type">[],
): NftTable {
  const { ip } = nftKeywords(familyOf(address));
  const body = nftLines([
    `counter ${strayCounter} { }`,
    baseChain(nftTables.dataPathOnly, "arriving", [
      "meta l4proto != udp accept",
      isRouted(own) && `${ip} daddr ${address} accept`,
      ...[...own.map(({ name }) => name), underlayDevice, "lo"].map((name) => `iifname ${quoted(name)} accept`),
      `udp dport ${portHostOrder} counter name ${strayCounter} drop`,
    ]),
  ]);
  return { family: "inet", name: nftTables.dataPathOnly.name, body };
}

/**
 * Makes outside peers send TCP segments that still fit when the mesh or an egress gateway passes them on through an
 * overlay. They may never get an ICMP error. Undefined if the overlays' own MTU fits.
 */
export function segmentLimit(own: readonly Pick<LinkInfo, "name" | "mtuBytes">[]): NftTable | undefined {
  const linkBytes = Math.min(...own.flatMap(({ name, mtuBytes }) => (name === underlayDevice ? [] : mtuBytes)));
  if (linkBytes >= assumedUnderlayMtu) return undefined;
  const limit = (link: string, headerBytes: number) =>
    `tcp flags & syn == syn iifname ${quoted(link)} tcp option maxseg size set ${linkBytes - maxOverheadBytes - headerBytes}`;
  const body = baseChain(nftTables.segments, "forward", [
    limit(gatewayBridgeName, 40),
    limit(ipv6Uplink.host.link, 60),
  ]);
  return { family: "inet", name: nftTables.segments.name, body };
}
