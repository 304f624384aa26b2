// weftd is killed after each step of a `weft` command. The same command, run again, must leave the work complete.

import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import { weft as program } from "../../../../support/doctor.ts";
import { assertRefused } from "../../../../support/edge.ts";
import { command, eventually, type Result, restart, type TestLab, withLab } from "../../../../support/lab.ts";

function weft(lab: TestLab, host: number, words: readonly string[]): Promise<Result> {
  return command(["env", `DOCKER_HOST=unix://${lab.host(host).socket}`, ...program, ...words], { timeoutMs: 300_000 });
}

/** Runs a command while weftd dies after this step, and starts the next weftd. */
async function killDuring(lab: TestLab, host: number, step: string, run: () => Promise<Result>): Promise<void> {
  await restart(lab, host, { environment: { WEFT_CRASH_AFTER: step } });
  const { code, output } = await run();
  assert.notEqual(code, 0, `${step} has not come: ${output}`);
  await eventually(`weftd has died after ${step}: ${output}`, () => weftdIn(lab.host(host).pidFile) === undefined);
  await restart(lab, host);
}

const interrupt = (lab: TestLab, host: number, step: string, words: readonly string[]) =>
  killDuring(lab, host, step, () => weft(lab, host, words));
const interruptDocker = (lab: TestLab, host: number, step: string, words: readonly string[]) =>
  killDuring(lab, host, step, () => lab.docker(host, ...words));

test("interrupted commands are completed", { timeout: 1_200_000 }, async (t) => {
  await withLab("wsteps", 2, async (lab) => {
    const ok = async (host: number, ...words: readonly string[]) => {
      const { code, output } = await weft(lab, host, words);
      assert.equal(code, 0, `weft ${words.join(" ")}: ${output}`);
      return output;
    };

    await t.test("weft host restore", async () => {
      const file = join(lab.host(1).dataRoot, "host1.weft");
      const write = ["toolbox", "sh", "-c", "echo own >>/written; echo row >>/data/rows; cat /written /data/rows"];
      await lab.ok(1, "run", "--name", "db", "--net", "none", "-v", "data:/data", "-v", "unsaved:/more", ...write);
      await ok(1, "host", "backup", "--volumes", file, "data");
      await lab.ok(1, "rm", "db");
      await interrupt(lab, 2, "restore.layers", ["host", "restore", file]);
      assert.equal(await lab.ok(2, "ps", "-aq"), "");

      await restart(lab, 2, { environment: { WEFT_CRASH_AFTER: "restore.ready" } });
      assert.notEqual((await weft(lab, 2, ["host", "restore", file])).code, 0);
      await eventually("weftd has died", () => weftdIn(lab.host(2).pidFile) === undefined);
      for (const step of ["restore.records", "restore.containers", "restore.volumes"]) {
        await assert.rejects(startHost(lab.host(2), () => {}, { environment: { WEFT_CRASH_AFTER: step } }));
      }
      await restart(lab, 2);
      assert.match(
        (await weft(lab, 2, ["host", "restore", file])).output,
        /the backup of \S+ from \S+ was restored here completely/,
      );
      assert.equal(await lab.ok(2, "start", "-a", "db"), "own\nown\nrow\nrow");
      assert.ok(!readdirSync(lab.host(2).dataRoot).some((name) => name.startsWith("restore")));
      rmSync(file);
    });

    const init = ["swarm", "init", "--advertise-addr", lab.host(1).address];
    await interruptDocker(lab, 1, "swarm.create", init);
    await lab.ok(1, ...init);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    await interruptDocker(lab, 2, "swarm.enrolled", ["swarm", "join", "--token", token, lab.host(1).address]);
    const state = () => lab.ok(2, "info", "-f", "{{.Swarm.LocalNodeState}}");
    await eventually("weftd completes the join", async () => (await state()) === "active");
    const worker = await lab.ok(2, "info", "-f", "{{.Swarm.NodeID}}");
    const trust = () => lab.ok(1, "node", "inspect", "-f", '{{index .Spec.Labels "weft.trusted"}}', worker);
    const account = () =>
      lab.ok(1, "secret", "inspect", "-f", '{{index .Spec.Labels "weft.http.account"}}', "weft-http-account");
    // No node matches the constraint, so no proxy starts. Without routes, nothing is asked of the authority.
    const enable = ["http", "enable", "--constraint", "node.labels.nowhere==true"];

    await t.test("a refused weft http enable trusts no node", async () => {
      await assertRefused(weft(lab, 1, ["http", "enable", "--constraint", "nonsense"]), /nonsense|constraint/);
      assert.equal(await trust(), "");
    });

    await t.test("the first weft http enable", async () => {
      const first = [...enable, "--ca", "https://127.0.0.1:1/first", "--email", "ops@example.com"];
      await interrupt(lab, 1, "http.node-labelled", first);
      await interrupt(lab, 1, "http.service", first);
      await ok(1, ...first);
      assert.equal(await trust(), "true");
      assert.match(await account(), /\/first.*ops@example\.com/);
    });

    await t.test("weft http enable with another authority keeps the other options", async () => {
      const second = [...enable, "--ca", "https://127.0.0.1:1/second"];
      await interrupt(lab, 1, "http.account-removed", second);
      await ok(1, ...second);
      assert.match(await account(), /\/second.*ops@example\.com/);
    });

    await t.test("weft rotate-keys", async () => {
      await interrupt(lab, 1, "swarm.keys-rotated", ["rotate-keys"]);
      await eventually("the worker is back", async () => {
        return (await lab.ok(1, "node", "inspect", "-f", "{{.Status.State}}", worker)) === "ready";
      });
      assert.doesNotMatch(await ok(1, "rotate-keys"), /offline/);
    });

    await t.test("docker swarm leave", async () => {
      await interruptDocker(lab, 2, "swarm.leaving", ["swarm", "leave"]);
      assert.equal(await state(), "inactive");
    });
  });
});
