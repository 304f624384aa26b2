import { readLabel } from "./labels/read.ts";

export const readyPortLabel = "weft.ready-port";
/** In the status of a task that waits for its port, this precedes its other listeners. Clients of other releases read it. */
export const listensElsewhere = ", only on";

/** The TCP port on which a task must listen before it counts as running. A value that is no port counts as missing. */
export function readyPortOf(labels: Readonly<Record<string, string>> | undefined): number | undefined {
  const port = readLabel(labels, readyPortLabel);
  return port === "off" ? undefined : port;
}
