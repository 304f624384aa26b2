// Prints the events of one test process, and counts its tests by file.
import { resolve } from "node:path";
import type { TestEvent } from "node:test/reporters";
import { fileURLToPath } from "node:url";
import { emptyResult, type FileResult, type Print, type Totals } from "./model.ts";

export const sharedProcess = fileURLToPath(new URL("shared-process.ts", import.meta.url));

type TestEnd = Extract<TestEvent, { readonly type: "test:pass" | "test:fail" }>;

export class Outcomes {
  readonly #files: readonly string[];
  readonly #print: Print;
  readonly #outcomes: { readonly file: string; readonly outcome: keyof Totals }[] = [];
  /** Has the files that have ended. */
  readonly #seconds = new Map<string, number>();
  #running: string;
  #output: readonly string[] = [];
  #hasSummary = false;

  constructor(files: readonly string[], print: Print) {
    this.#files = files;
    this.#print = print;
    this.#running = files[0] ?? "";
  }

  add(event: TestEvent): void {
    const { type, data } = event;
    if (type === "test:start") this.#running = this.#fileNamed(data.name) ?? this.#running;
    if (type === "test:complete") {
      const file = this.#fileNamed(data.name);
      if (file !== undefined && !this.#seconds.has(file))
        this.#seconds.set(file, Math.round(data.details.duration_ms) / 1000);
    }
    if (type === "test:stdout" || type === "test:stderr") this.#output = [...this.#output.slice(-200), data.message];
    if (type === "test:summary" && data.file !== undefined) this.#hasSummary = true;
    if (type === "test:diagnostic") {
      // Node reports an exception after a test's end only as a message. Its totals are the messages without a file.
      if (/^Error: .* generated asynchronous activity/.test(data.message)) this.failAll(data.message);
      else if (data.file !== undefined) this.#print(`      # ${data.message}`);
    }
    if (event.type === "test:pass" || event.type === "test:fail") this.#addEnd(event);
  }

  /** A failure of a shared process itself may come from any of its files. */
  failAll(reason: string): void {
    this.#fail(this.#files, reason);
  }

  /** @returns the results of the files that have ended */
  finish({ isFiltered }: { readonly isFiltered: boolean }): readonly FileResult[] {
    return Array.from(this.#seconds, ([file, seconds]) => {
      const count = (outcome: keyof Totals) =>
        this.#outcomes.filter((one) => one.file === file && one.outcome === outcome).length;
      if (count("failed") === 0) {
        if (!this.#hasSummary) this.#fail([file], "the process has exited before the end of its tests");
        else if (!isFiltered && count("passed") + count("skipped") === 0) this.#fail([file], "the file has no test");
      }
      return {
        ...emptyResult(file),
        passed: count("passed"),
        failed: count("failed"),
        skipped: count("skipped"),
        seconds,
      };
    });
  }

  /** Node's test for a whole file is named by its path, and so is the file's suite in a shared process. */
  #fileNamed(name: string): string | undefined {
    return name.startsWith("/") ? this.#files.find((file) => resolve(file) === name) : undefined;
  }

  #addEnd({ type, data }: TestEnd): void {
    const { name, file, details } = data;
    const skip = data.skip ?? data.todo ?? false;
    const title = `${name} (${this.#running})`;
    // Suites and files only repeat the results of their tests, unless they have failed or were skipped themselves.
    const isGroup = details.type === "suite" || name === file;
    if (type === "test:fail") {
      const { error } = data.details;
      if (isGroup && /subtest/.test(error.message)) return;
      const reason = error.cause instanceof Error ? (error.cause.stack ?? error.cause.message) : (error.cause ?? error);
      this.#fail(name === sharedProcess ? this.#files : [this.#running], name, String(reason).split("\n"));
    } else if (skip !== false) {
      this.#outcomes.push({ file: this.#running, outcome: "skipped" });
      this.#print(`skip    ${title}${typeof skip === "string" ? `: ${skip}` : ""}`);
    } else if (!isGroup) {
      this.#outcomes.push({ file: this.#running, outcome: "passed" });
      const duration = details.duration_ms < 10_000 ? "" : ` in ${(details.duration_ms / 1000).toFixed(0)} s`;
      this.#print(`ok      ${title}${duration}`);
    }
  }

  #fail(files: readonly string[], title: string, reason: readonly string[] = []): void {
    for (const file of files) this.#outcomes.push({ file, outcome: "failed" });
    this.#print(
      `not-ok  ${title} (${files.length === 1 ? files[0] : `one of ${files.length} files, from ${files[0]} on`})`,
    );
    for (const line of reason.slice(0, 80)) this.#print(`      | ${line}`);
    const output = this.#output.join("").trimEnd().split("\n");
    for (const line of output.slice(-20)) if (line !== "") this.#print(`      > ${line}`);
  }
}
