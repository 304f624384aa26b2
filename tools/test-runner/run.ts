// Runs the chosen files of the checkout that this file is in. As a program, it is the runner inside an emulated machine.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../src/lib/base/errors.ts";
import { openPool } from "../../test/shared-labs/pool.ts";
import { keepCommand } from "../../test/support/built-command.ts";
import { machineBudget, runWithinBudget } from "./budget.ts";
import { checkScript, type Part } from "./choose.ts";
import type { Display } from "./display.ts";
import { planJobs } from "./jobs.ts";
import { type FileResult, formatResult, type Print } from "./model.ts";
import { type Reporter, runMeasured } from "./script.ts";

const home = fileURLToPath(new URL("../..", import.meta.url));

export async function runParts(parts: readonly Part[], reporter: Reporter & Pick<Display, "start">): Promise<void> {
  const { print } = reporter;
  await using _ = gainsByImages(parts) ? await labImages(print) : undefined;
  using _command = gainsByBuiltCommand(parts) ? builtCommand(print) : undefined;
  await using pool = parts.some(sharesLabs) ? openPool(`${home}.weft/lab-pool.${process.pid}`) : undefined;
  const finish = (result: FileResult) =>
    reporter.finish({ ...result, cpuSeconds: result.cpuSeconds + (pool?.takeCpuSeconds(result.file) ?? 0) });
  const jobs = planJobs(parts, (file) => readFileSync(`${home}${file}`, "utf8"));
  using waiting = setTimeout(() => print("== waiting for other test runs on this machine"), 2000);
  await runWithinBudget(jobs, machineBudget, async ({ name, files }) => {
    clearTimeout(waiting);
    reporter.start(files);
    if (name === "full-kernel") await (await import("./machine.ts")).runMachine(home, files, reporter);
    else await runProcess(files, { print, finish });
  });
}

function runProcess(files: readonly string[], reporter: Reporter): Promise<void> {
  const program = files.includes(checkScript) ? [checkScript] : ["tools/test-runner/report.ts", ...files];
  return runMeasured(
    { command: [process.execPath, ...process.execArgv, ...program], directory: home, files },
    reporter,
  );
}

function sharesLabs({ name }: Part): boolean {
  return ["integration", "alone", "conformance"].includes(name);
}

/** The images need a lab of their own, which costs more than they save a few files outside an emulated machine. */
function gainsByImages(parts: readonly Part[]): boolean {
  return parts.some(({ name }) => name === "full-kernel") || hasManyLabs(parts);
}

/** Coverage counts only a command that runs from its sources. */
function gainsByBuiltCommand(parts: readonly Part[]): boolean {
  return hasManyLabs(parts) && process.env["WEFT_COVERAGE"] === undefined;
}

function hasManyLabs(parts: readonly Part[]): boolean {
  return parts.some(({ name, files }) => ["integration", "alone"].includes(name) && files.length > 2);
}

function builtCommand(print: Print): Disposable | undefined {
  try {
    return keepCommand(`${home}.weft/command.${process.pid}`);
  } catch (error) {
    print(`      # weft runs from its sources, because it could not be built: ${messageOf(error)}`);
    return undefined;
  }
}

/** If weftd does not start, the tests report that better, so they run all the same. */
async function labImages(print: Print): Promise<AsyncDisposable | undefined> {
  try {
    // This loads native code, which the tests without hosts must do without.
    const { keepImages } = await import("../../test/support/lab-images.ts");
    return await keepImages(`${home}.weft/lab-images.${process.pid}`);
  } catch (error) {
    print(`      # each lab imports its image, because the first import failed: ${messageOf(error)}`);
    return undefined;
  }
}

if (import.meta.main) {
  const print = (line: string) => process.stdout.write(`${line}\n`);
  for (const file of process.argv.slice(2))
    await runProcess([file], { print, finish: (result) => print(formatResult(result)) });
}
