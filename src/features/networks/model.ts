import type { NetworkReading } from "../../lib/wire/gen/node_networks_pb.ts";

/** One host's reading of a network. */
export interface HostReading {
  readonly node: string;
  readonly reading: Pick<NetworkReading, "layout" | "members" | "frontends" | "unreadContainers" | "joinProblem">;
}

/** Gives a host's name for its end of the tunnels, or else that address. */
export type HostNames = (address: string) => string;

const collator = new Intl.Collator("en", { numeric: true });

/** Sorts names, addresses and ports as people do: `host2` before `host10`. */
export function compareNaturally(one: string, other: string): number {
  return collator.compare(one, other);
}
