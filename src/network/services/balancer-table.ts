import { familyOf, type IpAddress, type IpFamily, parseIp } from "../../base/ip.ts";
import {
  baseChain,
  chain,
  lateTablePrefix,
  type NftElement,
  type NftTable,
  nftLines,
  nftTables,
} from "../../kernel/mod.ts";
import type { ServiceState } from "./service-table.ts";
import { nearestOf } from "./service-table.ts";
import { affinitySlots, assignByHash, assignSlots, slotCounts } from "./slots.ts";

export const balancerTableName = lateTablePrefix;
/**
 * The seed of the hash. It may be any number, but must be the same on every host, so that a client always gets the same
 * slot.
 */
const affinitySeed = "0x77656674";

/**
 * The table in a sandbox's own namespace. Changes of services and tasks are set elements: `services` has the number of
 * slots of each virtual IP, `slots` the backend of each slot. Only the first packet of a connection is looked up.
 * Forwarded packets pass `prerouting`, so a container that routes for others balances for them too. This works for all
 * protocols, ping included. Only the destination is translated. Loopback traffic, such as DNS queries, is not tracked.
 */
function tableOf(ip: "ip" | "ip6", { type, loopback }: { readonly type: string; readonly loopback: string }): NftTable {
  return {
    family: ip,
    name: balancerTableName,
    isWhole: true,
    body: nftLines([
      `map services { type ${type} : verdict; }`,
      `map slots { typeof ${ip} daddr . numgen random mod 2 : ${ip} daddr; }`,
      ...slotCounts.map((count) =>
        chain(`spread${count}`, [`dnat ${ip} to ${ip} daddr . numgen random mod ${count} map @slots`]),
      ),
      chain("stay", [
        `dnat ${ip} to ${ip} daddr . jhash ${ip} saddr mod ${affinitySlots} seed ${affinitySeed} map @slots`,
      ]),
      baseChain(nftTables.services, "untracked", [`${ip} daddr ${loopback} notrack`]),
      baseChain(nftTables.services, "prerouting", [`${ip} daddr vmap @services`]),
      baseChain(nftTables.services, "output", [`${ip} daddr vmap @services`]),
    ]),
  };
}

export const balancerTables: Readonly<Record<IpFamily, NftTable>> = {
  4: tableOf("ip", { type: "ipv4_addr", loopback: "127.0.0.0/8" }),
  6: tableOf("ip6", { type: "ipv6_addr", loopback: "::1" }),
};

/** The service as its clients see it over IPv6: with that virtual IP, and with the tasks that have such an address. */
export function overIpv6(state: ServiceState): ServiceState {
  const backends = state.backends.flatMap((one) => (one.ipv6 === undefined ? [] : [{ ...one, address: one.ipv6 }]));
  return { ...state, virtualIp: state.virtualIpv6, backends };
}

/** The elements for one service, and the slots that the next change starts from. */
export interface BalancedService {
  readonly slots: readonly IpAddress[];
  readonly elements: readonly NftElement[];
}

/** The elements for a service in the table of a family; none if it has no such virtual IP or no tasks. Pure. */
export function balance(state: ServiceState, before: readonly IpAddress[], family: IpFamily = 4): BalancedService {
  const { virtualIp, backends, sourceAffinity } = state;
  const usable = backends.filter(({ address }) => familyOf(address) === family);
  if (virtualIp === undefined || familyOf(virtualIp) !== family || usable.length === 0)
    return { slots: [], elements: [] };
  const taking = [...new Set(nearestOf(usable.filter(({ isDraining }) => !isDraining)).map(({ address }) => address))];
  const slots = sourceAffinity ? assignByHash(taking) : assignSlots(before, taking);
  const element = (set: string, key: string, value: string): NftElement => {
    return { family: balancerTables[family].family, table: balancerTableName, set, key, value };
  };
  // While all tasks are stopping, packets are dropped, so that clients try again. A refusal would be final.
  const verdict = slots.length === 0 ? "drop" : `goto ${sourceAffinity ? "stay" : `spread${slots.length}`}`;
  const former = (state.formerVirtualIps ?? []).filter((address) => familyOf(address) === family);
  return {
    slots,
    elements: [virtualIp, ...former].flatMap((called) => [
      ...slots.map((address, slot) => element("slots", `${called} . ${slot}`, address)),
      element("services", called, verdict),
    ]),
  };
}

/** The virtual IPs that lead to a backend. */
export function servedVirtualIps(service: BalancedService | undefined): readonly IpAddress[] {
  if (service === undefined || service.slots.length === 0) return [];
  return service.elements.filter(({ set }) => set === "services").map(({ key }) => parseIp(key));
}
