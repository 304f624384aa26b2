/*
 * How one network's bridge is connected to the host's link. Pure.
 *
 *   container ── bridge ─┬─ vxlan0
 *                        └─ direct0 ── veth on the host ── two redirects ── uplink
 *
 * From direct0 on, a frame has the containers' IP addresses and the hosts' hardware addresses.
 */
import { type Cidr, ipToBigInt, type MacAddress, macToBytes, parseMac } from "../../../../../lib/base/ip.ts";
import type { FrameMatch, KernelObject, Netns } from "../../../../kernel/mod.ts";
import type { Network } from "../../../model/model.ts";
import { vethName } from "../../bridge/desired.ts";
import { overlayNamespace } from "../desired.ts";
import { parseOverlayOptions } from "../options.ts";
import { firstSegmentSubnets, type Segment, type Subnet, segmentsOf, subnetsOf } from "../subnets.ts";

export interface Layout extends Segment {
  readonly ns: Netns;
  /** The subnets whose members have the direct path. */
  readonly subnets: readonly Cidr[];
  /** The subnet from which probes have their addresses. */
  readonly probed: Cidr;
  readonly mtuBytes: number;
  readonly veth: string;
}

/** Only the first segment has a direct path. */
export function layoutOf(network: Network, netnsDirectory: string): Layout {
  const subnets = firstSegmentSubnets(network);
  const { pool } = subnetsOf(network)[0] as Subnet; // the network has an endpoint
  return {
    ...(segmentsOf(network)[0] as Segment),
    ns: overlayNamespace(network, netnsDirectory),
    subnets,
    probed: subnets[0] ?? pool.subnet,
    mtuBytes: parseOverlayOptions(network.spec.options).mtuBytes,
    veth: vethName(network.id),
  };
}

export const port = "direct0";
/** The bridge sends frames with this destination to `port`. */
export const vethMac = parseMac("02:77:65:66:74:01");

export function linkObjects({ ns, bridge, mtuBytes, veth }: Layout): readonly KernelObject[] {
  const peer = { ns: "host", name: veth, mac: vethMac } as const;
  const link = { type: "veth", name: port, mtuBytes, master: bridge, isBound: true, hairpin: true, peer } as const;
  return [
    { kind: "link", ns, link },
    { kind: "sysctl", ns: "host", key: `net.ipv6.conf.${veth}.disable_ipv6`, value: "1" },
  ];
}

/** The IP protocol is the last of its four bytes. */
const offsets = { destinationMac: 0, sourceMac: 6, protocol: 20, source: 26, destination: 30 } as const;

/** TCP within the subnets, sent to this host. The host's own traffic fails the first match. */
export function incomingFrames(subnets: readonly Cidr[], ownMac: MacAddress): readonly FrameMatch[] {
  const anyOf = subnets.map(({ address, prefix }) => ({
    mask: 2 ** 32 - 2 ** (32 - prefix),
    value: Number(ipToBigInt(address)),
  }));
  return [
    { offset: offsets.destination, anyOf },
    { offset: offsets.source, anyOf },
    { offset: offsets.protocol, anyOf: [{ mask: 0xff, value: 6 }] },
    ...macAt(offsets.destinationMac, ownMac),
  ];
}

export function outgoingFrames(ownMac: MacAddress): readonly FrameMatch[] {
  return macAt(offsets.sourceMac, ownMac);
}

function macAt(offset: number, mac: MacAddress): readonly FrameMatch[] {
  const bytes = Buffer.from(macToBytes(mac));
  return [0, 2].map((at) => ({ offset: offset + at, anyOf: [{ mask: 0xffffffff, value: bytes.readUInt32BE(at) }] }));
}
