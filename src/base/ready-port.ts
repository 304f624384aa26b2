import { getOwn } from "./records.ts";

export const readyPortLabel = "weft.ready-port";

/** The TCP port on which a task must listen before it counts as running. A value that is no port counts as missing. */
export function readyPortOf(labels: Readonly<Record<string, string>> | undefined): number | undefined {
  const text = getOwn(labels, readyPortLabel) ?? "";
  return /^[1-9]\d*$/.test(text) && Number(text) <= 65535 ? Number(text) : undefined;
}
