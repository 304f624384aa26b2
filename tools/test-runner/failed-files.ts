// Remembers in .weft/test-failed.json which test files failed when they last ran, for `./weft test failed`.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const pathIn = (home: string) => join(home, ".weft", "test-failed.json");

export function readFailedFiles(home: string): readonly string[] {
  try {
    const found: unknown = JSON.parse(readFileSync(pathIn(home), "utf8"));
    return Array.isArray(found) ? found.filter((file) => typeof file === "string") : [];
  } catch {
    // No run has ended here yet.
    return [];
  }
}

/** The files that have failed after a run, in which `chosen` should have run and `finished` did. Pure. */
export function failedAfter(
  before: readonly string[],
  run: {
    readonly chosen: readonly string[];
    readonly finished: Iterable<string>;
    readonly failed: ReadonlySet<string>;
  },
): readonly string[] {
  const finished = new Set(run.finished);
  const others = before.filter((file) => !run.chosen.includes(file));
  return [...others, ...run.chosen.filter((file) => run.failed.has(file) || !finished.has(file))];
}

export function saveFailedFiles(home: string, files: readonly string[]): void {
  mkdirSync(dirname(pathIn(home)), { recursive: true });
  writeFileSync(pathIn(home), `${JSON.stringify(files, undefined, 1)}\n`);
}
