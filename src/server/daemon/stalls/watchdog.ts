// Finds out what the main thread is doing when its heartbeat is late. It runs in the store's thread, because a thread of
// its own would take 11 MB. So it never blocks, and does not keep that thread alive.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { getEnvironmentData } from "node:worker_threads";
import { isUnreadable, unless } from "../../../lib/base/missing.ts";
import { heartbeatSlots, monotonicMs, sampleFunction, type WatchdogData, watchdogKey } from "./model.ts";

/** A stall of this length may never end, so it is logged from here. */
const hungAfterMs = 10_000;
const checkEveryMs = 100;

const { heartbeat, logFormat } = getEnvironmentData(watchdogKey) as WatchdogData;

/** Returns the last heartbeat. */
async function waitUntilLate(): Promise<bigint> {
  for (;;) {
    const last = Atomics.load(heartbeat, heartbeatSlots.last);
    const leftMs = Number(Atomics.load(heartbeat, heartbeatSlots.late) - monotonicMs());
    if (leftMs <= 0) return last;
    await sleep(leftMs, undefined, { ref: false });
  }
}

/** The kernel function in which the main thread sleeps; undefined if it is running or the kernel does not say. */
function waitChannel(): string | undefined {
  const name = unless(isUnreadable, () => readFileSync("/proc/self/wchan", "latin1"));
  return name === "0" ? undefined : name;
}

async function followStall(last: bigint): Promise<void> {
  // This session stays inside the process and opens no port. V8 interrupts running JavaScript for its request. After
  // a native call it does so at the next function or loop.
  const session = new (await import("node:inspector")).Session();
  session.connectToMainThread();
  let stack: unknown;
  const expression = `${sampleFunction}(${last}n, ${JSON.stringify(waitChannel())})`;
  session.post("Runtime.evaluate", { expression, returnByValue: true }, (error, response) => {
    if (error === null) stack = response.result.value;
  });
  for (let waitedMs = 0; Atomics.load(heartbeat, heartbeatSlots.last) === last; waitedMs += checkEveryMs) {
    if (waitedMs === hungAfterMs) {
      const log = (await import("../../../lib/base/log.ts")).openLog(() => "error", logFormat);
      log.error("the main thread is blocked", {
        stalledMs: Number(monotonicMs() - last),
        blockedIn: waitChannel(),
        stack,
      });
    }
    await sleep(checkEveryMs, undefined, { ref: false });
  }
  session.disconnect();
}

for (;;) await followStall(await waitUntilLate());
