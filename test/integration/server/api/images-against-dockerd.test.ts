// Runs generated steps on images and volumes on weftd and on a real dockerd 28. After each step the response, the events,
// the images, and the volumes with their files must be the same, apart from differential/tolerated-steps.ts.
import { test } from "node:test";
import { seededRandom } from "../../../../src/lib/base/random.ts";
import { seedsOf } from "../../../../src/lib/base/testing-search.ts";
import { type ApiStep, runAll } from "../../../support/same-commands.ts";
import { generateSteps } from "./differential/generated-steps.ts";
import { ObservedEngine } from "./differential/observed-engine.ts";
import { type Case, compareWithDockerd } from "./differential/reference.ts";
import { tolerated } from "./differential/tolerated-steps.ts";

const stepsEach = 100;

function historyOf(seed: number): Case {
  return {
    name: `${stepsEach} steps of SEED=${seed}`,
    async run(socket, program) {
      const engine = new ObservedEngine(socket, program === "dockerd" ? "1.51" : "1.56");
      await engine.clear();
      const steps = generateSteps(stepsEach, seededRandom(seed)).map(
        (step, index): ApiStep => ({
          line: `${index}: ${step.line}`,
          run: async () => ({ response: await step.run(engine), ...(await engine.observe()) }),
        }),
      );
      return await runAll(steps, socket);
    },
  };
}

test("images and volumes behave as with dockerd 28", { timeout: 1_800_000 }, async (t) => {
  const cases = seedsOf({ sample: 3, round: 10 }).map(historyOf);
  await compareWithDockerd(t, { subject: "images", cases, tolerated });
});
