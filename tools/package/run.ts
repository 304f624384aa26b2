import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** Runs a program in a directory and returns its output. A failure has the program's error output in its message. */
export async function run(directory: string, program: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd: directory, maxBuffer: 2 ** 26 })).stdout;
}
