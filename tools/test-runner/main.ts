// `weft test`: decides which files run and on which source, records their results, and prints the summary. The last
// line is "N passed, N failed, N skipped".
import { fileURLToPath, pathToFileURL } from "node:url";
import { messageOf } from "../../src/lib/base/errors.ts";
import { git } from "../git.ts";
import { chooseTests, filterParts, needsHosts, type Part, type Selection, shardOf } from "./choose.ts";
import { budgetLines, cpuBudgets } from "./cpu-budgets.ts";
import { type Display, logDisplay, progressDisplay, verboseDisplay } from "./display.ts";
import { noteChosen, notePassed } from "./failed-files.ts";
import { Failures } from "./failures.ts";
import { emptyResult, type FileResult, sumOf } from "./model.ts";
import { type Options, parseOptions } from "./options.ts";
import { hasPassedOn, openResults, readResults } from "./results.ts";
import { openCopy, readSource } from "./source.ts";
import { costLines, statusLines, totalsLine } from "./summary.ts";

const home = fileURLToPath(new URL("../..", import.meta.url));
// weftd must find the host's own authorities by itself. With this variable it would only trust them in the tests.
delete process.env["NODE_EXTRA_CA_CERTS"];
/** The variables that the user gave, without those that the runner adds. */
const environment = { ...process.env };
/** Why no lab can run here, and what to do (tools/machine.sh). Empty if one can. */
const labProblem = process.env["WEFT_LAB_PROBLEM"] ?? "";
/** Sources without their history, as from an archive, are neither copied nor recorded. */
const isRepository = git(home, "ls-tree", "HEAD", "package.json").length > 0;
const failures = new Failures();

/** Whether a person watches the run. */
const isAtTerminal = process.stdout.isTTY && process.env["TERM"] !== "dumb";

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

const filesOf = (parts: readonly Part[]) => parts.flatMap(({ files }) => files);

function printStatus(parts: readonly Part[]): boolean {
  const source = readSource(home, environment);
  const results = readResults(home, source);
  for (const line of statusLines(filesOf(parts), source, results)) print(line);
  return filesOf(parts).every((file) => hasPassedOn(source, results.get(file)));
}

function printBudgets(results: readonly FileResult[]): void {
  const suites = cpuBudgets.flatMap((budget) => {
    const selection = chooseTests(home, [budget.suite]);
    return typeof selection === "string" ? [] : { ...budget, parts: selection.parts };
  });
  for (const line of budgetLines(suites, results)) print(line);
}

function openDisplay({ kind }: Selection, { verbose }: Options, fileCount: number): Display {
  if (verbose || kind === "files") return verboseDisplay(process.stdout);
  return isAtTerminal ? progressDisplay(process.stdout, fileCount) : logDisplay(process.stdout);
}

/** Runs the files, and records each result as it comes. The results include those that are taken from an earlier run. */
async function runAndRecord(
  parts: readonly Part[],
  selection: Selection,
  options: Options,
): Promise<readonly FileResult[]> {
  const { kind } = selection;
  // Coverage has a copy of its own.
  await using copy = isRepository && kind !== "files" && !options.coverage ? await openCopy(home) : undefined;
  const directory = copy?.home ?? home;
  const source = readSource(directory, environment);
  const isWhole = parts.every(({ testName }) => testName === undefined);
  const isResumed = kind === "long-suite" && isWhole && !options.again && !options.coverage;
  const earlier = readResults(home, source);
  const hasPassed = (file: string) => hasPassedOn(source, earlier.get(file));
  // A skipped test may find its program or its rights now.
  const isDone = (file: string) => isResumed && hasPassed(file) && earlier.get(file)?.skipped === 0;
  const results: FileResult[] = filesOf(parts)
    .filter(isDone)
    .flatMap((file) => earlier.get(file) ?? []);
  if (results.length > 0) print(`== ${results.length} files have passed on this source before; --again repeats them`);
  const left = filterParts(parts, (file) => !isDone(file));
  if (isWhole) noteChosen(home, filesOf(left));
  const record = openResults(home, source);
  // Only a file's last run counts, also if it is stopped before its result.
  if (isWhole) for (const file of filesOf(left).filter(hasPassed)) record(emptyResult(file));
  const isUnchanged = () => copy !== undefined || readSource(home, environment).digest === source.digest;
  const { runParts }: typeof import("./run.ts") = await import(
    pathToFileURL(`${directory}tools/test-runner/run.ts`).href
  );
  using display = openDisplay(selection, options, filesOf(left).length);
  await runParts(left, {
    start: display.start,
    print(lineInCopy) {
      const line = lineInCopy.replaceAll(directory, home);
      failures.note(line);
      display.print(line);
    },
    finish(result) {
      display.finish(result);
      results.push(result);
      if (result.failed > 0) noteChosen(home, [result.file]);
      else if (isWhole) notePassed(home, [result.file]);
      if ((isWhole || result.failed > 0) && isRepository && isUnchanged()) record(result);
    },
  });
  return results;
}

/** Lets all processes that start from now on count what they run. Its libraries are loaded only for this. */
async function startCoverage(): Promise<() => string> {
  const { prepareCoverage } = await import("../coverage/instrument.ts");
  const { reportCoverage } = await import("../coverage/report.ts");
  print("== instrumenting the sources");
  Object.assign(process.env, prepareCoverage());
  return reportCoverage;
}

async function main(args: readonly string[]): Promise<boolean> {
  const options = parseOptions(args);
  if (typeof options === "string") throw new Error(options);
  const selection = chooseTests(home, options.words);
  if (typeof selection === "string") throw new Error(selection);
  const parts = shardOf(selection.parts, options.shard);
  if (parts.length === 0) throw new Error("this shard has no file: use fewer shards");
  const { testName } = parts[0] ?? {};
  if (options.status && testName !== undefined)
    throw new Error(`"${testName}" is neither a suite nor a path with a slash, and --status knows only whole files`);
  if (options.status) return printStatus(parts);
  if (testName !== undefined) process.env["WEFT_TEST_NAME"] = testName;
  const canRun = (part: Part) => labProblem === "" || !needsHosts(part);
  const reportCoverage = options.coverage ? await startCoverage() : undefined;
  const results = [...(await runAndRecord(parts.filter(canRun), selection, options))];
  if (reportCoverage !== undefined) print(`\n== coverage\n${reportCoverage()}`);
  if (results.length > 0 && !isAtTerminal) for (const line of costLines(results)) print(line);
  if (selection.kind !== "files" && testName === undefined) printBudgets(results);
  const withoutLab = filesOf(parts.filter((part) => !canRun(part)));
  if (options.strict) noteChosen(home, withoutLab);
  const outcome = options.strict ? "failed" : "skipped";
  results.push(...withoutLab.map((file) => ({ ...emptyResult(file), [outcome]: 1 })));
  if (testName !== undefined && results.every(({ passed, failed, skipped }) => passed + failed + skipped === 0)) {
    results.push({ ...emptyResult(testName), failed: 1 });
    failures.note(`not-ok  no test has "${testName}" in its name`);
    failures.note(
      "      | For a test inside another, name the outer one. For more files, give a part of their path with a slash",
    );
  }
  if (selection.leftOut.length > 0)
    print("== left out, because they need an emulated machine: name them, or run 'weft test kernel'");
  for (const file of selection.leftOut) print(`           ${file}`);
  for (const line of failures.lines()) print(line);
  print(`== finished in ${process.uptime().toFixed(0)} s\n`);
  if (withoutLab.length > 0)
    print(`The test files with hosts (${withoutLab.length}) count as ${outcome}: ${labProblem}`);
  print(totalsLine(results));
  return sumOf(results, "failed") === 0 && sumOf(results, "passed") > 0;
}

try {
  process.exitCode = (await main(process.argv.slice(2))) ? 0 : 1;
} catch (error) {
  print(`weft test: ${messageOf(error)}`);
  process.exitCode = 1;
}
