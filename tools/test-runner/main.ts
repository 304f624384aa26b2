// Runs checks and tests. The last line is "N passed, N failed, N skipped", and above it all failures are repeated and
// the slowest files are listed. The arguments choose the tests (tools/test-runner/choose.ts); without any it is the first tier
// (test/files.ts).
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../src/base/errors.ts";
import { keepImages } from "../../test/support/lab-images.ts";
import { chooseTests, type Part, type PartName } from "./choose.ts";
import { failedAfter, readFailedFiles, saveFailedFiles } from "./failed-files.ts";
import { Failures } from "./failures.ts";
import { hasIdleProcessors, type Lanes, runInLanes } from "./lanes.ts";
import { runMachine, setClock } from "./machine.ts";
import { groupByProcess } from "./processes.ts";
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

async function runPart(part: Part): Promise<Totals> {
  const { name, files, testName } = part;
  if (name === "check")
    return runScript({ name, command: [process.execPath, "tools/check.ts"], directory: home }, print);
  if (name === "full-kernel" && !isInMachine) return runMachine(home, part, print, time);
  // Tests that run in a machine of their own (test/support/network-world.ts) are started again inside it, and read
  // the name there.
  if (testName !== undefined) process.env["WEFT_TEST_NAME"] = testName;
  const total = { passed: 0, failed: 0, skipped: 0 };
  const lanes = lanesOf(name);
  const sorted = lanes.most === 1 ? files : timings.sort(files);
  const processes =
    name === "unit" && testName === undefined
      ? groupByProcess(sorted, (file) => readFileSync(`${home}${file}`, "utf8"))
      : sorted.map((file) => [file]);
  const filter = testName !== undefined && { testNamePatterns: [literally(testName), /in a machine of its own$/] };
  await runInLanes(processes, lanes, async (files) => {
    add(total, await runFiles({ home, files, ...filter }, print, time));
  });
  return total;
}

function lanesOf(part: PartName): Lanes {
  const hasCapacity = hasIdleProcessors;
  if (part === "alone" || part === "machines" || isInMachine) return { least: 1, most: 1, hasCapacity };
  const processors = availableParallelism();
  return { least: processors, most: processors * (part === "integration" || part === "unit" ? 3 : 1), hasCapacity };
}

function add(total: Record<keyof Totals, number>, { passed, failed, skipped }: Totals): void {
  total.passed += passed;
  total.failed += failed;
  total.skipped += skipped;
}

const literally = (text: string) => new RegExp(RegExp.escape(text));

/** An emulated machine keeps up to four processors busy. With fewer than two more, other tests miss their time limits. */
const processorsForBoth = 6;

/**
 * Runs the parts in their order. Booted hosts and unit tests often wait, so the first four parts run in two sequences
 * side by side. Emulated machines run beside the integration tests only if there are enough processors for both.
 */
async function runParts(parts: readonly Part[], runOne: (part: Part) => Promise<void>): Promise<void> {
  const inTurn = async (...names: readonly PartName[]) => {
    for (const part of parts) if (names.includes(part.name)) await runOne(part);
  };
  await Promise.all([inTurn("check", "unit"), inTurn("installed", "simulation")]);
  const isBeside = availableParallelism() >= processorsForBoth;
  await Promise.all([inTurn("integration"), isBeside && inTurn("full-kernel", "machines")]);
  await inTurn("alone");
  if (!isBeside) await inTurn("full-kernel", "machines");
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
  const total = { passed: 0, failed: 0, skipped: 0 };
  const count = async (part: Part) => {
    const began = performance.now();
    print(`\n== ${part.name}`);
    const { passed, failed, skipped } = await runPart(part);
    add(total, { passed, failed, skipped });
    const seconds = ((performance.now() - began) / 1000).toFixed(0);
    print(`== ${part.name}: ${passed} passed, ${failed} failed, ${skipped} skipped in ${seconds} s`);
  };
  const reportCoverage = args.includes("--coverage") ? await startCoverage() : undefined;
  const hasLabs = !isInMachine && parts.some(({ name }) => ["integration", "alone", "full-kernel"].includes(name));
  await using _ = hasLabs ? await labImages() : undefined;
  await runParts(parts, count);
  if (reportCoverage !== undefined) print(`\n== coverage\n${reportCoverage()}`);
  const { testName } = parts[0] ?? {};
  if (testName !== undefined && total.passed + total.failed + total.skipped === 0) {
    print(
      `not-ok  no test has "${testName}" in its name. Tests inside another test can't be chosen: name the outer one`,
    );
  }
  // The process that started the machine prints the failures and times.
  if (isInMachine) {
    for (const [file, seconds] of timings.seconds) print(setClock(file, seconds));
  } else {
    timings.save();
    // A run of single tests says nothing about whole files.
    if (testName === undefined) {
      const run = {
        chosen: parts.flatMap(({ files }) => files),
        finished: timings.seconds.keys(),
        failed: failures.files(),
      };
      saveFailedFiles(home, failedAfter(readFailedFiles(home), run));
    }
    if (leftOut.length > 0)
      print("== left out, because they need an emulated machine: name them, or run 'weft test kernel'");
    for (const file of leftOut) print(`           ${file}`);
    for (const line of [...timings.slowest(), ...failures.lines()]) print(line);
  }
  print(`\n${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
  return total.failed === 0 && total.passed > 0 ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
