import type { run } from "node:test";

export interface Totals {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

const shortName = (file: string) => file.replace(/^.*\/(?=(src|test|tools)\/)/, "");

/**
 * Prints one line for each single test, failures and skipped tests with their reason, and messages of tests, and counts
 * the results. `time` is called with the duration of each file.
 */
export async function reportTests(
  events: ReturnType<typeof run>,
  print: (line: string) => void,
  time: (file: string, seconds: number) => void,
): Promise<Totals> {
  const total = { passed: 0, failed: 0, skipped: 0 };
  const output = new Map<string, string[]>();
  for await (const event of events) {
    if (event.type === "test:complete" && event.data.name === event.data.file) {
      time(shortName(event.data.name), event.data.details.duration_ms / 1000);
    }
    if (event.type === "test:stdout" || event.type === "test:stderr") {
      const lines = output.get(event.data.file) ?? [];
      lines.push(event.data.message);
      output.set(event.data.file, lines.slice(-200));
    }
    // This is a message from a test. The runner's own messages have no file.
    if (event.type === "test:diagnostic" && event.data.file !== undefined) print(`      # ${event.data.message}`);
    if (event.type !== "test:pass" && event.type !== "test:fail") continue;
    const { name, file, details, skip } = event.data;
    const failed = event.type === "test:fail";
    // Suites and files only repeat the results of their tests, unless they have failed themselves.
    const isGroup = details.type === "suite" || name === file;
    const cause = failed ? details.error : undefined;
    if (isGroup && (!failed || /subtest/.test(String(cause?.message)))) continue;
    const where = file === undefined ? "" : ` (${shortName(file)})`;
    if (skip !== undefined && skip !== false) {
      total.skipped += 1;
      print(`skip    ${name}${where}${typeof skip === "string" ? `: ${skip}` : ""}`);
    } else if (failed) {
      total.failed += 1;
      print(`not-ok  ${name}${where}`);
      const reason =
        cause?.cause instanceof Error ? (cause.cause.stack ?? cause.cause.message) : String(cause?.cause ?? cause);
      for (const line of reason.split("\n").slice(0, 80)) print(`      | ${line}`);
      for (const line of (output.get(file ?? "") ?? []).join("").trimEnd().split("\n").slice(-20))
        if (line !== "") print(`      > ${line}`);
    } else {
      total.passed += 1;
      print(
        `ok      ${name}${where}${details.duration_ms < 10_000 ? "" : ` in ${(details.duration_ms / 1000).toFixed(0)} s`}`,
      );
    }
  }
  return total;
}
