// The histories of test/data-histories on real hosts. simulation/data-histories generates many more.

import { test } from "node:test";
import * as fc from "fast-check";
import { searchOf } from "../../../../../src/lib/base/testing-search.ts";
import { History } from "../../../../data-histories/history.ts";
import { knownHistories, projectHistory, sharingHistory } from "../../../../data-histories/known-histories.ts";
import { RealCluster } from "../../../../data-histories/real-cluster.ts";
import { histories, type Step } from "../../../../data-histories/steps.ts";
import { withLab } from "../../../../support/lab.ts";

function play(steps: readonly Step[]): Promise<void> {
  return withLab("whistory", 3, async (lab) => {
    const history = new History(await RealCluster.open(lab));
    // Real hosts cannot be read at one moment, so each step has its full effect.
    await history.play(steps.map(({ hurryMs: _, ...step }) => step));
    await history.recover();
  });
}

test("SQLite keeps its rows through the known histories", { timeout: 1_800_000 }, () =>
  play(Object.values(knownHistories).flat()),
);

test("SQLite keeps its rows through one-off containers and rollbacks", { timeout: 1_800_000 }, () =>
  play(projectHistory),
);

test("replicas keep the rows of a shared volume", { timeout: 1_800_000 }, () => play(sharingHistory));

const { seed, count: maxSteps } = searchOf({ sample: 6, round: 25 });
const [generated = []] = await fc.sample(fc.noBias(histories(maxSteps)), { numRuns: 1, seed });

test(`SQLite keeps its rows through a generated history (SEED=${seed})`, { timeout: 1_800_000 }, () => play(generated));
