// One deployment of a stack at a time. The lock is a config, because a swarm refuses a second one of the same name.

import { EngineError } from "../../../lib/base/errors.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { deployLockName, lockExpiryMs, lockHolderLabel, protectedLockLabel } from "../../../lib/release-records/mod.ts";
import { awaitingLeader, lacksLeader } from "../observe/await-leader.ts";
import { type DockerApi, orRefusal, type StoredFile, withFilters } from "../observe/docker-api.ts";
import { watchChanges } from "../observe/watch.ts";

const renewalMs = 5000;
const maxMisses = 3;
const readOnlyPosts = ["/weft/deploy/check", "/weft/http/openings"];

interface LockRecord extends StoredFile {
  readonly Version: { readonly Index: number };
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
}

interface LockOptions {
  readonly stack: string;
  /** Who deploys, for the messages of others. */
  readonly holder: string;
  /** How long to wait for another holder. Without it, only one that seems to be dead is waited for. */
  readonly timeoutMs?: number | undefined;
  readonly report: (line: string) => void;
  /** A client that still works after the deployment was interrupted. */
  readonly cleanUpApi: () => DockerApi;
}

/**
 * @returns a client that checks the lock before each change, so that a holder that was suspended changes nothing more.
 * @throws {EngineError} `conflict` if another deployment is under way.
 */
export async function lockStack(
  manager: DockerApi,
  options: LockOptions,
  signal: AbortSignal,
): Promise<DockerApi & AsyncDisposable> {
  const api = awaitingLeader(manager, options, signal);
  // The monotonic clock stops while a laptop sleeps.
  let renewedAtMs = Date.now();
  const id = await acquire(api, options, signal);
  const read = async () => {
    const lock = await findLock(api, id);
    if (lock === undefined) {
      throw new EngineError(
        "unavailable",
        `this deployment has lost its lock on ${options.stack}, probably to another one, and stops here`,
      );
    }
    return lock;
  };
  const write = async () => {
    const beganMs = Date.now();
    const lock = await read();
    await api.call("POST", `/configs/${id}/update?version=${lock.Version.Index}`, lock.Spec);
    renewedAtMs = beganMs;
  };
  let renewal = Promise.resolve();
  const renew = () => {
    renewal = renewal.then(write, write);
    return renewal;
  };
  // The next change reports an error that lasts.
  const timer = setInterval(() => void renew().catch(() => {}), renewalMs);
  return {
    ...api,
    async call(method, path, body) {
      const isFresh = Math.abs(Date.now() - renewedAtMs) < 2 * renewalMs;
      if (method !== "GET" && !readOnlyPosts.includes(path)) await (isFresh ? read() : renew());
      return await api.call(method, path, body);
    },
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      // If the manager cannot be reached, the lock expires.
      await options
        .cleanUpApi()
        .call("DELETE", `/configs/${id}?name=${deployLockName(options.stack)}`)
        .catch(() => {});
    },
  };
}

/** It waits for a holder that is alive only on request, because an older version could be deployed last. */
async function acquire(api: DockerApi, options: LockOptions, signal: AbortSignal): Promise<string> {
  const { stack, holder, timeoutMs } = options;
  const Name = deployLockName(stack);
  const spec = { Name, Labels: { [lockHolderLabel]: holder, [protectedLockLabel]: "true" }, Data: btoa(stack) };
  const create = () => orRefusal(api.call<{ readonly ID: string }>("POST", "/configs/create", spec));

  // Events need another connection, which is slow over ssh.
  const uncontended = await create();
  if (!(uncontended instanceof EngineError)) return uncontended.ID;
  if (lacksLeader(uncontended)) throw uncontended;

  using changes = await watchChanges(api, { type: ["config"], prefix: Name });
  const deadline = performance.now() + (timeoutMs ?? Number.POSITIVE_INFINITY);
  let misses = 0;
  let earlier: LockRecord | undefined;
  for (;;) {
    const created = await create();
    if (!(created instanceof EngineError)) return created.ID;

    const path = withFilters("/configs", { name: [Name], label: [lockHolderLabel] });
    const [lock] = await api.call<readonly LockRecord[]>("GET", path);
    if (lock === undefined) {
      // The holder may have released it between the two requests.
      misses += 1;
      if (misses < maxMisses) continue;
      throw new EngineError("conflict", `cannot lock ${stack}: ${created.message}`, { cause: created });
    }
    misses = 0;

    const { SystemTime } = await api.call<{ readonly SystemTime: string }>("GET", "/info");
    const leftMs = Date.parse(lock.UpdatedAt) + lockExpiryMs - Date.parse(SystemTime);
    const contention = { lock, earlier, leftMs };
    checkShouldWait(contention, { ...options, deadline });
    reportWaiting(contention, options);
    earlier = lock;

    // No event says that the manager's clock has been set.
    if (leftMs > 0) await changes.next(Math.min(leftMs, renewalMs, deadline - performance.now()), signal);
    else await removeExpired(api, lock.ID);
  }
}

/** Another deployment's lock. */
interface Contention {
  readonly lock: LockRecord;
  /** The lock that the attempt before has found. */
  readonly earlier: LockRecord | undefined;
  /** The time until it expires, by the manager's clock. */
  readonly leftMs: number;
}

/** @throws {EngineError} `conflict` after the timeout, or without one as soon as the holder shows that it is alive. */
function checkShouldWait(
  { lock, earlier, leftMs }: Contention,
  { stack, timeoutMs, deadline }: LockOptions & { readonly deadline: number },
): void {
  const refusal = `${describeLock(lock, stack)}; nothing was changed. Try again when that has ended`;

  if (timeoutMs === undefined) {
    const wasRenewed = earlier !== undefined && earlier.Version.Index !== lock.Version.Index;
    if (wasRenewed) throw new EngineError("conflict", `${refusal}, or add --lock-timeout 10m`);
  } else if (leftMs > 0 && performance.now() >= deadline) {
    throw new EngineError("conflict", refusal);
  }
}

/** Reports each lock once. */
function reportWaiting({ lock, earlier, leftMs }: Contention, { stack, timeoutMs, report }: LockOptions): void {
  const isValid = leftMs > 0;
  const isReported = earlier?.ID === lock.ID;
  if (!isValid || isReported) return;

  const expiry = `if that was killed, its lock expires in ${Math.ceil(leftMs / 1000)} s`;
  const outlook = timeoutMs === undefined ? expiry : "waiting for that to end";
  report(`${describeLock(lock, stack)}; ${outlook}`);
}

function describeLock(lock: LockRecord, stack: string): string {
  return `${getOwn(lock.Spec.Labels, lockHolderLabel)} has been deploying ${stack} since ${lock.CreatedAt}`;
}

/** Several commands may wait for the same lock, and only one of them removes it. */
async function removeExpired(api: DockerApi, id: string): Promise<void> {
  const result = await orRefusal(api.call("DELETE", `/configs/${id}`));
  if (result instanceof EngineError && (await findLock(api, id)) !== undefined) throw result;
}

async function findLock(api: DockerApi, id: string): Promise<LockRecord | undefined> {
  return (await api.call<readonly LockRecord[]>("GET", withFilters("/configs", { id: [id] })))[0];
}
