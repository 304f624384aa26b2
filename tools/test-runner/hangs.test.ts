import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { readOrUndefined } from "../../src/lib/base/read-text.ts";
import { eventually } from "../../src/lib/base/testing-eventually.ts";

/** A test that waits for a pipe. It prints now and then, because the runner saves the stacks once for each silence. */
const source = `
  import { writeFileSync } from "node:fs";
  import { open } from "node:fs/promises";
  import { test } from "node:test";
  test("waits", async () => {
    const opening = open("pipe");
    writeFileSync("pid", String(process.pid));
    using _ = setInterval(() => console.log("waiting"), 3000);
    await (await opening).close();
  });`;

test("the runner saves the stacks and pending requests of a silent test, which goes on", async (t) => {
  const home = mkdtempSync(`${tmpdir()}/weft-runner-`);
  writeFileSync(`${home}/a.test.mjs`, source);
  execFileSync("mkfifo", [`${home}/pipe`]);
  // Without the variables of this run, the program is a test runner of its own.
  const env = { PATH: process.env["PATH"], WEFT_TEST_SILENCE_S: "1" };
  const words = [`${import.meta.dirname}/report.ts`, "a.test.mjs"];
  const runner = spawn(process.execPath, words, { cwd: home, env, detached: true });
  const closed = once(runner, "close");
  let output = "";
  runner.stdout.on("data", (chunk) => (output += chunk));
  const directory = () => /its stacks are in (\S+)\n/.exec(output)?.[1];
  t.after(async () => {
    if (runner.exitCode === null) process.kill(-(runner.pid ?? assert.fail()), "SIGKILL");
    await closed;
    for (const path of [home, ...globSync(`${directory() ?? home}*`)]) rmSync(path, { recursive: true, force: true });
  });

  const textOf = (path: string) => readOrUndefined(path) ?? "";
  const pid = await eventually("the test runs", () => textOf(`${home}/pid`) || undefined);
  const saved = (name: string) => textOf(`${directory()}/${name}`);
  await eventually("the request is saved", () => saved(`${pid}-node.json`).includes("FSReqPromise"));
  await eventually("the kernel's view is saved", () => /wchan:[\s\S]*a\.test\.mjs/.test(saved(`${pid}-kernel.txt`)));
  await eventually("the threads are saved", () => saved("threads.txt").includes(`\n${pid}\t${runner.pid}\t${pid}\t`));

  await writeFile(`${home}/pipe`, "");
  await closed;
  assert.match(output, /^ok +waits/m);
});
