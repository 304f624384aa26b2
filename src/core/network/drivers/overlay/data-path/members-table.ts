// The table that lets only members' VXLAN devices send to overlays (member-guard.ts). Pure.
import { familyOf, type IpAddress, type IpFamily, tryParseIp } from "../../../../../lib/base/ip.ts";
import {
  baseChain,
  chain,
  type KernelObject,
  memberLogGroup,
  type NftTable,
  nftLines,
  nftTables,
  underlayDevice,
  withBytes,
} from "../../../../kernel/mod.ts";
import { nftKeywords } from "../../../firewall/nft-keywords.ts";
import type { DataPath } from "../../../model/data-path-address.ts";
import { destinationSet, localSenderRules } from "./local-senders.ts";

export interface Members {
  /** The data path addresses of the hosts that share an overlay with this one. */
  readonly hosts: Iterable<IpAddress>;
  /** The further addresses from which they send. */
  readonly sources: Iterable<IpAddress>;
  /** Packets with any other VNI are another program's. */
  readonly vnis: Iterable<number>;
  /** The addresses of all known hosts, to which only VXLAN devices may send. */
  readonly destinations: Iterable<IpAddress>;
}

export const secretBytes = 8;
const vniOfFrame = "@th,96,24";
/** The data of an echo reply follows the headers of UDP, VXLAN, Ethernet, IPv4 and ICMP. */
const echoDataBit = (8 + 8 + 14 + 20 + 8) * 8;

export function membersTableName(family: IpFamily): Pick<NftTable, "family" | "name"> {
  return { family: nftKeywords(family).ip, name: nftTables.members.name };
}

/** A member's usual packet costs one lookup. @param secret begins the data of source-challenge.ts. */
export function memberObjects(
  dataPath: DataPath,
  { members, secret }: { readonly members: Members; readonly secret: Uint8Array },
): readonly KernelObject[] {
  const { address, portHostOrder, isBehindNat } = dataPath;
  const family = familyOf(address);
  const { ip, address: type } = nftKeywords(family);
  const isAnswer = `@th,${echoDataBit},${secretBytes * 8} 0x${Buffer.from(secret).toString("hex")}`;
  const log = (prefix: string) => `log prefix "${prefix}" group ${memberLogGroup}`;
  // The senders' own guards know no other address of this host.
  const isToAddress = isBehindNat === true ? "meta pkttype host" : `${ip} daddr ${address}`;
  const isToDataPath = `iif != "lo" ${isToAddress}`;
  const body = nftLines([
    `set hosts { type ${type}; }`,
    `set sources { type ${type}; }`,
    `set vnis { typeof ${vniOfFrame}; }`,
    "counter unknownSources { }",
    "counter misdirected { }",
    baseChain(nftTables.members, "arriving", [`udp dport ${portHostOrder} goto fromAnybody`]),
    chain("fromAnybody", [
      `${isToDataPath} ${ip} saddr @hosts accept`,
      `${isToDataPath} goto unlisted`,
      `${vniOfFrame} @vnis counter name misdirected drop`,
      // The copy of a process's multicast packet. It may have further segments, with other VNIs.
      "meta pkttype != host fib saddr type local drop",
    ]),
    chain("unlisted", [
      `${isAnswer} goto answer`,
      `${vniOfFrame} != @vnis accept`,
      `${ip} saddr @sources accept`,
      // WireGuard has checked the sender.
      `iifname "${underlayDevice}" accept`,
      `limit rate 2/second ${log("unknown source")}`,
      "counter name unknownSources drop",
    ]),
    chain("answer", [`limit rate 50/second burst 200 packets ${log(withBytes)}`, "drop"]),
    ...localSenderRules(dataPath),
  ]);

  const name = membersTableName(family);
  const elements = (set: string, keys: Iterable<string | number>) =>
    [...new Set(keys)].map((key): KernelObject => {
      return {
        kind: "nft-element",
        ns: "host",
        element: { family: name.family, table: name.name, set, key: `${key}` },
      };
    });
  const ofFamily = (addresses: Iterable<IpAddress>) => [...addresses].filter((one) => familyOf(one) === family);
  const destinations = [...new Set(ofFamily([address, ...members.destinations]))];
  return [
    { kind: "nft-table", ns: "host", table: { ...name, body, isWhole: true } },
    ...elements("hosts", ofFamily(members.hosts)),
    ...elements("sources", ofFamily(members.sources)),
    ...elements("vnis", members.vnis),
    ...elements(destinationSet, destinations),
  ];
}

/** Reads the keys of `Kernel.nftCounters`, such as `hosts 192.0.2.7`. */
export function parseMembersListing(keys: Iterable<string>) {
  const entries = [...keys].map((key) => {
    const [set, first = ""] = key.split(" ");
    return { set, first, address: tryParseIp(first) };
  });
  return {
    addresses: entries.flatMap(({ set, address }) => (set === "hosts" || set === "sources" ? (address ?? []) : [])),
    vnis: entries.flatMap(({ set, first }) => (set === "vnis" ? Number(first) : [])),
  };
}
