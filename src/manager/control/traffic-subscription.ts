import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import { AsyncQueue } from "../../base/async.ts";
import type { NodeTraffic, TrafficFlow, TrafficRow } from "../../swarm/swarm.ts";
import {
  type LogMessage,
  LogSelectorSchema,
  LogSubscriptionOptionsSchema,
  type SubscriptionMessage,
  SubscriptionMessageSchema,
} from "../../wire/gen/swarm_logbroker_pb.ts";
import { portField } from "../../wire/json/fields.ts";

/** Stands in the place of a service in a log subscription. Weft's agents answer it with their host's traffic. */
export const trafficId = "weft-traffic";

/** The most messages kept for a reader. A slower reader misses the oldest ones, because traffic is about now. */
const maximumHeld = 1000;
/** The most rows of one host. No host has so many services and networks. */
const maximumRows = 20_000;
/** The most connections of one owner on one network. Agents send fewer. */
const maxFlows = 1000;

/** One reader of all nodes' traffic. It costs a node something only while it is open. */
export class TrafficSubscription {
  readonly id: string;
  readonly #requested = new Set<string>();
  readonly #held = new AsyncQueue<NodeTraffic>();
  #isClosed = false;

  constructor(id: string) {
    this.id = id;
  }

  get requested(): ReadonlySet<string> {
    return this.#requested;
  }

  request(nodeId: string): SubscriptionMessage {
    this.#requested.add(nodeId);
    return create(SubscriptionMessageSchema, {
      id: this.id,
      selector: create(LogSelectorSchema, { serviceIds: [trafficId] }),
      options: create(LogSubscriptionOptionsSchema, { follow: true }),
    });
  }

  /** Takes a node's message. False if nobody reads any more. */
  take(nodeId: string, messages: readonly LogMessage[]): boolean {
    for (const { data } of messages) {
      const rows = decodeTraffic(data);
      if (rows !== undefined && this.#held.length < maximumHeld) this.#held.push({ nodeId, rows });
    }
    return !this.#isClosed;
  }

  // Nothing to do here: a node that sends nothing has no traffic.
  publishing(_nodeId: string): void {}
  published(_nodeId: string, _isComplete: boolean): void {}

  async *read(signal: AbortSignal): AsyncGenerator<NodeTraffic> {
    const close = () => this.#held.close();
    signal.addEventListener("abort", close, { once: true });
    try {
      if (!signal.aborted) yield* this.#held;
    } finally {
      signal.removeEventListener("abort", close);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#held.close();
  }
}

// Rows are short lists, because each node sends them every two seconds. Later releases may send longer ones.
const amount = z.number().min(0);
const flowRow = z.tuple([z.string(), portField, z.boolean(), amount, amount, amount, amount, amount], z.unknown());
const flowRows = z.array(z.unknown()).catch([]);
const trafficRow = z.tuple([z.string(), z.string(), amount, amount, flowRows.optional()], z.unknown());
const trafficMessage = z.array(trafficRow).max(maximumRows);

export function encodeTraffic(rows: readonly TrafficRow[]): Uint8Array {
  const encoded = rows.map(({ owner, network, received, sent, talks = [] }) => [
    ...[owner, network, received, sent],
    ...(talks.length === 0 ? [] : [talks.map(encodeFlow)]),
  ]);
  return new TextEncoder().encode(JSON.stringify(encoded));
}

function encodeFlow({
  peer,
  port,
  isServed,
  open,
  ended,
  silent,
  received,
  sent,
}: TrafficFlow): z.input<typeof flowRow> {
  return [peer, port, isServed, open, ended, silent, received, sent];
}

/** Undefined if our agents do not send such a value. */
function decodeFlow(row: unknown): TrafficFlow | undefined {
  const parsed = flowRow.safeParse(row);
  if (!parsed.success) return undefined;
  const [peer, port, isServed, open, ended, silent, received, sent] = parsed.data;
  return { peer, port, isServed, open, ended, silent, received, sent };
}

/** Undefined if our agents do not send such data. */
export function decodeTraffic(data: Uint8Array): readonly TrafficRow[] | undefined {
  let found: unknown;
  try {
    found = JSON.parse(new TextDecoder().decode(data));
  } catch {
    return undefined;
  }
  return trafficMessage.safeParse(found).data?.map(([owner, network, received, sent, parsed = []]) => {
    const talks = parsed.slice(0, maxFlows).flatMap((flow) => decodeFlow(flow) ?? []);
    return { owner, network, received, sent, ...(talks.length > 0 && { talks }) };
  });
}
