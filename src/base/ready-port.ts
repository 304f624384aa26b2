import { readLabel } from "./labels/read.ts";

export const readyPortLabel = "weft.ready-port";

/** The TCP port on which a task must listen before it counts as running. A value that is no port counts as missing. */
export function readyPortOf(labels: Readonly<Record<string, string>> | undefined): number | undefined {
  return readLabel(labels, readyPortLabel);
}
