// The names of processors, and which programs each runs.
import { getOwn } from "./records.ts";

const aliases: Readonly<Record<string, string>> = { x86_64: "amd64", aarch64: "arm64" };

/** The 32-bit architecture whose programs a processor also runs. */
const related: Readonly<Record<string, string>> = { amd64: "386", arm64: "arm" };

/** Go's name of an architecture, in lower case. Nodes report the one from `uname`, images and users mostly Go's. */
export function architectureOf(name: string): string {
  const lower = name.toLowerCase();
  return getOwn(aliases, lower) ?? lower;
}

/** Whether the host runs such programs without an emulator. Both are Go's names. */
export function runsNatively({ host, program }: Readonly<Record<"host" | "program", string>>): boolean {
  return program === host || program === getOwn(related, host);
}
