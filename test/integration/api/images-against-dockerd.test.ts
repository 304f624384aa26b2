// Runs generated steps on images and volumes on weftd and on a real dockerd 28. After each step the response, the events,
// the images, and the volumes with their files must be the same, apart from differential/tolerated-steps.ts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../src/base/random.ts";
import { withDockerd } from "../../support/dockerd.ts";
import { withLab } from "../../support/lab.ts";
import { type ApiStep, differences } from "../../support/same-commands.ts";
import { generateSteps } from "./differential/generated-steps.ts";
import { ObservedEngine } from "./differential/observed-engine.ts";
import { tolerated } from "./differential/tolerated-steps.ts";

const firstSeed = Number(process.env["SEED"] ?? 1);
const histories = Number(process.env["HISTORIES"] ?? 10);
const stepsEach = 100;

test("images and volumes behave as with dockerd 28", { timeout: 1_800_000 }, async (t) => {
  await withDockerd({ name: "wimgdk28", version: "28" }, async (dockerd) => {
    await withLab("wimgsteps", 1, async (lab) => {
      const sockets = { theirs: dockerd.socket, ours: lab.host(1).socket };
      const theirs = new ObservedEngine(sockets.theirs, "1.51");
      const ours = new ObservedEngine(sockets.ours, "1.56");
      for (let seed = firstSeed; seed < firstSeed + histories; seed++) {
        await t.test(`${stepsEach} steps of SEED=${seed}`, async () => {
          await Promise.all([theirs.clear(), ours.clear()]);
          const steps = generateSteps(stepsEach, seededRandom(seed)).map(
            (step, index): ApiStep => ({
              line: `${index}: ${step.line}`,
              async run(socket) {
                const engine = socket === sockets.ours ? ours : theirs;
                return { response: await step.run(engine), ...(await engine.observe()) };
              },
            }),
          );
          const found = await differences(steps, sockets, tolerated);
          assert.ok(found.length === 0, `dockerd's lines (-), and ours (+):\n${found.join("\n")}`);
        });
      }
    });
  });
});
