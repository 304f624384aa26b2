import * as z from "zod";
import { newHexId } from "../base/ids.ts";
import type { Meter } from "../base/meter.ts";
import type { Random } from "../base/random.ts";
import type { FlowEnd, FlowEvent } from "../network/mod.ts";
import { fitFlows } from "./flow-table.ts";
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
  z.object({ kind: z.literal("flows.query"), filter: flowFilterSchema }),
  z.object({ kind: z.literal("flows.follow"), filter: flowFilterSchema, cursor: cursorSchema.optional() }),
]);
export type FlowsRequest = z.infer<typeof requestSchema>;

export const responseSchema = z.object({ flows: flowListSchema, next: cursorSchema.optional() });
export type FlowsResponse = {
  readonly flows: readonly Flow[];
  readonly next?: z.infer<typeof cursorSchema> | undefined;
};

/** A manager accepts messages of 4 MiB. */
const maxResponseBytes = 3 * 1024 * 1024;

export interface HostFlowsOptions extends FlowHistoryOptions {
  readonly random: Random;
  readonly meter: Meter;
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
    const flows = events.map((event): Flow => {
      if (event.kind === "dropped") {
        meter.count({ kind: "flows-dropped" });
        return droppedFlow(event.from === undefined ? many : peerOf(event.from), nowMs);
      }
      const { protocol, port, side, verdict, connections } = event;
      const [from, to] = [peerOf(event.from), peerOf(event.to)];
      const judge = side === "to" ? from : to;
      meter.count({ kind: "flow", service: judge.kind === "service" ? judge.name : "", side, verdict, connections });
      return { from, to, protocol, port, side, verdict, connections, firstSeenMs: nowMs, lastSeenMs: nowMs };
    });
    this.#history.add(flows);
    this.#live.add(flows);
  }

  async handle(request: FlowsRequest, signal: AbortSignal): Promise<FlowsResponse> {
    if (request.kind === "flows.query") return { flows: await this.#history.query(request.filter) };
    const { flows, next } = await this.#live.read(request.cursor, signal);
    return { flows: flows.filter((flow) => matchesFilter(flow, request.filter)), next };
  }

  /** Handles a manager's request in JSON; undefined if it is not about flows. */
  async handleText(text: string, signal: AbortSignal): Promise<string | undefined> {
    const request = requestSchema.safeParse(JSON.parse(text)).data;
    if (request === undefined) return undefined;
    const { flows, next } = await this.handle(request, signal);
    return JSON.stringify({ flows: fitFlows(flows, maxResponseBytes), next });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#history[Symbol.asyncDispose]();
  }
}

function peerOf({ kind, name, stack, service }: FlowEnd): Peer {
  const cut = (text: string) => text.slice(0, maxNameLength);
  return { kind, name: cut(name), ...(stack && { stack: cut(stack) }), ...(service && { service: cut(service) }) };
}
