// Locks between all test processes of a machine, also those of different checkouts. A lock is an abstract socket,
// because the kernel releases it however its owner ends, and any user can take it.
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const retryMs = 150;

export interface Lock extends AsyncDisposable {
  readonly name: string;
}

/** Waits until one of these locks is free, and takes it. */
export async function takeLock(...names: readonly string[]): Promise<Lock> {
  for (;;) {
    const lock = await tryLock(...names);
    if (lock !== undefined) return lock;
    await sleep(retryMs);
  }
}

/** Takes the first of these locks that is free, if there is one. */
export async function tryLock(...names: readonly string[]): Promise<Lock | undefined> {
  for (const name of names) {
    const lock = createServer().listen(`\0weft-test/${name}`);
    try {
      await once(lock, "listening");
      return Object.assign(lock, { name });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
  return undefined;
}
