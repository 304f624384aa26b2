import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { groupByProcess } from "./processes.ts";

test("the files of a module share a process, always in the same order", () => {
  const files = ["src/network/dns/b.test.ts", "src/base/a.test.ts", "src/network/a.test.ts", "tools/a.test.ts"];
  assert.deepEqual(
    groupByProcess(files, () => 'spawn(process.execPath, { env: { A: process.env["A"] } })'),
    [["src/network/a.test.ts", "src/network/dns/b.test.ts"], ["src/base/a.test.ts"], ["tools/a.test.ts"]],
  );
});

test("a file that measures or changes its process has its own", () => {
  const files = ["src/base/a.test.ts", "src/base/b.test.ts"];
  for (const text of ["process.memoryUsage().rss", 'process.env["PATH"] = bin', 'process.on("exit", end)']) {
    assert.deepEqual(
      groupByProcess(files, () => text),
      files.map((file) => [file]),
    );
  }
});

test("in a shared process, hooks and failures stay with their files", (t) => {
  const home = `${mkdtempSync(`${tmpdir()}/weft-runner-`)}/`;
  t.after(() => rmSync(home, { recursive: true }));
  const sources = {
    "src/a.test.mjs": 'beforeEach(() => globalThis.hooks = (globalThis.hooks ?? 0) + 1); test("a", () => {});',
    "src/b.test.mjs": 'throw new Error("does not load");',
    "src/c.test.mjs": 'test("c", () => { throw new Error("hooks: " + globalThis.hooks); });',
    "src/d.test.mjs": 'test("d", () => process.exit(0));',
  };
  mkdirSync(`${home}src`);
  for (const [file, text] of Object.entries(sources)) {
    writeFileSync(`${home}${file}`, `import { beforeEach, test } from "node:test";\n${text}`);
  }
  const report = (files: readonly string[]) => {
    const program = `import { runFiles } from ${JSON.stringify(import.meta.resolve("./report.ts"))};
      const time = (file) => console.log("time", file);
      console.log(await runFiles(${JSON.stringify({ home, files })}, console.log, time));`;
    writeFileSync(`${home}main.mjs`, program);
    // Without the variables of this run, the program is a test runner of its own.
    return spawnSync(process.execPath, [`${home}main.mjs`], { encoding: "utf8", env: {} }).stdout;
  };
  const [a = "", b = "", c = "", d = ""] = Object.keys(sources);

  const output = report([a, b, c]);
  assert.match(output, /^ok {6}a \(src\/a.test.mjs\)$/m);
  assert.match(output, /^not-ok .*\(src\/b.test.mjs\)\n.*does not load$/m);
  assert.match(output, /^not-ok {2}c \(src\/c.test.mjs\)\n.*hooks: 1$/m);
  assert.deepEqual(output.match(/(?<=^time ).*/gm), [a, b, c]);
  assert.match(output, /passed: 1, failed: 2, skipped: 0/);

  assert.deepEqual(report([d, a]).match(/(?<=^not-ok {2}the process ended .*\().*(?=\))/gm), [d, a]);
});
