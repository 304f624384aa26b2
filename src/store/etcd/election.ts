import { Hub } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../base/log.ts";
import { Event_EventType, type KeyValue } from "../../wire/gen/etcd_pb.ts";
import { decode, type EtcdClient, encode, isCreatedBy, onlyWithLeader } from "./client.ts";

/** After this time without a sign of life from the leader, another host may be elected. */
const leaseMs = 4000;
const renewMs = 800;
const answerMs = 1500;
const againMs = 250;

const prefix = "managers/";
export const leaderKey = `${prefix}leader`;
const alivePrefix = `${prefix}alive/`;

export interface Elected {
  readonly name: string;
  /** The revision of etcd by which it was elected. Later leaders have a greater one. */
  readonly term: bigint;
}

export interface ElectionOptions {
  readonly client: EtcdClient;
  readonly name: string;
  /** The address of this host, which the others learn from here. */
  readonly address: string;
  /** Whether this host may lead. Called whenever there is no leader. */
  readonly isCandidate: () => boolean;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Knows from etcd who leads, and who is alive, and lets this host take part. If a leader cannot renew its lease, it
 * stops leading by its own clock, before another host can be elected.
 */
export class Election {
  readonly changes = new Hub<void>();
  readonly #options: ElectionOptions;
  #leader: Elected | undefined;
  #alive: ReadonlyMap<string, string> = new Map();
  /** Whether the current leader was read since the last connection to etcd. */
  #hasLooked = false;
  #lease = 0n;
  #renewedAt = Number.NEGATIVE_INFINITY;

  constructor(options: ElectionOptions) {
    this.#options = options;
  }

  /** The current leader; undefined while nobody leads or etcd has no majority. */
  get leader(): Elected | undefined {
    return this.#leader;
  }

  /** The addresses of the hosts that are alive, by name. */
  get alive(): ReadonlyMap<string, string> {
    return this.#alive;
  }

  /** Takes part in the election until `signal` aborts. Then this host gives up its place at once. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    while (!signal.aborted) {
      const round = new AbortController();
      this.#hasLooked = false;
      const until = AbortSignal.any([signal, round.signal]);
      try {
        await this.#takePart();
        const parts = [this.#renew(until), this.#follow(until)];
        try {
          await Promise.race(parts);
        } finally {
          round.abort(new Error("another part ended"));
          await Promise.allSettled(parts);
        }
      } catch (error) {
        if (!signal.aborted) log.debug("no part in the election now", { error });
      }
      // A leader elsewhere stays known here while this host connects again.
      const isElsewhere = this.#leader !== undefined && this.#leader.name !== this.#options.name;
      if (signal.aborted || !this.#hasLooked || !isElsewhere) this.#see(undefined, new Map());
      if (!signal.aborted) await clock.sleep(againMs, signal).catch(() => {}); // ended
    }
    await this.#revoke(this.#lease);
  }

  /** Lets another host lead. This one stays a candidate. */
  async resign(): Promise<void> {
    if (this.#leader?.name === this.#options.name) await this.#revoke(this.#lease);
  }

  async #takePart(): Promise<void> {
    const { client, name, address, clock } = this.#options;
    const at = clock.now();
    const { ID } = await client.lease.leaseGrant({ TTL: BigInt(leaseMs / 1000) }, { timeoutMs: answerMs });
    this.#lease = ID;
    this.#renewedAt = at;
    const value = { key: encode(`${alivePrefix}${name}`), value: encode(address), lease: ID };
    await client.kv.txn({ success: [{ request: { case: "requestPut", value } }] }, { timeoutMs: answerMs });
  }

  async #renew(signal: AbortSignal): Promise<void> {
    const { client, clock } = this.#options;
    let isLate = false;
    for (;;) {
      // While etcd elects a leader among its own members, the lease cannot be renewed for a second or two.
      await clock.sleep(isLate ? againMs : renewMs, signal);
      const at = clock.now();
      // This is checked before renewing, because the process may have been stopped for a while.
      if (at - this.#renewedAt >= leaseMs) throw new Error("the lease could not be renewed in time");
      const left = await this.#renewOnce(client, signal).catch(() => undefined);
      if (left === 0n) throw new Error("the lease is over");
      isLate = left === undefined;
      if (!isLate) this.#renewedAt = at;
    }
  }

  /**
   * Renews the lease once.
   * @returns the number of seconds that are left; 0 if the lease is over.
   */
  async #renewOnce(client: EtcdClient, signal: AbortSignal): Promise<bigint> {
    const done = Promise.withResolvers<void>();
    const ID = this.#lease;
    async function* requests() {
      yield { ID };
      await done.promise;
    }
    try {
      for await (const { TTL } of client.lease.leaseKeepAlive(requests(), { signal, timeoutMs: answerMs })) return TTL;
      throw new Error("no answer");
    } finally {
      done.resolve();
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { client } = this.#options;
    const { revision, entries } = await client.list(prefix, { signal, timeoutMs: answerMs });
    this.#hasLooked = true;
    const known = new Map(entries.map((entry) => [decode(entry.key), entry]));
    await this.#heed(known, signal);
    for await (const events of client.watch(prefix, revision + 1n, signal)) {
      for (const { type, kv } of events) {
        if (kv === undefined || type === Event_EventType.DELETE) known.delete(decode(kv?.key));
        else known.set(decode(kv.key), kv);
      }
      await this.#heed(known, signal);
    }
  }

  /** Acts on the election's entries, given by their keys. */
  async #heed(entries: ReadonlyMap<string, KeyValue>, signal: AbortSignal): Promise<void> {
    const alive = new Map<string, string>();
    for (const [key, { value }] of entries) {
      if (key.startsWith(alivePrefix)) alive.set(key.slice(alivePrefix.length), decode(value));
    }
    const entry = entries.get(leaderKey);
    const leader = entry && { name: decode(entry.value), term: entry.createRevision };
    // Nobody renews the lease of an earlier round or process. A term by it would end within seconds.
    const isOutlived = leader?.name === this.#options.name && entry?.lease !== this.#lease;
    this.#see(isOutlived ? undefined : leader, alive);
    if (entry === undefined) await this.#stand(signal);
    else if (isOutlived) await this.#revoke(entry.lease);
  }

  /** Tries to become the leader. The watch tells who has won. */
  async #stand(signal: AbortSignal): Promise<void> {
    const { client, name, isCandidate } = this.#options;
    if (!isCandidate()) return;
    const value = { key: encode(leaderKey), value: encode(name), lease: this.#lease };
    await client.kv.txn(
      { compare: [isCreatedBy(leaderKey, 0n)], success: [{ request: { case: "requestPut", value } }] },
      { signal, timeoutMs: answerMs, headers: onlyWithLeader },
    );
  }

  /** Ends a lease now. If that fails, it runs out by itself. */
  async #revoke(ID: bigint): Promise<void> {
    if (ID !== 0n) await this.#options.client.lease.leaseRevoke({ ID }, { timeoutMs: answerMs }).catch(() => {});
  }

  #see(leader: Elected | undefined, alive: ReadonlyMap<string, string>): void {
    this.#leader = leader;
    this.#alive = alive;
    this.changes.emit();
  }
}
