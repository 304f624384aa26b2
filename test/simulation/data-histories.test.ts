// `HISTORIES=n` and `SEED=n` in the environment choose more and other histories.
import { test } from "node:test";
import fc from "fast-check";
import { History } from "../data-histories/history.ts";
import { knownHistories } from "../data-histories/known-histories.ts";
import { SimulatedCluster } from "../data-histories/simulated-cluster.ts";
import { histories, type Step } from "../data-histories/steps.ts";

async function play(steps: readonly Step[], seed: number): Promise<void> {
  using cluster = await SimulatedCluster.open(seed);
  const history = new History(cluster);
  await history.play(steps);
  await history.recover();
}

for (const [name, steps] of Object.entries(knownHistories)) test(name, () => play(steps, 1));

const [numRuns, seed] = [Number(process.env["HISTORIES"] ?? 30), Number(process.env["SEED"] ?? 1)];

test(`in ${numRuns} generated histories, a kept service has its rows or waits with the reason (SEED=${seed})`, () =>
  fc.assert(fc.asyncProperty(histories(25), fc.noShrink(fc.nat()), play), {
    numRuns,
    seed,
    includeErrorInReport: true,
  }));
