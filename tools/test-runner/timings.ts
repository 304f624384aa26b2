// Remembers in .weft/test-seconds.json how long each test file took.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The number of slow files that are listed. */
const namedFiles = 10;

export class Timings {
  readonly #path: string;
  readonly #before: ReadonlyMap<string, number>;
  readonly #seconds = new Map<string, number>();

  constructor(directory: string) {
    this.#path = join(directory, "test-seconds.json");
    this.#before = new Map(Object.entries(read(this.#path)));
  }

  note(file: string, seconds: number): void {
    this.#seconds.set(file, Math.round(seconds * 10) / 10);
  }

  get seconds(): ReadonlyMap<string, number> {
    return this.#seconds;
  }

  /** Saves the times. Files that did not run this time keep their earlier one. */
  save(): void {
    const all = [...this.#before, ...this.#seconds].toSorted(([one], [other]) => (one < other ? -1 : 1));
    mkdirSync(join(this.#path, ".."), { recursive: true });
    writeFileSync(this.#path, `${JSON.stringify(Object.fromEntries(all), undefined, 1)}\n`);
  }

  /** The lines about the slowest files. There are none for a single file, whose time is known anyway. */
  slowest(): readonly string[] {
    if (this.#seconds.size < 2) return [];
    const slowest = [...this.#seconds].toSorted(([, one], [, other]) => other - one).slice(0, namedFiles);
    return ["== slowest files", ...slowest.map(([file, seconds]) => `${seconds.toFixed(1).padStart(7)} s  ${file}`)];
  }
}

function read(path: string): Readonly<Record<string, number>> {
  try {
    const found: unknown = JSON.parse(readFileSync(path, "utf8"));
    const isTime = (entry: [string, unknown]): entry is [string, number] => typeof entry[1] === "number";
    return Object.fromEntries(Object.entries(found ?? {}).filter(isTime));
  } catch {
    // The file does not exist or is incomplete. Nothing depends on the earlier times.
    return {};
  }
}
