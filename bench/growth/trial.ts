// Runs a dimension at its two sizes, and collects what its steps cost.
import { type Cost, type Dimension, Refusal, type Trial } from "./model.ts";
import type { ProbedHost } from "./probed-host.ts";
import { openDashboard, runCommands } from "./readers.ts";
import { type Growth, mayMissRatio, type Result, restartStep, stepsThatMayMiss } from "./report.ts";

export interface Bench {
  readonly host: ProbedHost;
  /** The CPU time of a restart without objects. If it is undefined, trials leave out `weigh` and `observe`. */
  readonly emptyRestartMs: number | undefined;
  /** The folder that gets a CPU profile of each dimension. They then run only at the full size, without a restart. */
  readonly profiles: string | undefined;
}

interface TrialOptions {
  readonly size: number;
  readonly shouldRestart: boolean;
}

/** The full size comes first. What is cheap there cannot miss the ratio, and is not tried at a tenth. */
export async function grow(bench: Bench, dimension: Dimension, size: number): Promise<Growth> {
  const { name } = dimension;
  if (bench.profiles !== undefined) {
    const path = `${bench.profiles}/${name.replace(/\W+/g, "-")}.cpuprofile`;
    const large = await bench.host.profile(path, () => tryAt(bench, dimension, { size, shouldRestart: false }));
    return { name, small: undefined, large };
  }

  const large = await tryAt(bench, dimension, { size, shouldRestart: true });
  if (!mayMissRatio(large)) return { name, small: undefined, large };

  const shouldRestart = stepsThatMayMiss(large).includes(restartStep);
  return { name, small: await tryAt(bench, dimension, { size: Math.ceil(size / 10), shouldRestart }), large };
}

async function tryAt(bench: Bench, dimension: Dimension, { size, shouldRestart }: TrialOptions): Promise<Result> {
  const { host, emptyRestartMs } = bench;
  const steps = new Map<string, Cost>();
  const heapBeforeMiB = emptyRestartMs === undefined ? 0 : await host.heapMiB();
  let memoryMiB = 0;
  let refusal: string | undefined;
  let hasRestarted = false;

  const readWith = (name: string, read: () => Promise<void>) =>
    trial.step(name, () => trial.clientStep(`${name}'s own`, read)).catch(trial.tolerate);

  const trial: Trial = {
    size,
    host,
    async step(name, work) {
      const { cost, outcome } = await host.measure(work);
      steps.set(name, cost);
      return await outcome;
    },
    async clientStep<T>(name: string, work: () => T): Promise<Awaited<T>> {
      const before = process.threadCpuUsage();
      const outcome = await work();
      const { user, system } = process.threadCpuUsage(before);
      steps.set(name, { cpuMs: (user + system) / 1000, pauseMs: 0 });
      return outcome;
    },
    async weigh() {
      if (emptyRestartMs !== undefined) memoryMiB = (await host.heapMiB()) - heapBeforeMiB;
    },
    async observe(commands = []) {
      if (emptyRestartMs === undefined) return;
      await trial.weigh();
      await readWith("weft", () => runCommands(commands));
      await readWith("dashboard", openDashboard);
      if (!shouldRestart) return;

      const { cpuMs, pauseMs } = await host.restart();
      steps.set(restartStep, { cpuMs: Math.max(cpuMs - emptyRestartMs, 0), pauseMs });
      hasRestarted = true;
    },
    tolerate(error) {
      if (!(error instanceof Refusal)) throw error;
      refusal ??= error.message;
    },
  };

  await dimension.run(trial).catch(trial.tolerate);
  // weftd loads some of its code at the first request for it, which is not the cost of the next trial.
  if (hasRestarted) await openDashboard();
  return { size, steps, memoryMiB, refusal };
}
