// The labs that the files of one run share. A directory has a record for each lab, and the CPU time that the labs have used.
// Whoever holds the machine's lock with a lab's name may use the lab, and change its record.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { readOrUndefined } from "../../src/lib/base/read-text.ts";
import type { LabState } from "./state.ts";

const poolVariable = "WEFT_LAB_POOL";

/** The record of a lab that is ready for the next test. */
export interface IdleLab {
  readonly first: LabState;
  /** The test process that has started its daemons. */
  readonly startedBy: number;
  /** The CPU time of its daemons that has been charged so far. */
  readonly chargedSeconds: number;
}

export class Pool {
  readonly directory: string;

  constructor(directory: string) {
    this.directory = directory;
  }

  /** The pool of the run that has started this process, if there is one. */
  static ofRun(): Pool | undefined {
    const directory = process.env[poolVariable];
    return directory === undefined ? undefined : new Pool(directory);
  }

  /** The id of the runner's process, which keeps the names of different runs' labs apart. */
  get runner(): number {
    return Number(readFileSync(`${this.directory}/runner`, "utf8"));
  }

  /** The names of the labs that may exist. */
  names(): readonly string[] {
    return readdirSync(`${this.directory}/labs`);
  }

  /** Undefined if there is no such lab, or if a test has it or was killed with it. */
  idleLab(name: string): IdleLab | undefined {
    const text = readOrUndefined(this.#recordOf(name)) ?? "";
    return text === "" ? undefined : (JSON.parse(text) as IdleLab);
  }

  /** The time since a lab was last taken or given back. */
  unchangedMs(name: string): number {
    const changedMs = statSync(this.#recordOf(name), { throwIfNoEntry: false })?.mtimeMs;
    return changedMs === undefined ? 0 : Date.now() - changedMs;
  }

  noteTaken(name: string): void {
    writeFileSync(this.#recordOf(name), "");
  }

  noteIdle(name: string, lab: IdleLab): void {
    writeFileSync(this.#recordOf(name), JSON.stringify(lab));
  }

  noteRemoved(name: string): void {
    rmSync(this.#recordOf(name), { force: true });
  }

  /** Notes CPU time that the runner cannot measure. Without a test file, it goes to the next one that ends. */
  charge(seconds: number, file?: string): void {
    appendFileSync(`${this.directory}/charges`, `${JSON.stringify({ seconds, file })}\n`);
  }

  charges(): readonly { readonly seconds: number; readonly file?: string }[] {
    const lines = readFileSync(`${this.directory}/charges`, "utf8").split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line));
  }

  #recordOf(name: string): string {
    return `${this.directory}/labs/${name}`;
  }
}

export interface OpenPool extends AsyncDisposable {
  /** The CPU time of shared labs that counts for a file that has ended. Each second is returned once. */
  takeCpuSeconds(file: string): number;
}

/** Makes a pool in `directory`, and names it in the environment. Its labs are removed when this process ends, also by a signal. */
export function openPool(directory: string): OpenPool {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(`${directory}/labs`, { recursive: true });
  writeFileSync(`${directory}/charges`, "");
  writeFileSync(`${directory}/runner`, String(process.pid));
  process.env[poolVariable] = directory;

  // In a session of its own, Ctrl-C does not reach it.
  const keeper = spawn(process.execPath, [fileURLToPath(import.meta.resolve("./keeper.ts")), directory], {
    detached: true,
    stdio: ["pipe", "ignore", "inherit"],
  });
  const ended = once(keeper, "exit");

  const pool = new Pool(directory);
  const taken = new Set<number>();
  return {
    takeCpuSeconds(endedFile) {
      let sum = 0;
      for (const [index, { seconds, file }] of pool.charges().entries()) {
        if (taken.has(index) || file?.endsWith(endedFile) === false) continue;
        taken.add(index);
        sum += seconds;
      }
      return Math.round(100 * sum) / 100;
    },
    async [Symbol.asyncDispose]() {
      keeper.stdin.end();
      await ended;
    },
  };
}
