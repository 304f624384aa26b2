// From its sources, `weft` needs twice as much processor time to start. So a run of many tests builds it once.
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { home, programPath } from "../../src/lib/base/installation.ts";

const commandVariable = "WEFT_LAB_COMMAND";

/** The file that Node runs for `weft`. */
export const commandPath = process.env[commandVariable] ?? programPath("weft");

/** Builds the command in `directory` and names it in the environment, until the result is disposed of. */
export function keepCommand(directory: string): Disposable {
  execFileSync(process.execPath, [`${home}/tools/bundle.ts`, "--command", directory], { stdio: "pipe" });
  process.env[commandVariable] = `${directory}/weft.mjs`;
  return { [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }) };
}
