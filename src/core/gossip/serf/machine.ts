import { assertNever, DecodeError } from "../../../lib/base/errors.ts";
import { BroadcastQueue } from "../broadcast-queue.ts";
import type { SwimDelegate } from "../swim/state.ts";
import {
  decodeSerf,
  encodeSerf,
  type SerfEvent,
  type SerfMessage,
  type SerfQuery,
  type SerfResponse,
  type SerfState,
} from "./codec.ts";

/** How many ticks of its clocks a member remembers. serf keeps as many, and passes them on. */
const remembered = 512;

/** The state of serf with its three Lamport clocks. It is mutable, but only changed by the functions below. */
export interface SerfNode {
  readonly name: string;
  time: number;
  eventTime: number;
  queryTime: number;
  /** The last events, oldest first, by time and text. */
  readonly events: Map<string, SerfEvent>;
  readonly queries: Map<string, SerfQuery>;
  readonly queue: BroadcastQueue;
  /** The number of members. */
  members: number;
}

export type SerfOutput =
  { readonly kind: "event"; readonly event: SerfEvent } | { readonly kind: "query"; readonly query: SerfQuery };

export function createSerf(name: string): SerfNode {
  return {
    name,
    time: 1,
    eventTime: 1,
    queryTime: 1,
    members: 1,
    events: new Map(),
    queries: new Map(),
    queue: new BroadcastQueue(),
  };
}

export function delegateOf(serf: SerfNode): SwimDelegate {
  return {
    hasBroadcasts: () => serf.queue.length > 0,
    takeBroadcasts: (overheadBytes, limitBytes) => serf.queue.take({ overheadBytes, limitBytes, nodes: serf.members }),
    localState: () => encodeSerf(stateOf(serf)),
  };
}

/** Queues a new event of ours. The returned bytes may be sent directly as well. */
export function userEvent(serf: SerfNode, name: string, payload: Uint8Array): Uint8Array {
  const event: SerfEvent = { kind: "event", time: serf.eventTime, name, payload };
  serf.eventTime += 1;
  remember(serf.events, keyOf(event), event);
  const bytes = encodeSerf(event);
  serf.queue.add(undefined, bytes);
  return bytes;
}

export function respond(serf: SerfNode, query: SerfQuery, answer: Pick<SerfResponse, "isAck" | "payload">): Uint8Array {
  return encodeSerf({ kind: "response", time: query.time, id: query.id, from: serf.name, ...answer });
}

/** Handles a message of another member. Returns what is new in it, and passes that on. @throws {DecodeError} */
export function receive(serf: SerfNode, bytes: Uint8Array): readonly SerfOutput[] {
  const message = decodeSerf(bytes);
  if (message === undefined) return [];
  switch (message.kind) {
    case "leave":
    case "join":
      // memberlist itself reports which members there are.
      serf.time = Math.max(serf.time, message.time + 1);
      return [];
    case "state":
      return merge(serf, message);
    case "event":
      return receiveEvent(serf, message, bytes);
    case "query": {
      serf.queryTime = Math.max(serf.queryTime, message.time + 1);
      const key = `${message.time} ${message.id}`;
      if (serf.queries.has(key) || isOld(serf.queryTime, message)) return [];
      remember(serf.queries, key, message);
      serf.queue.add(undefined, bytes);
      return [{ kind: "query", query: message }];
    }
    case "response":
      // A response is only for the member that asked, and nobody asks here.
      return [];
    default:
      return assertNever(message);
  }
}

/** Handles the user state of a push/pull. @throws {DecodeError} */
export function receiveState(serf: SerfNode, bytes: Uint8Array): readonly SerfOutput[] {
  if (bytes.length === 0) return [];
  const message = decodeSerf(bytes);
  if (message?.kind !== "state") throw new DecodeError("serf's state", 0, "unexpected message type");
  return merge(serf, message);
}

function merge(serf: SerfNode, state: SerfState): readonly SerfOutput[] {
  serf.time = Math.max(serf.time, state.time);
  serf.eventTime = Math.max(serf.eventTime, state.eventTime);
  serf.queryTime = Math.max(serf.queryTime, state.queryTime);
  return state.events.flatMap((event) => receiveEvent(serf, { kind: "event", ...event }, undefined));
}

function receiveEvent(serf: SerfNode, event: SerfEvent, bytes: Uint8Array | undefined): readonly SerfOutput[] {
  serf.eventTime = Math.max(serf.eventTime, event.time + 1);
  if (serf.events.has(keyOf(event)) || isOld(serf.eventTime, event)) return [];
  remember(serf.events, keyOf(event), event);
  if (bytes !== undefined) serf.queue.add(undefined, bytes);
  return [{ kind: "event", event }];
}

function isOld(now: number, { time }: Pick<SerfMessage, "time">): boolean {
  return now > remembered && time < now - remembered;
}

function stateOf({ time, eventTime, queryTime, events }: SerfNode): SerfState {
  return { kind: "state", time, eventTime, queryTime, events: [...events.values()] };
}

function keyOf({ time, name, payload }: Pick<SerfEvent, "time" | "name" | "payload">): string {
  return `${time} ${name} ${Buffer.from(payload).toString("latin1")}`;
}

function remember<T>(all: Map<string, T>, key: string, value: T): void {
  all.set(key, value);
  const [oldest] = all.keys();
  if (all.size > remembered && oldest !== undefined) all.delete(oldest);
}
