/*
 * Lets the tunnels share gossip's UDP port, which the firewalls of every swarm allow. The device has a port of its own,
 * and rules exchange the two, so that connection tracking and the host's firewall see only gossip's. Pure.
 *
 *   device ── routing ── own → gossip's ── firewall ── wire ── firewall ── gossip's → own ── device
 */
import { gossipPort } from "../gossip/mod.ts";
import { baseChain, type NftTable, nftLines, nftTables, underlayDevice } from "../kernel/mod.ts";
import type { Directory } from "./directory.ts";
import { probeMagic } from "./probe-codec.ts";

/**
 * WireGuard's messages begin with their type and three zeros. Gossip's begin with 0 or 1 and a random nonce, so one in
 * 16 million is mistaken, and lost.
 */
const firstWords = [0x01000000, 0x02000000, 0x03000000, 0x04000000, probeMagic];

export function sharesGossipPort({ outerPort }: Pick<Directory, "outerPort">): boolean {
  return outerPort === gossipPort;
}

export function sharedPortTable({ port }: Pick<Directory, "port">): NftTable {
  const words = firstWords.map((one) => `0x${one.toString(16)}`);
  const isForDevice = `udp dport ${gossipPort} @th,64,32 { ${words.join(", ")} }`;
  const body = nftLines([
    // A node that has called the device's own port is answered from there.
    baseChain(nftTables.sharedPort, "leaving", [
      `udp sport ${port} udp dport != ${port} oifname != { "${underlayDevice}", "lo" } udp sport set ${gossipPort}`,
    ]),
    // With gossip's ports, the way back would lead into the tunnel, and a strict rp_filter would drop the packet.
    baseChain(nftTables.sharedPort, "routing", [
      `udp sport ${gossipPort} ${isForDevice} fib daddr type local udp dport set ${port}`,
    ]),
    baseChain(nftTables.sharedPort, "routed", [
      `udp sport ${gossipPort} udp dport ${port} udp dport set ${gossipPort}`,
    ]),
    baseChain(nftTables.sharedPort, "admitted", [`${isForDevice} udp dport set ${port}`]),
  ]);
  return { family: "inet", name: nftTables.sharedPort.name, body };
}
