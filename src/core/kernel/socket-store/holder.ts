import { spawn } from "node:child_process";
import { join } from "node:path";
import type { Writable } from "node:stream";
import { writeFileAtomic } from "../../../lib/base/atomic-file.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import { signalQuietly } from "../../../lib/base/process-group.ts";
import { processStat } from "../../../lib/base/process-memory.ts";
import { environmentFor } from "../../../lib/base/program-environment.ts";
import { readOrUndefined } from "../../../lib/base/read-text.ts";
import { raiseDescriptor } from "../ffi/descriptors.ts";
import { copyDescriptors } from "../ffi/passing.ts";

/** The process that holds the sockets while no weftd runs: a `sleep` with two extra descriptors. */

/** The numbers that the store's descriptors have in that process. */
const storeDescriptors = [3, 4] as const;

/** The process, identified by its id and start time, because process ids are reused. */
export interface Holder {
  readonly pid: number;
  readonly startedAt: string;
}

/** The file that names the process. */
export function holderFile(directory: string): string {
  return join(directory, "socket-keeper");
}

/** The id of the living process that holds the sockets of the weftd with this exec root. */
export function recordedHolder(directory: string): number | undefined {
  return holderIn(holderFile(directory))?.pid;
}

function holderIn(file: string): Holder | undefined {
  const [pid, startedAt] = (readOrUndefined(file) ?? "").trim().split(" ");
  const holder: Holder = { pid: Number(pid), startedAt: startedAt ?? "" };
  return isAlive(holder) ? holder : undefined;
}

/** The process named in the file, with copies of its descriptors; undefined if it is gone. */
export async function livingHolder(file: string, log: Log) {
  const holder = holderIn(file);
  if (holder === undefined) return undefined;
  try {
    const store = copyDescriptors("recover the socket store", holder.pid, storeDescriptors).map(raiseDescriptor);
    return { holder, store };
  } catch (error) {
    log.warn("cannot recover the stored sockets", { reason: messageOf(error) });
    endHolder(holder);
    return undefined;
  }
}

/**
 * Starts the process. When this resolves, its pid is in the file. Until then it waits on a pipe and ends if that
 * closes, so a weftd killed in between leaves no unknown process.
 */
export async function startHolder(file: string, store: readonly [number, number]): Promise<Holder> {
  const child = spawn("sh", ["-c", "read named && exec sleep infinity </dev/null"], {
    detached: true,
    cwd: "/",
    env: environmentFor("tool"),
    stdio: ["pipe", "ignore", "ignore", ...store],
  });
  await new Promise<void>((resolve, reject) => child.once("spawn", resolve).once("error", reject));
  child.unref();
  crashPoint("socket-holder.spawned");
  const pid = child.pid ?? 0;
  const holder: Holder = { pid, startedAt: startTime(pid) ?? "" };
  try {
    await writeFileAtomic(file, `${pid} ${holder.startedAt}\n`, { flush: false });
    crashPoint("socket-holder.named");
    const words = child.stdin as Writable; // requested above
    await new Promise<void>((resolve, reject) => {
      words.once("error", reject);
      words.end("named\n", resolve);
    });
  } catch (error) {
    endHolder(holder);
    throw error;
  }
  return holder;
}

function isAlive({ pid, startedAt }: Holder): boolean {
  return Number.isInteger(pid) && pid > 1 && startedAt !== "" && startTime(pid) === startedAt;
}

export function endHolder(holder: Holder): void {
  if (isAlive(holder)) signalQuietly(holder.pid, "SIGKILL");
}

/** The start time of a process: field 22 of /proc/PID/stat. */
function startTime(pid: number): string | undefined {
  return processStat(pid)?.[19];
}
