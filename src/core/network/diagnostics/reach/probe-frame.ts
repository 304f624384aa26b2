// The first packet of a connection, in an Ethernet frame (RFC 791, 8200, 9293 and 768). Pure.
import { internetChecksum } from "../../../../lib/base/checksum.ts";
import { familyOf, type IpAddress, ipToBytes, type MacAddress, macToBytes } from "../../../../lib/base/ip.ts";

export interface FirstPacket {
  readonly protocol: "tcp" | "udp";
  readonly from: { readonly address: IpAddress; readonly port: number };
  readonly to: { readonly address: IpAddress; readonly port: number; readonly mac: MacAddress };
}

const protocolNumbers = { tcp: 6, udp: 17 } as const;
const hopLimit = 64;

export function frameOf(packet: FirstPacket): Uint8Array {
  const isIpv4 = familyOf(packet.to.address) === 4;
  const addresses = Buffer.concat([ipToBytes(packet.from.address), ipToBytes(packet.to.address)]);
  const segment = segmentOf(packet, addresses);
  const protocol = protocolNumbers[packet.protocol];
  const start = isIpv4
    ? Buffer.of(0x45, 0, 0, 20 + segment.length, 0, 0, 0x40, 0, hopLimit, protocol, 0, 0)
    : Buffer.of(0x60, 0, 0, 0, 0, segment.length, protocol, hopLimit);
  const header = Buffer.concat([start, addresses]);
  if (isIpv4) header.writeUInt16BE(internetChecksum(header), 10);

  const mac = macToBytes(packet.to.mac);
  return Buffer.concat([mac, mac, isIpv4 ? Buffer.of(0x08, 0x00) : Buffer.of(0x86, 0xdd), header, segment]);
}

function segmentOf({ protocol, from, to }: FirstPacket, addresses: Uint8Array): Buffer {
  const isTcp = protocol === "tcp";
  const segment = Buffer.alloc(isTcp ? 20 : 8);
  segment.writeUInt16BE(from.port, 0);
  segment.writeUInt16BE(to.port, 2);
  // TCP has the header's length, the flag SYN and the window here. UDP has its length.
  if (isTcp) segment.set([0x50, 0x02, 0xff, 0xff], 12);
  else segment.writeUInt16BE(segment.length, 4);

  const pseudoHeader = Buffer.of(...addresses, 0, protocolNumbers[protocol], 0, segment.length);
  segment.writeUInt16BE(internetChecksum(pseudoHeader, segment) || 0xffff, isTcp ? 16 : 6);
  return segment;
}
