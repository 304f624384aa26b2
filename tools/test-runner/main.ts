// Runs checks and tests. The last line is "N passed, N failed, N skipped", and above it all failures are repeated and
// the slowest files are listed. The arguments choose the tests (tools/test-runner/choose.ts); without any it is the first tier
// (test/files.ts).
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../src/base/errors.ts";
import { keepImages } from "../../test/support/lab-images.ts";
import { machineBudget, runWithinBudget } from "./budget.ts";
import { checkScript, chooseTests, type Part } from "./choose.ts";
import { noteChosen, notePassed, passedOf } from "./failed-files.ts";
import { Failures } from "./failures.ts";
import { type Job, planJobs } from "./jobs.ts";
import { runMachine, setClock } from "./machine.ts";
import { runFiles, type Totals } from "./report.ts";
import { runScript } from "./script.ts";
import { Timings } from "./timings.ts";

const home = fileURLToPath(new URL("../..", import.meta.url));
// weftd must find the host's own authorities by itself. With this variable it would only trust them in the tests.
delete process.env["NODE_EXTRA_CA_CERTS"];
const isInMachine = process.env["FULL_KERNEL"] !== undefined;
const failures = new Failures();
const timings = new Timings(`${home}.weft`);
const time = (file: string, seconds: number) => timings.note(file, seconds);

function print(line: string): void {
  failures.note(line);
  process.stdout.write(`${line}\n`);
}

function runJob(job: Job): Promise<Totals> {
  const { name, files, testName } = job;
  if (name === "check") return runChecks();
  if (name === "full-kernel" && !isInMachine) return runMachine(home, job, print, time);
  const filter = testName !== undefined && { testNamePatterns: [literally(testName), /in a machine of its own$/] };
  return runFiles({ home, files, ...filter }, print, time);
}

async function runChecks(): Promise<Totals> {
  const began = performance.now();
  const totals = await runScript({ name: "check", command: [process.execPath, checkScript], directory: home }, print);
  time(checkScript, (performance.now() - began) / 1000);
  return totals;
}

function add(total: Record<keyof Totals, number>, { passed, failed, skipped }: Totals): void {
  total.passed += passed;
  total.failed += failed;
  total.skipped += skipped;
}

const literally = (text: string) => new RegExp(RegExp.escape(text));

/** Inside an emulated machine, the files run one by one. */
function jobsOf(parts: readonly Part[]): readonly Job[] {
  if (!isInMachine) return planJobs(parts, (file) => readFileSync(`${home}${file}`, "utf8"));
  return parts.flatMap((part) => part.files.map((file) => ({ ...part, files: [file], shares: machineBudget.shares })));
}

/** Saves each result as it comes, so that `weft test failed` can continue a run that is interrupted. */
async function runJobs(jobs: readonly Job[]): Promise<Totals> {
  const total = { passed: 0, failed: 0, skipped: 0 };
  // A run of single tests says nothing about whole files.
  const isRecorded = !isInMachine && jobs.every(({ testName }) => testName === undefined);
  if (isRecorded)
    noteChosen(
      home,
      jobs.flatMap(({ files }) => files),
    );
  let started = 0;
  using waiting = setTimeout(() => print("== waiting for other test runs on this machine"), 2000);
  await runWithinBudget(jobs, machineBudget, async (job) => {
    clearTimeout(waiting);
    started += 1;
    const [first, ...others] = job.files;
    print(`== ${started} of ${jobs.length}: ${first}${others.length === 0 ? "" : ` and ${others.length} more`}`);
    const totals = await runJob(job);
    add(total, totals);
    if (!isRecorded) return;
    const run = { hasFailures: totals.failed > 0, finished: timings.seconds, failed: failures.files() };
    notePassed(home, passedOf(job.files, run));
    timings.save();
  });
  return total;
}

/** The images need a lab of their own, which costs more than they save a few files outside an emulated machine. */
function gainsByImages(parts: readonly Part[]): boolean {
  return parts.some(
    ({ name, files }) => name === "full-kernel" || (["integration", "alone"].includes(name) && files.length > 2),
  );
}

/** If weftd does not start, the tests report that better, so they run all the same. */
async function labImages(): Promise<AsyncDisposable | undefined> {
  try {
    return await keepImages(`${home}.weft/lab-images.${process.pid}`);
  } catch (error) {
    print(`      # each lab imports its image, because the first import failed: ${messageOf(error)}`);
    return undefined;
  }
}

/** Lets all processes that start from now on count what they run. Its libraries are loaded only for this. */
async function startCoverage(): Promise<() => string> {
  const { prepareCoverage } = await import("../coverage/instrument.ts");
  const { reportCoverage } = await import("../coverage/report.ts");
  print("== instrumenting the sources");
  Object.assign(process.env, prepareCoverage());
  return reportCoverage;
}

async function main(args: readonly string[]): Promise<number> {
  const words = args.filter((word) => word !== "--coverage");
  const selection = chooseTests(home, words);
  if (typeof selection === "string") {
    print(`weft test: ${selection}`);
    return 1;
  }
  const { parts, leftOut } = selection;
  const { testName } = parts[0] ?? {};
  // Tests that run in a machine of their own (test/support/network-world.ts) are started again inside it, and read
  // the name there.
  if (testName !== undefined) process.env["WEFT_TEST_NAME"] = testName;
  const reportCoverage = args.includes("--coverage") ? await startCoverage() : undefined;
  await using _ = !isInMachine && gainsByImages(parts) ? await labImages() : undefined;
  const total = { ...(await runJobs(jobsOf(parts))) };
  if (reportCoverage !== undefined) print(`\n== coverage\n${reportCoverage()}`);
  if (testName !== undefined && total.passed + total.failed + total.skipped === 0) {
    total.failed += 1;
    print(`not-ok  no test has "${testName}" in its name`);
    print(
      "      | For a test inside another, name the outer one. For more files, give a part of their path with a slash",
    );
  }
  // The process that started the machine prints the failures and times.
  if (isInMachine) {
    for (const [file, seconds] of timings.seconds) print(setClock(file, seconds));
  } else {
    if (leftOut.length > 0)
      print("== left out, because they need an emulated machine: name them, or run 'weft test kernel'");
    for (const file of leftOut) print(`           ${file}`);
    for (const line of [...timings.slowest(), ...failures.lines()]) print(line);
    print(`== finished in ${process.uptime().toFixed(0)} s`);
  }
  print(`\n${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
  return total.failed === 0 && total.passed > 0 ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
