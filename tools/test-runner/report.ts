// Runs test files in a process, and reports their results.
import { run } from "node:test";
import { fileURLToPath } from "node:url";
import { diagnosticsFlag } from "../../test/support/diagnostics.ts";

export interface Totals {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export interface TestProcess {
  readonly home: string;
  /** Paths below `home`. */
  readonly files: readonly string[];
  readonly testNamePatterns?: readonly RegExp[];
}

const sharedProcess = fileURLToPath(new URL("shared-process.ts", import.meta.url));

/**
 * Prints one line for each single test, failures and skipped tests with their reason, and messages of tests, and counts
 * the results. `time` is called with the duration of each file.
 */
export async function runFiles(
  { home, files, testNamePatterns }: TestProcess,
  print: (line: string) => void,
  time: (file: string, seconds: number) => void,
): Promise<Totals> {
  const paths = files.map((file) => `${home}${file}`);
  const events = run({
    ...(paths.length === 1 ? { files: paths } : { files: [sharedProcess], argv: paths }),
    timeout: 1_800_000,
    execArgv: [diagnosticsFlag],
    ...(testNamePatterns !== undefined && { testNamePatterns }),
  });
  // The runner's test for a whole file is named by its path, and so is the file's suite in a shared process.
  const fileNamed = (name: string) => files[paths.indexOf(name)];
  const total = { passed: 0, failed: 0, skipped: 0 };
  const unfinished = new Set(files);
  let [running] = files;
  let output: readonly string[] = [];
  for await (const event of events) {
    if (event.type === "test:start") running = fileNamed(event.data.name) ?? running;
    if (event.type === "test:complete") {
      const file = fileNamed(event.data.name);
      if (file !== undefined && unfinished.delete(file)) time(file, event.data.details.duration_ms / 1000);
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
      total.skipped += 1;
      print(`skip    ${title}${typeof skip === "string" ? `: ${skip}` : ""}`);
    } else if (failed) {
      total.failed += 1;
      print(`not-ok  ${title}`);
      const reason =
        cause?.cause instanceof Error ? (cause.cause.stack ?? cause.cause.message) : String(cause?.cause ?? cause);
      for (const line of reason.split("\n").slice(0, 80)) print(`      | ${line}`);
      for (const line of output.join("").trimEnd().split("\n").slice(-20)) if (line !== "") print(`      > ${line}`);
    } else {
      total.passed += 1;
      print(
        `ok      ${title}${details.duration_ms < 10_000 ? "" : ` in ${(details.duration_ms / 1000).toFixed(0)} s`}`,
      );
    }
  }
  for (const file of unfinished) print(`not-ok  the process ended before this file's tests did (${file})`);
  return { ...total, failed: total.failed + unfinished.size };
}
