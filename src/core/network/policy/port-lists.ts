import type { NftElement } from "../../kernel/mod.ts";
import { joined } from "../firewall/host-table.ts";
import { type PortProtocol, type Ports, portProtocols } from "../labels/policy-rules.ts";
import { policyTableName } from "./filter-table.ts";

/** An element of the filter table. */
export function filterElement(set: string, key: string | number, value?: number): NftElement {
  const element = { family: "inet", table: policyTableName, set, key: `${key}` } as const;
  return value === undefined ? element : { ...element, value: `${value}` };
}

/** The elements that put ports into the list with this number. Undefined stands for all protocols and ports. Pure. */
export function portListElements(list: number, ports: readonly (Ports | undefined)[]): readonly NftElement[] {
  if (ports.includes(undefined)) return [filterElement("anyPort", list)];
  return [
    ...(ports.some((one) => one?.protocol === "icmp") ? [filterElement("icmpLists", list)] : []),
    ...portProtocols.flatMap((protocol) =>
      disjointRanges(ports, protocol).map(([first, last]) =>
        first === last
          ? filterElement("single", joined(list, protocol, first))
          : filterElement(`${protocol}Ranges`, joined(list, `${first}-${last}`)),
      ),
    ),
  ];
}

/** The kernel refuses intervals that overlap. */
function disjointRanges(ports: readonly (Ports | undefined)[], protocol: PortProtocol): readonly [number, number][] {
  const ranges: [number, number][] = [];
  const ofProtocol = ports.flatMap((one) => (one?.protocol === protocol ? [one] : []));
  for (const { first, last } of ofProtocol.sort((a, b) => a.first - b.first)) {
    const previous = ranges.at(-1);
    if (previous !== undefined && first <= previous[1]) previous[1] = Math.max(previous[1], last);
    else ranges.push([first, last]);
  }
  return ranges;
}
