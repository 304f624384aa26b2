import { familyOf } from "../../../../../lib/base/ip.ts";
import {
  baseChain,
  chain,
  type HeaderWrites,
  type KernelObject,
  type NftTable,
  nftLines,
  nftTables,
} from "../../../../kernel/mod.ts";
import type { OverlayHost } from "../desired.ts";
import { securityMark } from "./desired.ts";

/** The name of the table for all encrypted networks. The table exists while one of them has an endpoint here. */
export const guardTable = nftTables.encrypted.name;
/** Dynamic sets that count stopped frames, by VNI. */
export const stoppedSets = { out: "stoppedOut", in: "stoppedIn" } as const;
/** The set of guarded VNIs. */
export const vniSet = "encrypted";

/**
 * Matches the VNI: 24 bits from the fifth byte of the VXLAN header (RFC 7348 s5), which follows the 8 bytes of UDP's.
 */
const vniOfFrame = "@th,96,24";

/**
 * Matches what a process of the host has sent. The frame of a VXLAN device has no socket or that of a container, and
 * the kernel names no owner for a socket of another namespace (nft_meta.c).
 */
const isFromLocalSocket = "meta skuid >= 0";

/**
 * Objects that keep an encrypted network's frames from crossing the wire in clear: the common table, and the network's
 * VNIs as elements of it. So a weftd that has just started and knows one network does not touch the guards of others.
 */
export function guardObjects(
  vnis: readonly number[],
  dataPath: OverlayHost["dataPath"],
  kernel: HeaderWrites,
): readonly KernelObject[] {
  const family = guardFamily(dataPath);
  const elements = vnis.map((vni): KernelObject => {
    return { kind: "nft-element", ns: "host", element: { family, table: guardTable, set: vniSet, key: `${vni}` } };
  });
  return [{ kind: "nft-table", ns: "host", table: table(family, dataPath.portHostOrder, kernel) }, ...elements];
}

/**
 * Matches an ICMP error that quotes a frame: a firewall that rejects the data port after decryption sends it back.
 * The packet starts 8 bytes into the ICMP message; VXLAN's packets have no IP options.
 */
const quotes = {
  ip: {
    errors: "icmp type { destination-unreachable, source-quench, redirect, time-exceeded, parameter-problem }",
    udp: "@th,136,8 17",
    port: "@th,240,16",
    vni: "@th,320,24",
  },
  ip6: { errors: "icmpv6 type < 128", udp: "@th,112,8 17", port: "@th,400,16", vni: "@th,480,24" },
} as const;

export function guardFamily({ address }: OverlayHost["dataPath"]): "ip" | "ip6" {
  return familyOf(address) === 4 ? "ip" : "ip6";
}

/**
 * - `leading` sets the mark. A chain of type route looks up the route again, and with the mark the policy is found.
 * - `leaving` comes after everything that can change the route, such as source NAT. It does not rely on the mark or
 * the port, which other rules may have changed: a frame without encryption does not leave. ESP itself passes again
 * with the mark and is not UDP. ICMP errors that quote a frame are stopped too.
 * - `decrypted` removes UDP's checksum, which covers the addresses and which NAT could not correct inside ESP (RFC 3948
 * s3.1.2). ESP has already verified the content. IPv6 requires the checksum.
 * - `coming` comes after fragments are put together. The frame must have come through one of our associations, not
 * just any with this host, and must not be inside another one.
 *
 * `drop` is final, whatever other tables accept. Stopped frames are counted by VNI. ESP is split into packets of the MTU, and
 * each passes this table and its copy, so comparisons come before lookups.
 */
function table(family: "ip" | "ip6", port: number, { writesHeaders }: HeaderWrites): NftTable {
  const isGuarded = `${vniOfFrame} @${vniSet}`;
  const frames = `udp dport ${port} ${isGuarded}`;
  const counting = (set: string) => `set ${set} { typeof ${vniOfFrame}; size 65535; flags dynamic; }`;
  const { errors, udp, port: quotedPort, vni } = quotes[family];
  const count = (set: string) => `add @${set} { ${vniOfFrame} counter }`;
  const body = nftLines([
    `set ${vniSet} { typeof ${vniOfFrame}; }`,
    counting(stoppedSets.out),
    counting(stoppedSets.in),
    baseChain(nftTables.encrypted, "leading", [
      "meta l4proto != udp accept",
      `udp dport ${port} ${isFromLocalSocket} ${isGuarded} drop`,
      // Rules see only the first segment of a packet (UDP_SEGMENT), and on loopback it is split after them.
      `udp dport ${port} oifname "lo" ${isFromLocalSocket} drop`,
      `${frames} meta mark set ${securityMark}`,
    ]),
    baseChain(nftTables.encrypted, "leaving", [
      "meta l4proto esp accept",
      "rt ipsec exists accept",
      `${frames} rt ipsec missing ${count(stoppedSets.out)} drop`,
      `${frames} rt ipsec missing drop`,
      `meta mark ${securityMark} meta l4proto udp rt ipsec missing ${count(stoppedSets.out)} drop`,
      `meta mark ${securityMark} meta l4proto udp rt ipsec missing drop`,
      `${errors} ${udp} ${quotedPort} ${port} ${vni} @${vniSet} rt ipsec missing drop`,
    ]),
    family === "ip" &&
      writesHeaders &&
      baseChain(nftTables.encrypted, "decrypted", [`udp checksum != 0 meta ipsec exists ${frames} udp checksum set 0`]),
    baseChain(nftTables.encrypted, "coming", [
      `udp dport ${port} ipsec in reqid ${securityMark} accept`,
      `${frames} jump unlessOurs`,
    ]),
    chain("unlessOurs", [`ipsec in spnum 1 reqid ${securityMark} return`, `${count(stoppedSets.in)} drop`, "drop"]),
  ]);
  return { family, name: guardTable, body, isGuard: true };
}
