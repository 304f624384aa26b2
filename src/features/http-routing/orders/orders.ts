import type { Clock } from "../../../lib/base/clock.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import { type ProxyCertificate, readCertificate } from "../certificates.ts";
import type { RoutedService } from "../model.ts";
import { thumbprintOf } from "./account-key.ts";
import { Outage, retryAfterOf } from "./acme.ts";
import { type AcmeAccount, type CertificateRequest, type UnfinishedOrder, usesDns } from "./authority.ts";
import { afterLookup, dnsCheckMs, hasLongPause } from "./dns-changes.ts";
import { NameRefusal, type Reasons } from "./refused-names.ts";
import type { RenewalWindow } from "./renewal-info.ts";
import { RenewalTimes } from "./renewal-times.ts";
import {
  countAfterOutage,
  type Failure,
  namesByOrder,
  needlessNames,
  orderTime,
  wantedNames,
  withoutFutureTimes,
} from "./schedule.ts";
import { checkChallengePath, type ProxyNode, type SelfCheckResult } from "./self-check.ts";

/** A secret with a certificate. */
export interface StoredCertificate {
  readonly id: string;
  readonly data: Uint8Array;
  /** Whether we ordered it from an authority. */
  readonly isOrdered: boolean;
  /** Whether it comes from Let's Encrypt's staging authority, which no browser trusts. */
  readonly isTrial?: boolean;
}

/** The interface that orders need from the swarm. All state is in the swarm's own objects, so that the next leader can continue. */
export interface OrdersSwarm {
  /** The account, if certificates are wanted. */
  account(): Promise<(AcmeAccount & { readonly isPublic: boolean; readonly isTrial: boolean }) | undefined>;
  services(): Promise<readonly RoutedService[]>;
  /** The nodes that an authority may ask. */
  nodes(): Promise<readonly ProxyNode[]>;
  certificates(): Promise<readonly StoredCertificate[]>;
  failures(): Promise<ReadonlyMap<string, Failure>>;
  /** Stores a certificate in place of earlier ordered ones, and forgets the names' failures. */
  store(names: readonly string[], pem: string, earlier: readonly string[]): Promise<void>;
  recordFailure(name: string, failure: Failure): Promise<void>;
  /** Removes certificates, and the failure of the name. */
  forget(name: string, certificates: readonly string[]): Promise<void>;
  /** Calls the listener when services, secrets or nodes have changed. */
  onChange(listener: () => void): Disposable;
}

export interface OrdersOptions {
  readonly swarm: OrdersSwarm;
  readonly clock: Clock;
  readonly log: Log;
  /** See `orderCertificate`. */
  readonly order: (account: AcmeAccount, request: CertificateRequest, signal: AbortSignal) => Promise<string>;
  /** See `readRenewalWindows`. */
  readonly renewalWindows: (
    account: AcmeAccount,
    ids: readonly string[],
    signal: AbortSignal,
  ) => Promise<ReadonlyMap<string, RenewalWindow>>;
  readonly resolve: (name: string) => Promise<readonly string[]>;
  readonly selfCheck?: typeof checkChallengePath;
}

/** Running proxies know a new route after this time. */
const settleMs = 2000;
/** How long the proxies may take to answer for a new name before that is called a failure. */
const timeoutMs = 60_000;
const maxWaitMs = 3_600_000;

/** Orders and renews certificates for the names of routes, one after another. It is a job of the leader. */
export async function runOrders(options: OrdersOptions, signal: AbortSignal): Promise<void> {
  const { swarm, clock } = options;
  const memory: Memory = {
    closedSince: new Map(),
    renewals: new RenewalTimes(clock),
    parsed: new Map(),
    unfinished: new Map(),
  };
  let nextLookupMs = 0;
  const changed = new Wakeup();
  using _listening = swarm.onChange(() => changed.notify());
  for (;;) {
    let waitMs = await orderNext(options, memory, signal);
    const paused = await longPauses(swarm);
    if (paused.length > 0 && clock.now() >= nextLookupMs) {
      nextLookupMs = clock.now() + dnsCheckMs;
      await lookUp(paused, options);
    }
    if (paused.length > 0) waitMs = Math.min(waitMs, nextLookupMs - clock.now());
    await changed.waitAtMost(Math.min(Math.max(waitMs, 0), maxWaitMs), clock, signal);
    await clock.sleep(settleMs, signal);
  }
}

async function longPauses(swarm: OrdersSwarm): Promise<readonly string[]> {
  const account = await swarm.account();
  if (account === undefined) return [];
  return [...(await swarm.failures())].flatMap(([name, one]) =>
    hasLongPause(one) && !usesDns(account, name) ? name : [],
  );
}

async function lookUp(names: readonly string[], { swarm, resolve }: OrdersOptions): Promise<void> {
  const found = new Map(await Promise.all(names.map(async (name) => [name, await resolve(name)] as const)));
  for (const [name, failure] of await swarm.failures()) {
    const addresses = found.get(name);
    const next = addresses && afterLookup(failure, addresses);
    if (next !== undefined) await swarm.recordFailure(name, next);
  }
}

/** The leader's state that is not in the swarm's objects. */
interface Memory {
  /** When names were first seen for which the proxies do not answer yet. */
  readonly closedSince: Map<string, number>;
  readonly renewals: RenewalTimes;
  /** The results of `parseStored`, by the ids of secrets. Each takes milliseconds. */
  readonly parsed: Map<string, readonly ProxyCertificate[]>;
  readonly unfinished: Map<string, UnfinishedOrder>;
}

/** Reads the swarm's certificates, with the times at which the authority wants them renewed. */
async function readScheduled(
  {
    swarm,
    log,
    renewalWindows,
    account,
    renewals,
    parsed,
  }: OrdersOptions & Pick<Memory, "renewals" | "parsed"> & { readonly account: AcmeAccount },
  signal: AbortSignal,
) {
  const stored = await swarm.certificates();
  const ids = new Set(stored.map(({ id }) => id));
  for (const id of parsed.keys()) if (!ids.has(id)) parsed.delete(id);
  const known = stored.flatMap(({ data, ...secret }) =>
    parsed.getOrInsertComputed(secret.id, () => parseStored(secret.id, data)).map((one) => ({ ...one, ...secret })),
  );
  try {
    await renewals.refresh(
      known.filter(({ isOrdered }) => isOrdered),
      (ids) => renewalWindows(account, ids, signal),
    );
  } catch (error) {
    signal.throwIfAborted();
    log.warn("cannot get renewal times from the certificate authority", { error: messageOf(error) });
  }
  return known.map((one) => ({ ...one, suggestedMs: renewals.suggestedMs(one.id) }));
}

/**
 * Orders the certificate that is most due.
 * @returns how long nothing else is to do.
 */
async function orderNext(options: OrdersOptions, memory: Memory, signal: AbortSignal) {
  const { closedSince, renewals, parsed, unfinished } = memory;
  const { swarm, clock, log, order } = options;
  const account = await swarm.account();
  if (account === undefined) return maxWaitMs;
  const scheduled = await readScheduled({ ...options, account, renewals, parsed }, signal);
  const nowMs = clock.wall().getTime();
  // Ordered certificates always count, or a clock that is behind would cause one order after another.
  const known = scheduled.filter((one) => one.isOrdered || one.beginsMs <= nowMs);
  const failures = withoutFutureTimes(await swarm.failures(), nowMs);
  const wanted = wantedNames(await swarm.services(), account);
  const needless = new Set(needlessNames({ wanted, certificates: known, failures, nowMs }));
  for (const name of needless) {
    const unused = known.filter((one) => one.isOrdered && one.names[0] === name && one.names.every(isIn(needless)));
    if (unused.length === 0 && !failures.has(name)) continue;
    log.info("a name no longer needs an automatic certificate", { name });
    await swarm.forget(
      name,
      unused.map(({ id }) => id),
    );
  }
  const lasting = known.filter(({ isTrial }) => isTrial !== true || account.isTrial);
  const due = wanted
    .map((name) => ({ name, atMs: orderTime(name, lasting, failures.get(name)) }))
    .sort((a, b) => a.atMs - b.atMs);
  const [next] = due;
  if (next === undefined) return maxWaitMs;
  if (next.atMs > nowMs) return Math.min(next.atMs - nowMs, renewals.waitMs());
  const fail = async (reasons: Reasons, { countOf, retryAfterMs = 0 }: FailOptions) => {
    // Names with the same time are due together, and so need only one order.
    const atMs = clock.wall().getTime();
    for (const [name, reason] of reasons) {
      log.warn("cannot get a certificate", { name, reason });
      const before = failures.get(name);
      const count = countOf(before?.count ?? 0);
      await swarm.recordFailure(name, { ...before, count, retryAfterMs, atMs, reason: reason.slice(0, 300) });
    }
  };
  // Names that have failed are ordered apart and last, because one of them is enough to make an order fail.
  const { others = [], failed = [] } = Object.groupBy(
    due.flatMap(({ name, atMs }) => (atMs > nowMs ? [] : name)),
    (name) => (failures.has(name) ? "failed" : "others"),
  );
  for (const all of [...namesByOrder(others), ...namesByOrder(failed)]) {
    const { open, shut } = await openNames(all, { ...options, account, closedSince }, signal);
    // The failure has cost nothing at the authority, so the other names are looked at again soon.
    await fail(shut, { countOf: (before) => Math.max(before, 2) });
    if (open.length === 0) continue;
    try {
      log.info("ordering a certificate", { names: open.join(), authority: shownUrl(account.directoryUrl) });
      const isReplaced = (name: string) => open.includes(name) || needless.has(name) || !wanted.includes(name);
      const earlier = known.filter((one) => one.isOrdered && one.names.some(isIn(open)) && one.names.every(isReplaced));
      const [replaces] = earlier.flatMap(({ id }) => renewals.idOf(id) ?? []);
      const pem = await order(account, { names: open, replaces, unfinished }, signal);
      renewals.noteOrder(pem);
      await swarm.store(
        open,
        pem,
        earlier.map(({ id }) => id),
      );
      log.info("obtained a new certificate", { names: open.join() });
    } catch (error) {
      signal.throwIfAborted();
      const countOf = error instanceof Outage ? countAfterOutage : (before: number) => before + 1;
      await fail(reasonsFor(open, error), { countOf, retryAfterMs: retryAfterOf(error) });
    }
    return 0;
  }
  return settleMs;
}

interface FailOptions {
  readonly countOf: (before: number) => number;
  readonly retryAfterMs?: number;
}

/** The names that an order's error counts against. If it refuses some of them, the others are ordered again at once. */
function reasonsFor(names: readonly string[], error: unknown): Reasons {
  const refused = error instanceof NameRefusal ? [...error.reasons].filter(([name]) => names.includes(name)) : [];
  return new Map(refused.length > 0 ? refused : names.map((name) => [name, messageOf(error)]));
}

function isIn(names: ReadonlySet<string> | readonly string[]): (name: string) => boolean {
  const all = new Set(names);
  return (name) => all.has(name);
}

/**
 * Finds the names for which our own nodes answer the authority. For names that have been without a response for long,
 * `shut` has the reason.
 */
async function openNames(
  names: readonly string[],
  options: OrdersOptions & { readonly account: AcmeAccount; readonly closedSince: Map<string, number> },
  signal: AbortSignal,
): Promise<{ readonly open: readonly string[]; readonly shut: ReadonlyMap<string, string> }> {
  const { swarm, clock, account, closedSince, selfCheck = checkChallengePath } = options;
  const nodes = await swarm.nodes();
  const thumbprint = thumbprintOf(account.keyPem.reveal());
  const open: string[] = [];
  const shut = new Map<string, string>();
  const paths = await Promise.all(
    names.map((name): SelfCheckResult | Promise<SelfCheckResult> => {
      return usesDns(account, name) ? { kind: "open" } : selfCheck(nodes, { name, thumbprint }, signal);
    }),
  );
  for (const [index, name] of names.entries()) {
    const path = paths[index] as SelfCheckResult; // one for each
    const sinceMs = closedSince.get(name) ?? clock.now();
    const isOver = clock.now() - sinceMs >= timeoutMs;
    if (path.kind === "open" || (path.kind === "unsure" && isOver)) {
      closedSince.delete(name);
      open.push(name);
    } else {
      closedSince.set(name, sinceMs);
      if (path.kind === "shut" && isOver) shut.set(name, path.reason);
    }
  }
  return { open, shut };
}

/** Reads a certificate from a secret; the list is empty if the secret has none with its key. The status names such secrets. */
function parseStored(id: string, data: Uint8Array): readonly ProxyCertificate[] {
  try {
    return [readCertificate(id, data)];
  } catch {
    return [];
  }
}
