import * as z from "zod";
import { newHexId } from "../base/ids.ts";
import type { Meter } from "../base/meter.ts";
import type { Random } from "../base/random.ts";
import type { FlowEnd, FlowEvent } from "../network/mod.ts";
import { FlowTable, fitFlows } from "./flow-table.ts";
import { FlowHistory, type FlowHistoryOptions } from "./history.ts";
import { LiveFeed } from "./live-feed.ts";
import {
  droppedFlow,
  type Flow,
  flowFilterSchema,
  flowListSchema,
  many,
  matchesFilter,
  maxNameLength,
  type Peer,
} from "./model.ts";

const cursorSchema = z.object({ feed: z.string().max(64), batch: z.int().min(0) });

/** A manager's request to a node. Without a cursor, `flows.follow` returns only the current position. */
const requestSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("flows.query"), filter: flowFilterSchema, withCurrent: z.boolean().optional() }),
  z.object({ kind: z.literal("flows.follow"), filter: flowFilterSchema, cursor: cursorSchema.optional() }),
]);
export type FlowsRequest = z.infer<typeof requestSchema>;

export const responseSchema = z.object({
  flows: flowListSchema,
  current: flowListSchema.optional(),
  next: cursorSchema.optional(),
});
export type FlowsResponse = {
  readonly flows: readonly Flow[];
  readonly current?: readonly Flow[] | undefined;
  readonly next?: z.infer<typeof cursorSchema> | undefined;
};

/** A manager accepts messages of 4 MiB. */
const maxResponseBytes = 3 * 1024 * 1024;
const maxCurrentBytes = 768 * 1024;
const maxCurrentRows = 10_000;

export interface HostFlowsOptions extends FlowHistoryOptions {
  readonly random: Random;
  readonly meter: Meter;
  /** See `HostPolicy.currentFlows`. */
  readonly current: (name: string, signal: AbortSignal) => Promise<readonly FlowEvent[]>;
}

/** The flow log of this host. */
export class HostFlows implements AsyncDisposable {
  readonly #options: HostFlowsOptions;
  readonly #history: FlowHistory;
  readonly #live: LiveFeed;

  constructor(options: HostFlowsOptions) {
    this.#options = options;
    this.#history = new FlowHistory(options);
    this.#live = new LiveFeed(newHexId(options.random), options.clock);
  }

  record(events: readonly FlowEvent[]): void {
    const { clock, meter } = this.#options;
    const nowMs = clock.wall().getTime();
    const flows = events.map((event) => flowOf(event, nowMs));
    for (const { from, to, side, verdict, connections } of flows) {
      const judge = side === "to" ? from : to;
      const service = judge.kind === "service" ? judge.name : "";
      meter.count(
        verdict === "unknown" ? { kind: "flows-dropped" } : { kind: "flow", service, side, verdict, connections },
      );
    }
    this.#history.add(flows);
    this.#live.add(flows);
  }

  async handle(request: FlowsRequest, signal: AbortSignal): Promise<FlowsResponse> {
    if (request.kind === "flows.query") {
      const current = request.withCurrent ? await this.#current(request.filter.name, signal) : undefined;
      return { flows: await this.#history.query(request.filter), ...(current && { current }) };
    }
    const { flows, next } = await this.#live.read(request.cursor, signal);
    return { flows: flows.filter((flow) => matchesFilter(flow, request.filter)), next };
  }

  /** Handles a manager's request in JSON; undefined if it is not about flows. */
  async handleText(text: string, signal: AbortSignal): Promise<string | undefined> {
    const request = requestSchema.safeParse(JSON.parse(text)).data;
    if (request === undefined) return undefined;
    const { flows, current, next } = await this.handle(request, signal);
    return JSON.stringify({
      flows: fitFlows(flows, maxResponseBytes),
      current: current && fitFlows(current, maxCurrentBytes),
      next,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#history[Symbol.asyncDispose]();
  }

  async #current(name: string, signal: AbortSignal): Promise<readonly Flow[]> {
    const { current, clock } = this.#options;
    const events = await current(name, signal);
    const nowMs = clock.wall().getTime();
    return new FlowTable(maxCurrentRows).add(events.map((event) => flowOf(event, nowMs))).rows();
  }
}

function flowOf(event: FlowEvent, atMs: number): Flow {
  const from = event.from === undefined ? many : peerOf(event.from);
  const exemption = event.needsNoRule === true && { needsNoRule: true };
  if (event.kind === "dropped") return { ...droppedFlow(from, atMs), ...exemption };
  const { protocol, port, side, verdict, connections } = event;
  const times = { firstSeenMs: atMs, lastSeenMs: atMs };
  return { from, to: peerOf(event.to), protocol, port, side, verdict, connections, ...times, ...exemption };
}

function peerOf({ kind, name, stack, service, addressClass, aliases = [], mayHaveName }: FlowEnd): Peer {
  const cut = (text: string) => text.slice(0, maxNameLength);
  return {
    kind,
    name: cut(name),
    ...(stack && { stack: cut(stack) }),
    ...(service && { service: cut(service) }),
    ...(addressClass && { addressClass }),
    ...(aliases.length > 0 && { aliases }),
    ...(mayHaveName && { mayHaveName }),
  };
}
