// Nodes report the addresses that their plain containers will ask for again (docs/decisions/addresses.md).
import { create } from "@bufbuild/protobuf";
import { familyOf, tryParseIp } from "../../../lib/base/ip.ts";
import { type ContainerAddresses, ContainerAddressesSchema } from "../../../lib/wire/gen/container_addresses_pb.ts";

/** They are stored in the node's record, which each change writes again. */
const maxAddressesPerList = 512;
const maxNetworkLength = 256;

type Entries = readonly { readonly network: string; readonly address: string }[];

/** The first of each list that the leader can use. Undefined if there are none. Nodes and the leader both apply it. */
export function boundContainerAddresses(
  given: { readonly idle: Entries; readonly fixed: Entries } | undefined,
): ContainerAddresses | undefined {
  const [idle, fixed] = [bound(given?.idle ?? []), bound(given?.fixed ?? [])];
  return idle.length + fixed.length === 0 ? undefined : create(ContainerAddressesSchema, { idle, fixed });
}

/** Managers assign only IPv4 addresses. */
function bound(entries: Entries): Entries[number][] {
  const usable = entries.flatMap(({ network, address: text }) => {
    const address = tryParseIp(text);
    const isNetwork = network !== "" && network.length <= maxNetworkLength;
    return isNetwork && address !== undefined && familyOf(address) === 4 ? { network, address } : [];
  });
  return usable.slice(0, maxAddressesPerList);
}
