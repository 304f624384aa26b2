// Remembers the test files that were chosen and have not passed since, for `./weft test failed`. Each has an empty file
// in .weft/test-failed, so the list is right after a kill, and after two runs at once.
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const directoryIn = (home: string) => join(home, ".weft", "test-failed");
const markOf = (home: string, file: string) => join(directoryIn(home), encodeURIComponent(file));

export function readFailedFiles(home: string): readonly string[] {
  return existsSync(directoryIn(home)) ? readdirSync(directoryIn(home)).map(decodeURIComponent).sort() : [];
}

export function noteChosen(home: string, files: readonly string[]): void {
  mkdirSync(directoryIn(home), { recursive: true });
  for (const file of files) writeFileSync(markOf(home, file), "");
}

export function notePassed(home: string, files: readonly string[]): void {
  for (const file of files) rmSync(markOf(home, file), { force: true });
}
