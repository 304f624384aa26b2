// The rows of `weft traffic`.
import { humanSize } from "../../lib/base/human-size.ts";
import { describeMissingNodes } from "../../lib/problems/mod.ts";
import type { CallsReport, MeasuredCalls } from "../../server/api/mod.ts";

/** A caller with more rows than this in which no connection has opened is taken for a scanner. */
const maxUnopenedRows = 10;
const addedFields = [
  "connections",
  "sentBytes",
  "receivedBytes",
  "packets",
  "retransmitted",
  "refused",
  "unanswered",
] as const;

/** The calls of one row. `to` and `port` are texts, because it may stand for many. */
export interface CallRow extends Omit<MeasuredCalls, "to" | "port"> {
  readonly to: string;
  /** Undefined if the row stands for several. */
  readonly callee: MeasuredCalls["to"] | undefined;
  readonly port: string;
}

type Failures = Pick<MeasuredCalls, "refused" | "reset" | "unanswered">;

/** One row for each caller, callee and port. */
export function callRows(calls: readonly MeasuredCalls[]): readonly CallRow[] {
  return [...Map.groupBy(calls, ({ from }) => endText(from)).values()].flatMap(rowsOfCaller);
}

export function keyOfCall({ from, to, port }: MeasuredCalls): string {
  return JSON.stringify([from.kind, from.name, to.kind, to.name, port]);
}

/** Makes one measurement of several that have followed each other. What is open or waits is taken from the last. */
export function joinMeasurements(reports: readonly CallsReport[]): Pick<CallsReport, "calls" | "durationMs"> {
  const sums = new Map<string, MeasuredCalls>();
  for (const report of reports) {
    const present = report === reports.at(-1) ? {} : { open: 0, waiting: 0, longestWaitMs: 0 };
    for (const call of report.calls) {
      const before = sums.get(keyOfCall(call));
      const totals = [...addedFields, "reset" as const].map((field) => [field, call[field] + (before?.[field] ?? 0)]);
      const roundTripMs = call.roundTripMs ?? before?.roundTripMs ?? null;
      sums.set(keyOfCall(call), { ...call, ...present, ...Object.fromEntries(totals), roundTripMs });
    }
  }
  return { calls: [...sums.values()], durationMs: reports.reduce((sum, { durationMs }) => sum + durationMs, 0) };
}

export function countFailures({ refused, reset, unanswered }: Failures): number {
  return refused + reset + unanswered;
}

/** A figure that does not apply is a dash. */
export function callFigures(call: CallRow, durationMs: number) {
  const perSecond = (bytes: number) => `${humanSize(Math.round((1000 * bytes) / durationMs))}/s`;
  const resentPercent = Number(((100 * call.retransmitted) / call.packets).toPrecision(2));
  return {
    sent: perSecond(call.sentBytes),
    received: perSecond(call.receivedBytes),
    roundTrip: call.roundTripMs === null ? "-" : `${Number(call.roundTripMs.toPrecision(2))} ms`,
    resent: call.retransmitted === 0 ? "-" : `${resentPercent} %`,
    waiting: call.waiting > 0 ? `${call.waiting}, up to ${Math.round(call.longestWaitMs / 1000)} s` : "-",
    failed: failuresText(call),
  };
}

export function callWarnings({ missingNodes, incomplete, notes = [] }: CallsReport): readonly string[] {
  return [
    ...describeMissingNodes(missingNodes),
    ...incomplete.map((name) => `not all sockets of ${name} could be read, so its numbers are too low`),
    ...notes,
  ];
}

/** A scanner's attempts share one row. A port that it tries much more often than the others keeps its own. */
function rowsOfCaller(calls: readonly MeasuredCalls[]): readonly CallRow[] {
  const unopened = calls
    .filter(({ open, roundTripMs, reset }) => open === 0 && roundTripMs === null && reset === 0)
    .sort((a, b) => b.connections - a.connections);
  const usualAttempts = unopened[Math.floor(unopened.length / 2)]?.connections ?? 0;
  // The sum of the pairs that did not fit into a node's report has the port 0.
  const scanned = unopened.filter(
    ({ connections, port }, rank) => port === 0 || rank >= maxUnopenedRows || connections <= 2 * usualAttempts,
  );
  if (scanned.length <= maxUnopenedRows) return calls.map(rowOf);

  const others = [...new Set(calls).difference(new Set(scanned))];
  return [...others.map(rowOf), ...sumOfScan(scanned)];
}

function rowOf(call: MeasuredCalls): CallRow {
  return { ...call, to: endText(call.to), callee: call.to, port: call.port === 0 ? "?" : `${call.port}` };
}

function sumOfScan(calls: readonly MeasuredCalls[]): readonly CallRow[] {
  const [first] = calls;
  if (first === undefined) return [];

  const total = (field: (typeof addedFields)[number]) => calls.reduce((all, call) => all + call[field], 0);
  const totals = Object.fromEntries(addedFields.map((field) => [field, total(field)]));
  const known = calls.filter(({ port }) => port !== 0).map(rowOf);
  const oneOrMany = (texts: readonly string[]) => (new Set(texts).size === 1 ? (texts[0] ?? "") : "many");
  const to = oneOrMany(known.map((row) => row.to));
  const port = oneOrMany(known.map((row) => row.port));
  const callee = known.find((row) => row.to === to)?.callee;
  return [{ ...first, ...totals, to, callee, port }];
}

export function endText({ kind, name, replica, node }: MeasuredCalls["from"]): string {
  if (kind === "outside") return replica === null || replica === name ? name : `${name} (${replica})`;
  if (node === null) return replica ?? name;

  // The task of a global service has its node's long id in the place of a number.
  const isNumbered = replica !== null && /\.\d+$/.test(replica);
  return `${isNumbered ? replica : name} on ${node}`;
}

function failuresText({ refused, reset, unanswered }: Failures): string {
  const parts = Object.entries({ refused, reset, unanswered }).filter(([, count]) => count > 0);
  return parts.map(([kind, count]) => `${count} ${kind}`).join(", ") || "-";
}
