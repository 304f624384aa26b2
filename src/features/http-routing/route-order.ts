import { isProtected } from "./middlewares.ts";
import { anyHost, type Entry, type Match, namesCovering, type RoutedService, routesOf } from "./model.ts";

export interface Member {
  readonly service: RoutedService;
  readonly entry: Entry;
}

/** The entries that share a route's requests. Of all routes that match a request, that of the highest rank wins. */
export interface Winner {
  readonly rank: number;
  readonly sharing: readonly [Member, ...Member[]];
}

export interface OrderedRoutes {
  /** By `host/path/`, with ranks applied: the longest route of the narrowest host name that fits is the winner. */
  readonly routes: ReadonlyMap<string, Winner>;
  /** The entries with conditions, by rising rank. */
  readonly conditional: readonly Winner[];
}

export const maxPriority = 1_000_000_000;
/** The number of ranks within one priority. All ranks are safe integers. */
const details = 2 ** 20;

/**
 * Decides between entries that match the same requests. Pure.
 * @param members the oldest service first.
 */
export function orderRoutes(members: readonly Member[], scheme: { readonly isTls: boolean }): OrderedRoutes {
  const byHost = new Map<string, Map<string, Winner>>();
  const conditional = new Map<string, Winner>();
  for (const member of members) {
    const { entry } = member;
    const { hosts, path, isPartial, conditions } = entry;
    if (conditions !== undefined) {
      const rank = hosts.reduce((most, host) => Math.max(most, rankOf(entry, host, scheme)), -Infinity);
      compete(conditional, JSON.stringify([hosts, path, isPartial, conditions]), member, rank);
      continue;
    }
    for (const host of hosts) {
      const paths = byHost.getOrInsertComputed(host, () => new Map<string, Winner>());
      for (const route of routesOf("", entry)) compete(paths, route, member, rankOf(entry, host, scheme));
    }
  }
  const routes = new Map<string, Winner>();
  for (const host of byHost.keys()) {
    const tiers = namesCovering(host).flatMap((name) => byHost.get(name) ?? []);
    for (const [path, winner] of winnersOf(tiers)) routes.set(`${host}${path}`, winner);
  }
  return { routes, conditional: [...conditional.values()].reverse().sort((a, b) => a.rank - b.rank) };
}

/**
 * The priority of a route whose labels give none. For a host name it is the length of the rule that Traefik would have
 * for it, so that both kinds of labels can be mixed. Wildcards come after all names.
 */
export function priorityOf({ priority, path }: Pick<Match, "priority" | "path">, host: string): number {
  if (priority !== undefined) return priority;
  if (host.startsWith("*")) return host === anyHost ? 0 : 1;
  return `Host(\`${host}\`)${path === "/" ? "" : ` && PathPrefix(\`${path}\`)`}`.length;
}

/** Orders by priority, then by the length of a path without a priority. Of equal ones, a protected route wins. */
export function rankOf(entry: Entry, host: string, { isTls }: { readonly isTls: boolean }): number {
  const given = priorityOf(entry, host);
  // Such routes keep their order, and win only over priority 1, which is how a route for all other requests is written.
  const [priority, detail] =
    isTls && entry.byTls === "last" && given >= 1
      ? [1, Math.min(given, details - 1)]
      : [given, entry.priority === undefined ? entry.path.length : 0];
  const tieBreak = (isProtected(entry.middlewares) ? 2 : 0) + (entry.conditions === undefined ? 0 : 1);
  return (priority * details + detail) * 4 + tieBreak;
}

/** Services share a route only if they have the same middlewares. Otherwise one's tasks would be served without its own. */
function compete(winners: Map<string, Winner>, route: string, member: Member, rank: number): void {
  const before = winners.get(route);
  if (before === undefined || before.rank < rank) {
    winners.set(route, { rank, sharing: [member] });
    return;
  }
  const { sharing } = before;
  const isAlike = JSON.stringify(sharing[0].entry.middlewares) === JSON.stringify(member.entry.middlewares);
  // Two routers of one service may differ only in labels that have no effect here.
  if (before.rank > rank || !isAlike || sharing.some(({ service }) => service === member.service)) return;
  winners.set(route, { rank, sharing: [...sharing, member] });
}

/**
 * The winner for each path of one host name, including the paths of wildcards that win over its own routes.
 * @param tiers the routes of the name and of its wildcards by path, from the narrowest to the widest.
 */
function winnersOf(tiers: readonly ReadonlyMap<string, Winner>[]): ReadonlyMap<string, Winner> {
  const paths = [...new Set(tiers.flatMap((tier) => [...tier.keys()]))].sort((a, b) => a.length - b.length);
  const lengths = [...new Set(paths.map(({ length }) => length))].reverse();
  const winners = new Map<string, Winner>();
  for (const path of paths) {
    const prefixes = lengths.flatMap((length) => (length <= path.length ? path.slice(0, length) : []));
    const matching = (routes: ReadonlyMap<string, Winner>) => prefixes.flatMap((prefix) => routes.get(prefix) ?? []);
    const winner = tiers.flatMap(matching).reduce((best, one) => (one.rank > best.rank ? one : best));
    const [shorter = winner] = matching(winners);
    if (tiers[0]?.has(path) === true || shorter !== winner) winners.set(path, winner);
  }
  return winners;
}
