import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** Runs a program in a directory and returns its output. A failure has the program's error output in its message. */
export async function run(directory: string, program: string, ...args: readonly string[]): Promise<string> {
  // The builder's language must change neither the packages nor the output that is parsed.
  const env = { ...process.env, LC_ALL: "C" };
  return (await promisify(execFile)(program, args, { cwd: directory, env, maxBuffer: 2 ** 28 })).stdout;
}

export function warn(line: string): void {
  process.stderr.write(`weft: ${line}\n`);
}
