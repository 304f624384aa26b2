import type { Finding, Flow } from "../../../server/api/mod.ts";
import { type End, Ends, outside } from "./ends.ts";
import type { Index } from "./state.ts";
import { addFigures, type Figures, noFigures } from "./traffic.ts";
import { valueFor } from "./value-for.ts";

/** The connections from one place to another, with their traffic. `from` is the side that opens them. */
export interface Line {
  readonly key: string;
  readonly from: End;
  readonly to: End;
  readonly ports: readonly number[];
  /** The traffic in bytes a second, in both directions. */
  readonly rate: number;
  readonly open: number;
  /** The number of connections that ended within the last minute. */
  readonly ended: number;
  /** The number of connections that get no response. */
  readonly silent: number;
  /** The number of connections whose request has had no response for over a second, and the longest of their times. */
  readonly waiting: number;
  readonly longestWaitMs: number;
  /** The numbers of connections that failed within the last minute. */
  readonly failed: Pick<Figures, "refused" | "reset" | "unanswered">;
  /** The flow log's records for these two ends. */
  readonly logged: readonly Flow[];
  /** The doctor's findings about calls between these two ends. */
  readonly failing: readonly Finding[];
}

interface Reported extends Pick<Line, "from" | "to"> {
  readonly ports: Set<number>;
  client: Figures;
  server: Figures;
  readonly logged: Flow[];
}

/**
 * Combines the reports of both ends into lines, sorted by name. If both ends are on Weft nodes, both report a
 * connection, but it is counted only once. Pure.
 */
export function linesOf(index: Index, ends = new Ends(index)): readonly Line[] {
  const lines = new Map<string, Reported>();
  const lineFor = (from: End, to: End) =>
    valueFor(
      lines,
      JSON.stringify([from.key, to.key]),
      (): Reported => ({ from, to, ports: new Set(), client: noFigures, server: noFigures, logged: [] }),
    );
  for (const connection of index.traffic.spoken) {
    const [owner, peer] = [ends.withId(connection.owner), ends.at(connection.network, connection.peer)];
    if (owner === undefined) continue;
    const reported = connection.isServed ? lineFor(peer, owner) : lineFor(owner, peer);
    reported.ports.add(connection.port);
    const side = connection.isServed ? "server" : "client";
    reported[side] = addFigures(reported[side], connection);
  }
  for (const flow of index.traffic.logged) {
    const line = lineFor(ends.of(flow.from), ends.of(flow.to));
    line.ports.add(flow.port);
    line.logged.push(flow);
  }
  const named = [...lines].map(([key, { from, to, ports, client, server, logged }]): Line => {
    return {
      key,
      from,
      to,
      // A protocol without ports has 0, and so has a socket whose port the kernel has cleared.
      ports: [...ports].filter((port) => port !== 0).sort((a, b) => a - b),
      rate: Math.max(client.received + client.sent, server.received + server.sent),
      open: Math.max(client.open, server.open),
      ended: Math.max(client.ended, server.ended),
      silent: client.silent,
      waiting: client.waiting,
      longestWaitMs: client.longestWaitMs,
      failed: { refused: client.refused, reset: Math.max(client.reset, server.reset), unanswered: client.unanswered },
      logged,
      failing: index.world.findings.filter((finding) => isAbout(finding, { from, to }, index)),
    };
  });
  return named.sort((a, b) => compare(a.from, b.from) || compare(a.to, b.to));
}

function isAbout({ calls }: Finding, { from, to }: Pick<Line, "from" | "to">, { services }: Index): boolean {
  if (calls === undefined || !calls.callers.includes(from === outside ? "outside" : from.name)) return false;
  return to === outside ? !services.some(({ name }) => name === calls.callee) : to.name === calls.callee;
}

/** Such as "2.5 % fail at api.2". Pure. */
export function failureText({ calls, severity }: Finding): string {
  const share = Number((100 * (calls?.share ?? 0)).toPrecision(2));
  const place = calls?.replica ?? calls?.nodes.join(" – ") ?? "";
  return `${share} % ${severity === "error" ? "fail" : "of packets lost"}${place && ` at ${place}`}`;
}

export function failuresOf({ failed }: Line): number {
  return failed.refused + failed.reset + failed.unanswered;
}

/** Each line belongs to the stack that is called, or else to that of the caller. The lines of no stack come last. */
export function byStack(lines: readonly Line[]): readonly (readonly [stack: string, lines: readonly Line[]])[] {
  return [...Map.groupBy(lines, ({ from, to }) => to.stack || from.stack)].sort(
    ([a], [b]) => Number(a === "") - Number(b === "") || compareNames(a, b),
  );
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
