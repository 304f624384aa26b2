import { readFileSync } from "node:fs";

/** The most files that this process may have open; undefined without a limit. Node raises its own limit to the hard one. */
export function openFileLimit(): number | undefined {
  const [, hard] = /^Max open files +\S+ +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1")) ?? [];
  return hard === undefined ? undefined : Number(hard);
}
