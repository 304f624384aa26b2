import { appendFileSync } from "node:fs";

/**
 * Fault injection for the crash tests. With `WEFT_CRASH_AFTER=name` or `name@N` in the environment, the process kills
 * itself after the N-th step of that name, by SIGKILL, so that nothing is flushed. With `WEFT_CRASH_TRACE=file` it
 * writes the name of each step there. Without both, a call only costs one comparison.
 */
const armed = parse(process.env["WEFT_CRASH_AFTER"]);
const traceFile = process.env["WEFT_CRASH_TRACE"];
const idle = armed === undefined && traceFile === undefined;
let seen = 0;

function parse(text: string | undefined): { readonly name: string; readonly count: number } | undefined {
  if (text === undefined || text === "") return undefined;
  const [name = "", count = "1"] = text.split("@");
  return { name, count: Number(count) };
}

/** Reports that the step `name` of a plan is done. The names are the kinds of plan steps, such as `link.ensure`. */
export function crashPoint(name: string): void {
  if (idle) return;
  if (traceFile !== undefined) appendFileSync(traceFile, `${name}\n`);
  if (armed?.name !== name) return;
  seen += 1;
  if (seen >= armed.count) process.kill(process.pid, "SIGKILL");
}
