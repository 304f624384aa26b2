import type { IpAddress } from "../../../lib/base/ip.ts";

interface Known {
  readonly ownMacs: readonly string[];
  /** The other hosts on this host's subnet. */
  readonly neighbours: readonly IpAddress[];
  /** The text of /proc/net/arp. Its columns are address, hardware type, flags and hardware address. */
  readonly arpTable: string;
}

/**
 * Finds the other machines among the answers to an ARP request for this host's address. Pure.
 * Some networks answer every request themselves. The entries of the other hosts show that, so nothing counts without one.
 */
export function foreignMacs(answers: readonly string[], { ownMacs, neighbours, arpTable }: Known): readonly string[] {
  const macsOfHosts = arpTable.split("\n").flatMap((line) => {
    const [address, , flags, mac = ""] = line.split(/\s+/);
    const isResolved = flags !== "0x0";
    return isResolved && neighbours.some((host) => host === address) ? [mac] : [];
  });
  if (macsOfHosts.length === 0) return [];

  return answers.filter((mac) => !ownMacs.includes(mac) && !macsOfHosts.includes(mac));
}
