import {
  baseChain,
  type Kernel,
  type KernelObject,
  type NftTable,
  nftLines,
  nftTables,
} from "../../../core/kernel/mod.ts";
import { familyOf, type IpAddress, ipToBytes, tryParseIp } from "../../../lib/base/ip.ts";
import { type FramesMessage, framesMessageOf } from "./responses.ts";

/** The nftables set of the addresses other than `peer` from which packets of the two containers came. */
const sourcesSet = "other_sources";

/**
 * Counts packets of tunnels between this host and another one: outgoing ones after all other rules, and incoming ones
 * before them. The table of rules only exists during an examination.
 *
 * @param inner the addresses of the two containers, the sender first. Their packets are also counted if they come from
 * another address than `peer`.
 */
export async function countFrames(
  kernel: Pick<Kernel, "reconcile" | "nftCounters">,
  {
    ticket,
    peer,
    portHostOrder,
    isSealed: isEncrypted,
    inner,
  }: {
    readonly ticket: string;
    readonly peer: IpAddress;
    readonly portHostOrder: number;
    /** Whether the containers' network is encrypted. */
    readonly isSealed: boolean;
    readonly inner: readonly [IpAddress, IpAddress] | undefined;
  },
  signal: AbortSignal,
): Promise<{ read(): Promise<FramesMessage>; stop(): Promise<void> }> {
  const family = familyOf(peer) === 4 ? "ip" : "ip6";
  const table: NftTable = {
    family,
    name: `${nftTables.doctor.name}${ticket}`,
    body: body({ family, peer, port: portHostOrder, isSealed: isEncrypted, inner }),
  };
  const unit = `doctor/${ticket}`;
  const objects: readonly KernelObject[] = [{ kind: "nft-table", ns: "host", table }];
  await kernel.reconcile(unit, objects, signal);
  return {
    read: async () => {
      const counters = await kernel.nftCounters("host", table);
      const packets = (name: string) => Number(counters.get(name)?.packets ?? 0n);
      const sources = [...counters.keys()].flatMap((name) => tryParseIp(name.replace(`${sourcesSet} `, "")) ?? []);
      return framesMessageOf({ out: packets("leaving"), in: packets("coming"), unexpectedSources: sources });
    },
    stop: () => kernel.reconcile(unit, [], new AbortController().signal),
  };
}

interface Counted {
  readonly family: "ip" | "ip6";
  readonly peer: IpAddress;
  readonly port: number;
  readonly isSealed: boolean;
  readonly inner: readonly [IpAddress, IpAddress] | undefined;
}

function body({ family, peer, port, isSealed: isEncrypted, inner }: Counted): string {
  const what = isEncrypted ? "meta l4proto esp" : `udp dport ${port}`;
  const count = (direction: "saddr" | "daddr", counter: string) =>
    `${family} ${direction} ${peer} ${what} counter name ${counter}`;
  const unexpected =
    inner !== undefined &&
    `udp dport ${port} ${carries(inner)} ${family} saddr != ${peer} add @${sourcesSet} { ${family} saddr counter }`;
  return nftLines([
    `set ${sourcesSet} { type ${family === "ip" ? "ipv4_addr" : "ipv6_addr"}; size 64; flags dynamic; }`,
    "counter leaving { }",
    "counter coming { }",
    baseChain(nftTables.doctor, "departing", [count("daddr", "leaving")]),
    baseChain(nftTables.doctor, "arriving", [count("saddr", "coming"), unexpected]),
  ]);
}

/**
 * Matches the packet of a tunnel by the addresses inside. They are at a fixed distance from its UDP header: UDP 8,
 * VXLAN 8, Ethernet 14 bytes, then the source at byte 12 of the IPv4 header, and the destination (RFC 7348 s5, RFC 791
 * s3.1).
 */
function carries(inner: readonly [IpAddress, IpAddress]): string {
  const bytes = Buffer.concat(inner.map(ipToBytes));
  return `@th,${(8 + 8 + 14 + 12) * 8},${bytes.length * 8} 0x${bytes.toString("hex")}`;
}
