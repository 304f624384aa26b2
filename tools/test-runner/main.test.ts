// Runs the real runner in a small repository of its own.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempDisposableSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { home } from "../../src/lib/base/installation.ts";
import { needsPrivileges, needsProgram } from "../../src/lib/base/testing-programs.ts";

const [a, b] = ["test/installed/a.test.ts", "test/installed/b.test.ts"];

function openRepository(bodies: Readonly<Record<string, string>>) {
  const world = mkdtempDisposableSync(`${tmpdir()}/weft-runner-`);
  const cwd = `${world.path}/checkout`;
  const filter = (path: string) => !path.endsWith(".test.ts");
  const runner = [
    "tools/test-runner",
    "tools/git.ts",
    "tools/checks/imports.ts",
    "tools/checks/modules.ts",
    "test/files.ts",
    "test/shared-labs",
    "test/support",
    "src/lib/base",
  ];
  for (const path of [...runner, "package.json", ".gitignore"])
    cpSync(`${home}/${path}`, `${cwd}/${path}`, { recursive: true, filter });
  for (const folder of ["node_modules", "test/installed"]) mkdirSync(`${cwd}/${folder}`);
  symlinkSync(`${home}/node_modules/zod`, `${cwd}/node_modules/zod`);
  // The run around this test holds shares of the machine's budget. With one share, the files run in order.
  const budget = `${cwd}/tools/test-runner/budget.ts`;
  writeFileSync(
    budget,
    readFileSync(budget, "utf8").replace(/name: "budget".*}/, `name: "${process.pid}", shares: 1 }`),
  );
  for (const [file, body] of Object.entries(bodies))
    writeFileSync(
      `${cwd}/${file}`,
      `import fs from "node:fs"; import test from "node:test"; test("it", (t) => { ${body} });`,
    );
  const env = { PATH: process.env["PATH"], NODE_COMPILE_CACHE: `${world.path}/cache`, WORLD: world.path };
  const commit = "git init -q; git add .; git -c user.name=test -c user.email=test@localhost commit -qm first";
  execFileSync("sh", ["-ec", commit], { cwd, env, stdio: "pipe" });
  const start = (program: string, words: string, more = {}) => {
    const script = `RUNNER=$$ exec "$0" tools/test-runner/${program} ${words} 2>&1`;
    const { status, stdout } = spawnSync("sh", ["-c", script, process.execPath], {
      cwd,
      env: { ...env, ...more },
      encoding: "utf8",
    });
    return { status, stdout, finished: stdout.match(/(?<=^(ok|failed) +)\S+(?=: \d+ of)/gm) ?? [] };
  };
  const run = (words: string, more = {}) => start("main.ts", words, more);
  const search = (words: string, more = {}) => start("search.ts", words, more);
  const runAtTerminal = (words: string) => {
    const script = `${process.execPath} tools/test-runner/main.ts ${words}`;
    return spawnSync("script", ["--quiet", "--command", script, "/dev/null"], { cwd, env, encoding: "utf8" }).stdout;
  };
  return { ...world, cwd, run, search, runAtTerminal };
}

test("a killed suite continues on the same source only, and the status says what is left", needsProgram("git"), () => {
  using repository = openRepository({ [a]: "", [b]: "if (process.env.KILL) process.kill(process.env.RUNNER, 9);" });
  const { run, cwd } = repository;
  assert.equal(run("installed", { KILL: "1" }).status, null);
  const left = run("installed --status");
  assert.equal(left.status, 1);
  assert.deepEqual(left.stdout.match(/^not run.*/gm), [`not run  ${b}`]);

  const continued = run("installed");
  assert.deepEqual(continued.finished, [b]);
  assert.match(continued.stdout, /\n2 passed, 0 failed, 0 skipped\n$/);
  assert.equal(run("installed --status", { WEFT_HAPROXY: "host" }).status, 1);
  writeFileSync(`${cwd}/src/new.ts`, "");
  assert.match(
    run("installed --status").stdout,
    /a.test.ts \(passed on \w{8}\)\n.*\n== 0 of 2 files have passed on \w{8}\+/,
  );
  rmSync(`${cwd}/src/new.ts`);
  assert.equal(run("installed --status").status, 0);
  assert.deepEqual(run("installed --again --shard 2/2").finished, [b]);
  run("installed --again", { KILL: "1" });
  assert.deepEqual(run("installed --status").stdout.match(/^not run.*/gm), [`not run  ${b}`]);
});

test("an edit of the checkout reaches the next suite, but not the running one", needsProgram("git"), () => {
  using repository = openRepository({
    [a]: `fs.writeFileSync(process.env.WORLD + "/checkout/${b}", "broken");`,
    [b]: 'fs.readlinkSync(".weft/tools");',
  });
  assert.match(repository.run("installed").stdout, /\n2 passed, 0 failed, 0 skipped\n$/);
  assert.match(repository.run("installed").stdout, /\n1 passed, 1 failed, 0 skipped\n$/);
  assert.match(repository.run("installed --status").stdout, /^failed .*b.test.ts$/m);
});

test("where no lab can run, its files are skipped with the reason, and fail a strict run", needsProgram("git"), () => {
  using repository = openRepository({ [a]: "", "src/unit.test.ts": "" });
  const machine = { WEFT_LAB_PROBLEM: "the reason\nthe advice" };
  const { status, stdout } = repository.run("unit installed", machine);
  assert.match(stdout, /count as skipped: the reason\nthe advice\n1 passed, 0 failed, 1 skipped\n$/);
  assert.equal(status, 0);
  assert.equal(repository.run("unit installed --strict", machine).status, 1);
  assert.equal(repository.run("installed --status").status, 1);
});

test(
  "the status names skipped tests and a single test's failure, and the next run repeats them",
  needsProgram("git"),
  () => {
    const oneSkipped = 'return t.test("inner", { skip: true });';
    using repository = openRepository({ [a]: oneSkipped, [b]: "if (process.env.FAIL) throw new Error();" });
    const { run } = repository;
    assert.equal(run("installed").status, 0);
    assert.match(run("installed kernal --status").stdout, /^weft test: "kernal" is neither/);
    assert.equal(run(`${b} it`, { FAIL: "1" }).status, 1);
    assert.deepEqual(run("installed --status").stdout.split("\n", 2), [`failed   ${b}`, `skipped  ${a} (1)`]);
    assert.deepEqual(run("installed").finished, [a, b]);
  },
);

test("a file whose tests were all skipped has not passed", needsProgram("git"), () => {
  using repository = openRepository({ [a]: "t.skip();", [b]: "" });
  repository.run("installed");
  const { status, stdout } = repository.run("installed --status");
  assert.equal(status, 1);
  assert.deepEqual(stdout.match(/^skipped.*/gm), [`skipped  ${a} (all 1)`]);
  assert.match(stdout, /^== 1 of 2 files have passed/m);
});

test("a search gives new seeds to the generated tests, and says how to repeat a failure", needsProgram("git"), () => {
  using repository = openRepository({ [b]: "" });
  const search = `
    import test from "node:test";
    import { seedsOf } from "../../src/lib/base/testing-search.ts";
    for (const seed of seedsOf({ sample: 2, round: 3, found: [40] }))
      test(\`seed \${seed}\`, () => { if (seed === 10_009) throw new Error("the fault"); });`;
  writeFileSync(`${repository.cwd}/${a}`, search);
  assert.deepEqual(repository.run(a).stdout.match(/seed \d+/g), ["seed 1", "seed 2", "seed 40"]);

  const { status, stdout, finished } = repository.search("--seed 7 --minutes 5");
  assert.deepEqual(finished, [a, a]);
  assert.match(stdout, /^not-ok {2}to repeat it: SEED=10007 \.\/weft test test\/installed\/a\.test\.ts$/m);
  assert.match(stdout, /\n5 passed, 1 failed, 0 skipped\n$/);
  assert.equal(status, 1);
  assert.match(repository.search("b.test").stdout, /no search has "b.test" in its path/);
});

test("a search that cannot run finds nothing, and is no success", needsProgram("git"), () => {
  using repository = openRepository({ [b]: "" });
  const search = `
    import test from "node:test";
    import "../../src/lib/base/testing-search.ts";
    test("without its program", { skip: true });`;
  writeFileSync(`${repository.cwd}/${a}`, search);

  const skipped = repository.search("--minutes 5");
  assert.match(skipped.stdout, /\n0 passed, 0 failed, 1 skipped\n$/);
  assert.equal(skipped.status, 1);

  const withoutLab = repository.search("--minutes 5", { WEFT_LAB_PROBLEM: "use sudo" });
  assert.match(withoutLab.stdout, /^== the searches with hosts are left out: use sudo$/m);
  assert.match(withoutLab.stdout, /\n0 passed, 0 failed, 0 skipped\n$/);
  assert.equal(withoutLab.status, 1);
});

test(
  "a log has a line for each file, and only a path or --verbose gives one for each test",
  needsProgram("git"),
  () => {
    using repository = openRepository({ [a]: 't.diagnostic("seed 7");', [b]: 'throw new Error("the cause");' });
    const { stdout, finished } = repository.run("installed");
    assert.deepEqual(finished, [a, b]);
    assert.doesNotMatch(stdout, /^ok +it /m);
    assert.match(stdout, /# seed 7\n/);
    assert.match(stdout, /^== failures\nnot-ok {2}it .*\n +\| Error: the cause\n/m);
    for (const words of [a, "installed --again --verbose"]) assert.match(repository.run(words).stdout, /^ok +it /m);
  },
);

test("a terminal shows progress, and keeps only the failures and the summary", needsProgram("script"), () => {
  using repository = openRepository({ [a]: 't.diagnostic("a note");', [b]: 'throw new Error("the cause");' });
  const output = repository.runAtTerminal("installed");
  const eraseLine = "\x1b[1G\x1b[0K";
  assert.match(output, /1 of 2 files, 0 failed {2}test\/installed\/b/);
  const screen = output.split("\r\n").map((line) => line.split(eraseLine).at(-1));
  assert.match(
    screen.join("\n"),
    /^== failures\nnot-ok {2}it .*\n( +[|>] .*\n)+== finished in \d+ s\n\n1 passed, 1 failed, 0 skipped\n$/,
  );
});

test("a process that outlives its tests is ended, and its file fails", needsProgram("git"), () => {
  using repository = openRepository({ [a]: "setInterval(() => {}, 1000);" });
  const report = `${repository.cwd}/tools/test-runner/report.ts`;
  writeFileSync(report, readFileSync(report, "utf8").replace(/idleTimeoutMs = .*/, "idleTimeoutMs = 100;"));
  const { status, stdout } = repository.run(a);
  assert.match(stdout, /^not-ok {2}the process does not end/m);
  assert.equal(status, 1);
});

test("root uses the copy that another user has made", needsPrivileges(), () => {
  using repository = openRepository({ [a]: "" });
  repository.run("installed");
  execFileSync("chown", ["-hR", "1000", repository.cwd]);
  assert.match(repository.run("installed --again").stdout, /\n1 passed, 0 failed, 0 skipped\n$/);
});
