// Runs test files side by side. Some compute all the time and others mostly wait, so no fixed number keeps the
// processors busy without starving the tests.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

export interface Lanes {
  /** This many jobs always run. */
  readonly least: number;
  readonly most: number;
  /** Watches the machine for a moment, and reports whether it had time to spare. */
  readonly hasCapacity: () => Promise<boolean>;
}

/** Starts the jobs in their order, and resolves when all have ended. */
export async function runInLanes<Job>(
  jobs: readonly Job[],
  { least, most, hasCapacity }: Lanes,
  runJob: (job: Job) => Promise<void>,
): Promise<void> {
  const running = new Set<Promise<void>>();
  for (const job of jobs) {
    while (running.size >= least) {
      const answer = await Promise.race([...running, ...(running.size < most ? [hasCapacity()] : [])]);
      if (answer === true) break;
    }
    const one: Promise<void> = runJob(job).finally(() => running.delete(one));
    running.add(one);
  }
  await Promise.all(running);
}

/** The time is long enough for a file that was just started to show what it needs. */
const watchMs = 2000;
const spareShare = 0.15;

export async function hasIdleProcessors(): Promise<boolean> {
  const before = processorTicks();
  await sleep(watchMs);
  const after = processorTicks();
  return (after.idle - before.idle) / (after.all - before.all) > spareShare;
}

function processorTicks(): { readonly idle: number; readonly all: number } {
  // The fields are user, nice, system, idle, iowait, irq, softirq and steal: see proc_stat(5).
  const ticks = readFileSync("/proc/stat", "utf8").split(/\s+/, 9).slice(1).map(Number);
  return { idle: (ticks[3] ?? 0) + (ticks[4] ?? 0), all: ticks.reduce((sum, one) => sum + one) };
}
