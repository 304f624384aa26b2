import type { Flow, Peer } from "../../api/mod.ts";
import { valueFor } from "../../base/groups.ts";
import type { Index, Member } from "./state.ts";
import type { Spoken } from "./traffic.ts";

/** The connections from one place to another, with their traffic. `from` is the side that opens them. */
export interface Line {
  readonly key: string;
  readonly from: End;
  readonly to: End;
  readonly ports: readonly number[];
  /** The traffic of open connections in bytes a second, in both directions. */
  readonly rate: number;
  readonly open: number;
  /** The number of connections that ended within the last minute. */
  readonly ended: number;
  /** The number of connections that get no response. */
  readonly silent: number;
  /** The flow log's records for these two ends. */
  readonly logged: readonly Flow[];
}

export type End =
  | Pick<Member, "key" | "name" | "page">
  | { readonly key: string; readonly name: string; readonly page: undefined };

/** Stands for the clients of published ports, and for servers that are not containers of the swarm. */
export const outside = { key: "", name: "Outside", page: undefined } as const;

/** The numbers for a line as one of its two ends reports them. */
type Side = Omit<Line, "key" | "from" | "to" | "ports" | "logged">;

interface Reported {
  readonly ports: Set<number>;
  client: Side;
  server: Side;
  readonly logged: Flow[];
}

const unreported: Side = { rate: 0, open: 0, ended: 0, silent: 0 };
/** Further outside hosts are drawn as `outside`. */
const maxDomains = 20;

/**
 * Combines the reports of both ends into lines, sorted by name. If both ends are on Weft nodes, both report a
 * connection, but it is counted only once. Pure.
 */
export function linesOf(index: Index): readonly Line[] {
  const ends = new Map<string, End>(index.members.map((member) => [member.key, member]));
  const owners = ownersOf(index);
  const lines = new Map<string, Reported>();
  const lineFor = (key: string) =>
    valueFor(lines, key, (): Reported => ({ ports: new Set(), client: unreported, server: unreported, logged: [] }));
  for (const connection of index.traffic.spoken) {
    const peer = owners.get(placeOf(connection.network, connection.peer)) ?? outside.key;
    if (!ends.has(connection.owner)) continue;
    const key = connection.isServed ? `${peer} ${connection.owner}` : `${connection.owner} ${peer}`;
    const reported = lineFor(key);
    reported.ports.add(connection.port);
    const side = connection.isServed ? "server" : "client";
    reported[side] = added(reported[side], connection);
  }
  const byName = new Map(index.members.map(({ name, key }) => [name, key]));
  const keyOf = ({ kind, name }: Peer): string => {
    if (kind === "service" || kind === "container") return byName.get(name) ?? outside.key;
    const key = `domain:${encodeURIComponent(name)}`;
    if (kind === "domain" && ends.size < index.members.length + maxDomains)
      ends.set(key, { key, name, page: undefined });
    return kind === "domain" && ends.has(key) ? key : outside.key;
  };
  for (const flow of index.traffic.logged) {
    const line = lineFor(`${keyOf(flow.from)} ${keyOf(flow.to)}`);
    if (flow.port !== 0) line.ports.add(flow.port);
    line.logged.push(flow);
  }
  const named = [...lines].map(([key, { ports, client, server, logged }]): Line => {
    const [from = "", to = ""] = key.split(" ");
    return {
      key,
      from: ends.get(from) ?? outside,
      to: ends.get(to) ?? outside,
      ports: [...ports].sort((a, b) => a - b),
      rate: Math.max(client.rate, server.rate),
      open: Math.max(client.open, server.open),
      // These are added up, because only the end that closes a connection first remembers it.
      ended: client.ended + server.ended,
      silent: client.silent,
      logged,
    };
  });
  return named.sort((a, b) => compare(a.from, b.from) || compare(a.to, b.to));
}

/** The number of a line's connections that got this verdict. */
export function connectionsWith({ logged }: Line, verdict: Flow["verdict"]): number {
  const sides = Map.groupBy(
    logged.filter((flow) => flow.verdict === verdict),
    ({ side }) => side,
  );
  const sums = [...sides.values()].map((flows) => flows.reduce((sum, { connections }) => sum + connections, 0));
  // Only one side can refuse a connection, but both can let it pass.
  return verdict === "refused" ? sums.reduce((a, b) => a + b, 0) : Math.max(0, ...sums);
}

const { compare: compareNames } = new Intl.Collator("en", { numeric: true });

/** Sorts by name. `outside` comes first. */
export function compare(a: End, b: End): number {
  return Number(b === outside) - Number(a === outside) || compareNames(a.name, b.name);
}

function added(sum: Side, { received, sent, open, ended, silent }: Spoken): Side {
  return {
    rate: sum.rate + received + sent,
    open: sum.open + open,
    ended: sum.ended + ended,
    silent: sum.silent + silent,
  };
}

/** The owners of addresses, each with its network, because networks of different hosts may have the same addresses. */
function ownersOf({ world, members }: Index): ReadonlyMap<string, string> {
  const owners = new Map<string, string>();
  for (const { key, networks } of members) {
    for (const [network, address] of networks) if (address !== "") owners.set(placeOf(network, address), key);
  }
  for (const { service, container, networks } of world.tasks.values()) {
    for (const { network, address } of networks) {
      if (address !== "") owners.set(placeOf(network, address), service === "" ? container : service);
    }
  }
  return owners;
}

function placeOf(network: string, address: string): string {
  return `${network} ${address}`;
}
