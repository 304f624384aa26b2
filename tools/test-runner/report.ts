// Runs the test files on its command line in one process, and prints their results. WEFT_TEST_NAME chooses single tests.
import { resolve } from "node:path";
import { run } from "node:test";
import { fileURLToPath } from "node:url";
import { diagnosticsFlag } from "../../test/support/diagnostics.ts";
import { type FileResult, formatResult, type Totals } from "./model.ts";

const sharedProcess = fileURLToPath(new URL("shared-process.ts", import.meta.url));
const testName = process.env["WEFT_TEST_NAME"];
const print = (line: string) => process.stdout.write(`${line}\n`);

/**
 * Prints one line for each single test, failures and skipped tests with their reason, and messages of tests.
 * @returns the results of the files that have ended
 */
async function runFiles(files: readonly string[]): Promise<readonly FileResult[]> {
  const paths = files.map((file) => resolve(file));
  const events = run({
    ...(paths.length === 1 ? { files: paths } : { files: [sharedProcess], argv: paths }),
    timeout: 1_800_000,
    execArgv: [diagnosticsFlag],
    // Tests in a machine of their own (test/support/network-world.ts) are started again, and read the name there.
    ...(testName !== undefined && {
      testNamePatterns: [new RegExp(RegExp.escape(testName)), /in a machine of its own$/],
    }),
  });
  // The runner's test for a whole file is named by its path, and so is the file's suite in a shared process.
  const fileNamed = (name: string) => files[paths.indexOf(name)];
  const outcomes: { readonly file: string | undefined; readonly outcome: keyof Totals }[] = [];
  const durations = new Map<string, number>();
  let [running] = files;
  let output: readonly string[] = [];
  for await (const event of events) {
    if (event.type === "test:start") running = fileNamed(event.data.name) ?? running;
    if (event.type === "test:complete") {
      const file = fileNamed(event.data.name);
      if (file !== undefined && !durations.has(file))
        durations.set(file, Math.round(event.data.details.duration_ms) / 1000);
    }
    if (event.type === "test:stdout" || event.type === "test:stderr")
      output = [...output.slice(-200), event.data.message];
    // This is a message from a test. The runner's own messages have no file.
    if (event.type === "test:diagnostic" && event.data.file !== undefined) print(`      # ${event.data.message}`);
    if (event.type !== "test:pass" && event.type !== "test:fail") continue;
    const { name, file, details, skip } = event.data;
    const failed = event.type === "test:fail";
    // Suites and files only repeat the results of their tests, unless they have failed themselves.
    const isGroup = details.type === "suite" || name === file;
    const cause = failed ? details.error : undefined;
    if (isGroup && (!failed || /subtest/.test(String(cause?.message)))) continue;
    const title = `${name} (${running})`;
    if (skip !== undefined && skip !== false) {
      outcomes.push({ file: running, outcome: "skipped" });
      print(`skip    ${title}${typeof skip === "string" ? `: ${skip}` : ""}`);
    } else if (failed) {
      // A failure of a shared process itself may come from any of its files.
      for (const one of name === sharedProcess ? files : [running]) outcomes.push({ file: one, outcome: "failed" });
      print(`not-ok  ${title}`);
      const reason =
        cause?.cause instanceof Error ? (cause.cause.stack ?? cause.cause.message) : String(cause?.cause ?? cause);
      for (const line of reason.split("\n").slice(0, 80)) print(`      | ${line}`);
      for (const line of output.join("").trimEnd().split("\n").slice(-20)) if (line !== "") print(`      > ${line}`);
    } else {
      outcomes.push({ file: running, outcome: "passed" });
      print(
        `ok      ${title}${details.duration_ms < 10_000 ? "" : ` in ${(details.duration_ms / 1000).toFixed(0)} s`}`,
      );
    }
  }
  return Array.from(durations, ([file, seconds]) => {
    const count = (outcome: keyof Totals) =>
      outcomes.filter((one) => one.file === file && one.outcome === outcome).length;
    return {
      file,
      passed: count("passed"),
      failed: count("failed"),
      skipped: count("skipped"),
      seconds,
      cpuSeconds: 0,
    };
  });
}

for (const result of await runFiles(process.argv.slice(2))) print(formatResult(result));
