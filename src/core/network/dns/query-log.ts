import * as z from "zod";
import type { Clock } from "../../../lib/base/clock.ts";
import { enterGroup, leaveGroup } from "../../../lib/base/groups.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import {
  answerCount,
  nameText,
  type Query,
  resolvedAddresses,
  statusText,
  typeText,
} from "../../../lib/wire/dns/mod.ts";
import { amountField, wordField } from "../../../lib/wire/json/fields.ts";
import type { QueryingTask } from "./dns.ts";
import { FailedLookups, type HostFailure } from "./failed-lookups.ts";

/** One query of a task, with its answer. */
const loggedQuerySchema = z.object({
  /** Milliseconds since 1970. */
  timeMs: amountField,
  /** The name of the task's container. */
  task: wordField,
  type: wordField,
  name: wordField,
  /** The response code, such as `NXDOMAIN`. */
  status: wordField,
  /** The number of records in the answer. */
  records: amountField,
  /** The first addresses among them. */
  addresses: z.array(wordField).readonly(),
  /** How long the task has waited for the answer. */
  tookMs: amountField,
});
export type LoggedQuery = Readonly<z.infer<typeof loggedQuerySchema>>;

export const queryBatchSchema = z.object({
  queries: z.array(loggedQuerySchema).readonly(),
  /** The number of queries after these that did not fit. */
  dropped: amountField,
});
export type QueryBatch = Readonly<z.infer<typeof queryBatchSchema>>;

/** The DNS queries of services' tasks on this host. */
export interface HostQueries {
  failures(): readonly HostFailure[];
  /**
   * Yields a service's queries until the reader stops or the signal aborts. The first batch is empty, and comes at once.
   * A slow reader loses queries, and never delays an answer.
   */
  follow(serviceId: string, signal: AbortSignal): AsyncIterable<QueryBatch>;
}

/** Together these limit a follower to 2,000 queries a second. */
const maxBatchQueries = 200;
const batchIntervalMs = 100;
const maxAddresses = 8;

interface Follower {
  queries: LoggedQuery[];
  dropped: number;
  readonly wakeup: Wakeup;
}

export class QueryLog implements HostQueries {
  readonly #clock: Clock;
  readonly #failures: FailedLookups;
  /** By service. */
  readonly #followers = new Map<string, Set<Follower>>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#failures = new FailedLookups(clock);
  }

  /** Every answer passes here. For a service without failures or followers, that costs two lookups in maps. */
  record(task: QueryingTask, query: Query, answer: Uint8Array, tookMs = 0): void {
    this.#failures.record(task, query, answer);

    const followers = this.#followers.get(task.serviceId);
    if (followers === undefined) return;

    for (const follower of followers) {
      if (follower.queries.length < maxBatchQueries) {
        follower.queries.push({ ...this.#describe(task, query, answer), tookMs: Math.round(tookMs) });
      } else {
        follower.dropped += 1;
      }
      follower.wakeup.notify();
    }
  }

  failures(): readonly HostFailure[] {
    return this.#failures.list();
  }

  async *follow(serviceId: string, signal: AbortSignal): AsyncGenerator<QueryBatch> {
    const follower: Follower = { queries: [], dropped: 0, wakeup: new Wakeup() };
    enterGroup(this.#followers, serviceId, follower);

    try {
      for (;;) {
        const batch = { queries: follower.queries, dropped: follower.dropped };
        follower.queries = [];
        follower.dropped = 0;
        yield batch;

        await this.#clock.sleep(batchIntervalMs, signal);
        await follower.wakeup.wait(signal);
      }
    } finally {
      leaveGroup(this.#followers, serviceId, follower);
    }
  }

  #describe(task: QueryingTask, query: Query, answer: Uint8Array): Omit<LoggedQuery, "tookMs"> {
    return {
      timeMs: this.#clock.wall().getTime(),
      task: task.containerName,
      type: typeText(query),
      name: nameText(query),
      status: statusText(answer),
      records: answerCount(answer),
      addresses: resolvedAddresses(query, answer)?.slice(0, maxAddresses) ?? [],
    };
  }
}
