// Runs scripts that count what they have checked.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Totals } from "./report.ts";

export type Print = (line: string) => void;

/** The numbers in the last line of a script's output; undefined if it has ended before that line. */
export function parseTotals(lines: readonly string[]): Totals | undefined {
  const last = lines.findLast((line) => line.trim() !== "") ?? "";
  const match = /(\d+) passed, (\d+) failed, (\d+) skipped\s*$/.exec(last);
  return match === null ? undefined : { passed: Number(match[1]), failed: Number(match[2]), skipped: Number(match[3]) };
}

export interface ScriptOptions {
  readonly name: string;
  readonly command: readonly string[];
  readonly directory: string;
}

/**
 * Runs `command`. The last line of its standard output must be "N passed, N failed, N skipped"; anything else is a
 * failure.
 */
export async function runScript({ name, command, directory }: ScriptOptions, print: Print): Promise<Totals> {
  const [file = "", ...args] = command;
  const child = spawn(file, args, { cwd: directory, stdio: ["ignore", "pipe", "pipe"], env: process.env });
  const counted: string[] = [];
  const complaints: string[] = [];
  createInterface({ input: child.stdout }).on("line", (line) => {
    counted.push(line);
    print(line);
  });
  createInterface({ input: child.stderr }).on("line", (line) => {
    complaints.push(line);
    print(line);
  });
  const end = await new Promise<string>((resolve) => {
    child.on("error", (error) => resolve(`could not be started: ${error.message}`));
    child.on("close", (code, signal) => resolve(`ended with ${code ?? signal}`));
  });
  const totals = parseTotals(counted);
  if (totals !== undefined) return totals;
  print(`not-ok  ${name} ${end} before it counted its checks`);
  for (const line of complaints.slice(-12)) print(`      > ${line}`);
  return { passed: 0, failed: 1, skipped: 0 };
}
