import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { parseResult } from "./model.ts";
import { groupByProcess } from "./processes.ts";

test("the files of a large module, or of all small ones, share a process, always in the same order", () => {
  const files = [
    "src/core/network/dns/b.test.ts",
    "src/lib/base/a.test.ts",
    "src/core/network/a.test.ts",
    "tools/a.test.ts",
    "src/clients/ui/a.test.ts",
  ];
  assert.deepEqual(
    groupByProcess(files, () => 'spawn(process.execPath, { env: { A: process.env["A"] } })'),
    [
      ["src/core/network/a.test.ts", "src/core/network/dns/b.test.ts"],
      ["src/clients/ui/a.test.ts", "src/lib/base/a.test.ts"],
      ["tools/a.test.ts"],
    ],
  );
});

test("simulations share a process only if they run the same world", () => {
  const [basics, churn, tunnels, years] = ["cluster-basics", "cluster-churn", "tunnels", "years"].map(
    (name) => `test/simulation/${name}.test.ts`,
  );
  assert.deepEqual(
    groupByProcess([basics, tunnels, churn, years].map(String), () => ""),
    [[basics, churn], [tunnels], [years]],
  );
});

test("a file that measures or changes its process has its own", () => {
  const files = ["src/lib/base/a.test.ts", "src/lib/base/b.test.ts"];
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
    "src/e.test.mjs": 'test("e", () => void process.once("exit", () => process.exit(3)));',
    "src/skipped.test.mjs": 'test.suite("s", { skip: true }, () => test("a", () => {})); test.todo("b");',
    "src/skipped-too-late.test.mjs": 'test("a", (t) => { t.skip(); throw new Error(); });',
    "src/late.test.mjs": 'test("a", () => void setImmediate(() => { throw new Error(); }));',
    "src/empty.test.mjs": "",
  };
  mkdirSync(`${home}src`);
  for (const [file, text] of Object.entries(sources)) {
    writeFileSync(`${home}${file}`, `import { beforeEach, test } from "node:test";\n${text}`);
  }
  const report = (files: readonly string[]) => {
    const words = [`${import.meta.dirname}/report.ts`, ...files];
    // Without the variables of this run, the program is a test runner of its own.
    return spawnSync(process.execPath, words, { cwd: home, encoding: "utf8", env: {} }).stdout;
  };
  const [a = "", b = "", c = "", d = ""] = Object.keys(sources);

  const output = report([a, b, c]);
  assert.match(output, /^ok {6}a \(src\/a.test.mjs\)$/m);
  assert.match(output, /^not-ok .*\(src\/b.test.mjs\)\n.*does not load$/m);
  assert.match(output, /^not-ok {2}c \(src\/c.test.mjs\)\n.*hooks: 1$/m);
  const counts = (text: string) =>
    text
      .split("\n")
      .flatMap((line) => parseResult(line) ?? [])
      .map(({ file, passed, failed }) => `${file} ${passed} ${failed}`);
  assert.deepEqual(counts(output), [`${a} 1 0`, `${b} 0 1`, `${c} 0 1`]);
  // A file without a result counts as failed (script.ts).
  assert.deepEqual(counts(report([d, a])), []);
  assert.deepEqual(counts(report([a, "src/e.test.mjs"])), [`${a} 1 1`, "src/e.test.mjs 1 1"]);
  assert.deepEqual(counts(report([d])), [`${d} 0 1`]);
  const silent = ["src/skipped-too-late.test.mjs", "src/empty.test.mjs"];
  assert.deepEqual(
    counts(report(silent)),
    silent.map((file) => `${file} 0 1`),
  );
  assert.equal(counts(report(["src/late.test.mjs", c]))[0], "src/late.test.mjs 1 1");
  assert.match(report(["src/skipped.test.mjs"]), /"passed":0,"failed":0,"skipped":2/);
});
