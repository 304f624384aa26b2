import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { isNotShown, isUnreadable, unless } from "../../../lib/base/missing.ts";
import { shimOf } from "./shim.ts";

const openForReading = "0";

/**
 * Finds the pipe to which a container's first process writes a stream, among the files of its shim. This is needed when
 * the shim has stopped reading because it could not write. undefined if there is no pipe, as with a TTY, or if the
 * process writes elsewhere.
 */
export function abandonedPipe(containerId: string, initPid: number, stream: "stdout" | "stderr"): string | undefined {
  try {
    const shim = shimOf(containerId, initPid);
    if (shim === undefined) return undefined;
    const pipe = readlinkSync(`/proc/${initPid}/fd/${stream === "stdout" ? 1 : 2}`);
    if (!pipe.startsWith("pipe:")) return undefined;
    for (const fd of readdirSync(`/proc/${shim}/fd`)) {
      if (linkOf(`/proc/${shim}/fd/${fd}`) !== pipe) continue;
      const flags = /^flags:\s*(\d+)$/m.exec(readFileSync(`/proc/${shim}/fdinfo/${fd}`, "latin1"))?.[1];
      if (flags?.at(-1) === openForReading) return `/proc/${shim}/fd/${fd}`;
    }
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    // The process has ended.
  }
  return undefined;
}

function linkOf(path: string): string {
  return unless(isNotShown, () => readlinkSync(path)) ?? "";
}
