// Limits the load of tests. All runs on a machine take their shares from one budget.
import { availableParallelism } from "node:os";
import { takeLock } from "../../test/support/machine-lock.ts";

export interface Budget {
  readonly name: string;
  readonly shares: number;
}

export const sharesPerProcessor = 4;
export const machineBudget: Budget = { name: "budget", shares: sharesPerProcessor * availableParallelism() };

/** Starts the jobs in their order, each as soon as its shares are free. One that needs more than exist takes all. */
export async function runWithinBudget<Job extends { readonly shares: number }>(
  jobs: readonly Job[],
  budget: Budget,
  runJob: (job: Job) => Promise<void>,
): Promise<void> {
  const running: Promise<void>[] = [];
  for (const job of jobs) {
    const held = await takeShares(budget, job.shares);
    running.push(runJob(job).finally(() => held.disposeAsync()));
  }
  await Promise.all(running);
}

async function takeShares({ name, shares }: Budget, count: number): Promise<AsyncDisposableStack> {
  await using _ = await becomeFirst(name);
  await using held = new AsyncDisposableStack();
  const locks = Array.from({ length: shares }, (_, index) => `${name}/${index}`);
  for (let taken = 0; taken < Math.min(count, shares); taken++) held.use(await takeLock(...locks));
  return held.move();
}

/**
 * Only the first run of the queue collects shares, so two cannot wait for each other's. A run has to be second before,
 * so it cannot be first twice while another one waits.
 */
async function becomeFirst(budget: string): Promise<AsyncDisposable> {
  await using _ = await takeLock(`${budget}/second`);
  return await takeLock(`${budget}/first`);
}
