// Multicast and broadcast on an overlay: each frame is copied to every host that has an endpoint on the network.

import { type IpAddress, parseCidr } from "../../../../lib/base/ip.ts";
import { truth } from "../../../../lib/base/labels/grammars.ts";
import { baseChain, type KernelObject, type Netns, type NftTable, nftLines, nftTables } from "../../../kernel/mod.ts";
import type { NetworkSpec } from "../../model/model.ts";
import { overlayOptionKeys } from "./options.ts";

export function hasMulticast(spec: Pick<NetworkSpec, "driver" | "options">): boolean {
  return multicastChoiceOf(spec) === true;
}

/** The value of an overlay's option; undefined if the user has not set it. */
export function multicastChoiceOf({ driver, options }: Pick<NetworkSpec, "driver" | "options">): boolean | undefined {
  return driver === "overlay" ? truth.parse(options[overlayOptionKeys.multicast] ?? "") : undefined;
}

/** Without these routes, IPv4 groups and broadcasts would leave by the container's default route. */
export function multicastRoutes(ns: Netns, link: string): readonly KernelObject[] {
  return ["224.0.0.0/4", "255.255.255.255/32"].map((destination) => ({
    kind: "route",
    ns,
    route: { destination: parseCidr(destination), link },
  }));
}

/** Set aside for local experiments by IEEE 802. */
const tunnelledArp = "0x88b5";

/**
 * Carries ARP for addresses that containers add themselves, as keepalived does. The vxlan device answers requests for
 * endpoints, which dockerd's containers depend on, but drops all other ARP. So that passes it under another ethertype,
 * which is restored before the source guard sees the frame.
 */
export const arpTable: NftTable = {
  family: "bridge",
  name: nftTables.arp.name,
  body: nftLines([
    "set learntAnswered { type ipv4_addr; }",
    baseChain(nftTables.arp, "prerouting", [`ether type ${tunnelledArp} iifname "vxlan*" ether type set arp`]),
    baseChain(nftTables.arp, "postrouting", [
      "ether type != arp accept",
      "arp operation request arp daddr ip @learntAnswered accept",
      `oifname "vxlan*" ether type set ${tunnelledArp}`,
    ]),
  ]),
};

/** Keeps ARP requests for an address on this host, which answers them itself. */
export function answeredLocally(ns: Netns, address: IpAddress): KernelObject {
  return {
    kind: "nft-element",
    ns,
    element: { family: "bridge", table: arpTable.name, set: "learntAnswered", key: address },
  };
}
