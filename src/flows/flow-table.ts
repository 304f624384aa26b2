import { type Flow, many } from "./model.ts";

/** The most rows for one sender and verdict, or for the clients of one port. */
const maxRowsPerGroup = 500;

/** Adds flows up. It never holds more than twice `maxRows`; see `limitFlows` for what happens to the rest. */
export class FlowTable {
  readonly #maxRows: number;
  #rows = new Map<string, Flow>();

  constructor(maxRows: number) {
    this.#maxRows = maxRows;
  }

  add(flows: Iterable<Flow>): this {
    for (const flow of flows) {
      addTo(this.#rows, flow);
      if (this.#rows.size >= 2 * this.#maxRows) this.#rows = new Map(this.rows().map((row) => [keyOf(row), row]));
    }
    return this;
  }

  /** At most `maxRows`. */
  rows(): readonly Flow[] {
    return limitFlows([...this.#rows.values()], this.#maxRows);
  }
}

/**
 * Shares `maxRows` fairly between senders. One with too many rows keeps the busiest, and the rest become one row with
 * the peer `many`. So a port scan costs nobody else a row, and the sum of connections stays the same.
 */
function limitFlows(flows: readonly Flow[], maxRows: number): readonly Flow[] {
  if (flows.length <= Math.min(maxRows, maxRowsPerGroup)) return flows;
  const busiestFirst = flows.toSorted((a, b) => b.connections - a.connections || a.firstSeenMs - b.firstSeenMs);
  const groups = [...Map.groupBy(busiestFirst, (flow) => keyOf(summaryOf(flow))).values()];
  const rowsWith = (quota: number) => groups.reduce((sum, { length }) => sum + Math.min(length, quota + 1), 0);
  let quota = maxRowsPerGroup;
  while (quota > 0 && rowsWith(quota) > maxRows) quota = Math.floor(quota * 0.75);

  const rows = new Map<string, Flow>();
  // If even one row for each group is too much, the quietest groups share one row for each verdict and side.
  const namedGroups = groups.length > maxRows ? maxRows - 10 : groups.length;
  for (const [groupIndex, group] of groups.entries()) {
    for (const [index, flow] of group.entries()) {
      if (groupIndex >= namedGroups) addTo(rows, { ...flow, from: many, to: many, protocol: "", port: 0 });
      else addTo(rows, index < quota || group.length === 1 ? flow : summaryOf(flow));
    }
  }
  return [...rows.values()];
}

/** The flow without the part that a sender can vary at will. */
function summaryOf(flow: Flow): Flow {
  const isClient = flow.from.kind === "client" || flow.from.kind === "many";
  return isClient ? { ...flow, from: many } : { ...flow, to: many, protocol: "", port: 0 };
}

function addTo(rows: Map<string, Flow>, flow: Flow): void {
  const key = keyOf(flow);
  const sum = rows.get(key);
  if (sum === undefined) rows.set(key, flow);
  else {
    rows.set(key, {
      ...sum,
      connections: sum.connections + flow.connections,
      firstSeenMs: Math.min(sum.firstSeenMs, flow.firstSeenMs),
      lastSeenMs: Math.max(sum.lastSeenMs, flow.lastSeenMs),
    });
  }
}

function keyOf({ from, to, protocol, port, side, verdict }: Flow): string {
  return `${side} ${verdict} ${protocol} ${port} ${from.kind} ${to.kind} ${from.name.length} ${from.name} ${to.name}`;
}

/** Reduces the flows until they take at most `maxBytes` as JSON. Long names leave space for fewer rows. */
export function fitFlows(flows: readonly Flow[], maxBytes: number): readonly Flow[] {
  let rows = flows;
  while (Buffer.byteLength(JSON.stringify(rows)) > maxBytes) rows = limitFlows(rows, Math.floor(rows.length * 0.75));
  return rows;
}
