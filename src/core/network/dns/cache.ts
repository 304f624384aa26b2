import type { Clock, Instant } from "../../../lib/base/clock.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import {
  type AddressAnswer,
  decodeAddressAnswer,
  isPlainAddressQuery,
  type Query,
  recordType,
  repeatAnswer,
} from "../../../lib/wire/dns/mod.ts";

/** Whoever edits a record on their own name server expects to see it soon, whatever its time to live. */
const maxAgeSeconds = 5;
const maxCacheBytes = 2 << 20;
/** A full cache frees this much at once, because finding a map's oldest entry passes all that were deleted before it. */
const freedBytes = maxCacheBytes / 16;
const maxAnswerBytes = 4096;
/** Estimates of what the objects around a decoded answer take on the heap. */
const entryOverheadBytes = 800;
const recordOverheadBytes = 100;

/** How the upstream orders a name's addresses. It takes two answers to tell. */
type Order = "unknown" | "fixed" | "rotating";

interface Entry {
  /** The response in Latin-1. Most entries of a flood are never used, and a string is the smallest form. */
  readonly response: string;
  /** The decoded response, once the entry has been used. */
  answer: AddressAnswer | undefined;
  readonly ttlSeconds: number;
  readonly storedAt: Instant;
  readonly order: Order;
  readonly sizeBytes: number;
  hits: number;
}

export interface CachedAnswer {
  readonly bytes: Uint8Array;
  readonly addresses: readonly IpAddress[] | undefined;
}

/**
 * Upstreams' recent answers with addresses, for all containers of a host. They share only the limit of memory: an entry
 * is found only with the very `scope` object that it was stored with.
 */
export class AnswerCache {
  readonly #clock: Pick<Clock, "now">;
  /** The oldest is first. Expired ones stay until their space is needed, to tell the order of the next answer. */
  readonly #entries = new Map<string, Entry>();
  readonly #scopeIds = new WeakMap<object, number>();
  #nextScopeId = 0;
  #sizeBytes = 0;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  find(scope: object, query: Query): CachedAnswer | undefined {
    const entry = isPlainAddressQuery(query) ? this.#entries.get(this.#keyOf(scope, query)) : undefined;
    if (entry === undefined || entry.order === "unknown") return undefined;
    const ageSeconds = this.#ageSeconds(entry);
    if (ageSeconds === undefined) return undefined;
    const answer = answerOf(entry, query);
    if (answer === undefined) return undefined;
    entry.hits += 1;
    const rotation = entry.order === "rotating" ? entry.hits : 0;
    return { bytes: repeatAnswer(query, answer, { ageSeconds, rotation }), addresses: answer.addresses };
  }

  /** Replaces the query's entry. @returns the response's addresses, if it has some and was stored. */
  store(scope: object, query: Query, response: Uint8Array): readonly IpAddress[] | undefined {
    if (!isPlainAddressQuery(query)) return undefined;
    const key = this.#keyOf(scope, query);
    const previous = this.#entries.get(key);
    if (previous !== undefined) this.#delete(key, previous);
    if (response.length > maxAnswerBytes) return undefined;
    const answer = decodeAddressAnswer(query, response);
    if (answer === undefined) return undefined;
    // Programs poll for new names. But the C library waits for AAAA too, which many names never have.
    if (answer.addressOffsets.length === 0 && !this.#hasIpv4(scope, query)) return undefined;
    const overheadBytes = entryOverheadBytes + recordOverheadBytes * answer.ttlOffsets.length;
    const sizeBytes = key.length + response.length + overheadBytes;
    this.#entries.set(key, {
      response: answer.bytes.toString("latin1"),
      answer: undefined,
      ttlSeconds: answer.ttlSeconds,
      storedAt: this.#clock.now(),
      order: orderOf(answer, previous, query),
      sizeBytes,
      hits: 0,
    });
    this.#sizeBytes += sizeBytes;
    if (this.#sizeBytes > maxCacheBytes) this.#evictOldest();
    return answer.addresses;
  }

  #evictOldest(): void {
    for (const [key, entry] of this.#entries) {
      if (this.#sizeBytes <= maxCacheBytes - freedBytes) break;
      this.#delete(key, entry);
    }
  }

  #hasIpv4(scope: object, query: Query): boolean {
    const entry = this.#entries.get(this.#keyOf(scope, { ...query, type: recordType.A }));
    return entry !== undefined && this.#ageSeconds(entry) !== undefined;
  }

  /** Rounded up, so that no client keeps a record for too long. Undefined if the entry has expired. */
  #ageSeconds({ ttlSeconds, storedAt }: Entry): number | undefined {
    const seconds = (this.#clock.now() - storedAt) / 1000;
    return seconds < Math.min(ttlSeconds, maxAgeSeconds) ? Math.ceil(seconds) : undefined;
  }

  /** The key has the whole query but its id. So flags, EDNS size and the name's case are those that the upstream saw. */
  #keyOf(scope: object, { bytes, type, questionEnd }: Query): string {
    if (!this.#scopeIds.has(scope)) this.#scopeIds.set(scope, this.#nextScopeId++);
    const key = Buffer.from(bytes);
    key.writeUInt16BE(type, questionEnd - 4);
    return `${this.#scopeIds.get(scope)} ${key.toString("latin1", 2)}`;
  }

  #delete(key: string, { sizeBytes }: Entry): void {
    this.#sizeBytes -= sizeBytes;
    this.#entries.delete(key);
  }
}

function answerOf(entry: Entry, query: Query): AddressAnswer | undefined {
  // The bytes are copied, because a part of Node's pool of buffers would retain all of it.
  entry.answer ??= decodeAddressAnswer(query, new Uint8Array(Buffer.from(entry.response, "latin1")));
  return entry.answer;
}

/** Some servers spread load by the order, and others put the nearest address first. */
function orderOf({ addresses = [] }: AddressAnswer, previous: Entry | undefined, query: Query): Order {
  if (addresses.length <= 1) return "fixed";
  const before = (previous && answerOf(previous, query)?.addresses) ?? [];
  if (before.toSorted().join() !== addresses.toSorted().join()) return "unknown";
  return previous?.order === "rotating" || before[0] !== addresses[0] ? "rotating" : "fixed";
}
