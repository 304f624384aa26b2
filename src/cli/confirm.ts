import { createInterface } from "node:readline";
import { printLine } from "./output.ts";

/** @throws {Error} unless the user answers yes. */
export async function confirm(
  question: string,
  signal: AbortSignal,
  advice = "to apply the plan, answer y or add --yes",
): Promise<void> {
  process.stdout.write(`${question} [y/N] `);
  using lines = createInterface({ input: process.stdin, signal });
  const { value: answer = "" } = await lines[Symbol.asyncIterator]().next();
  if (!process.stdin.isTTY) printLine(answer);
  if (!/^y(es)?$/i.test(answer.trim())) throw new Error(`nothing was changed; ${advice}`);
}
