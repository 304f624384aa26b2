import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { withSignal } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { formatNanoTime } from "../../../lib/base/go-time.ts";
import type { Log } from "../../../lib/base/log.ts";
import { isUnreadable } from "../../../lib/base/missing.ts";
import { parseStored } from "../../../lib/base/stored-json.ts";
import { type Containerd, isNotFound, isUnavailable } from "../containerd/mod.ts";
import type { LiveContainer } from "./container.ts";

/** How a run ended, as containerd reports it. */
export interface Exit {
  readonly exitCode: number;
  readonly exitedAt: string | undefined;
}

/** The end of a run of which containerd knows nothing, as after a reboot. The exit code is Docker's. */
export const lostExit: Exit = { exitCode: 255, exitedAt: undefined };

export const killedExitCode = 137;

/** A `wait` that was sent before the start, so that a quick exit is not missed. */
export type PendingExit = ReturnType<Containerd["tasks"]["wait"]>;

const retryMs = 200;

const exitFile = z.object({
  pid: z.number(),
  /** Missing in files of release 0.1.0. */
  startedAt: z.string().optional(),
  exit: z.object({ exitCode: z.number(), exitedAt: z.string().optional() }),
});

/**
 * Waits for the exit, also over restarts of containerd.
 * @returns undefined if the daemon stops.
 */
export async function awaitExit(
  context: { readonly containerd: Containerd; readonly clock: Clock; readonly log: Log },
  wait: { readonly containerId: string; readonly first: PendingExit },
  signal: AbortSignal,
): Promise<Exit | undefined> {
  const { containerId, first } = wait;
  for (let waiting = first; !signal.aborted;) {
    try {
      const response = await withSignal(waiting, signal);
      return { exitCode: response.exitStatus, exitedAt: response.exitedAt && formatNanoTime(response.exitedAt) };
    } catch (error) {
      if (signal.aborted) return undefined;
      // containerd kills and forgets a container whose shim has died.
      if (isNotFound(error)) return { exitCode: killedExitCode, exitedAt: undefined };
      if (!isUnavailable(error)) context.log.warn("waiting for a container failed", { container: containerId, error });
      await context.clock.sleep(retryMs, signal).catch(() => {});
      waiting = context.containerd.tasks.wait({ containerId });
      waiting.catch(() => {});
    }
  }
  return undefined;
}

/**
 * Writes down how a run ended before containerd forgets it, because the record only says so after the clean-up. The
 * file survives a killed daemon, but not a reboot.
 */
export function saveExit(container: LiveContainer, exit: Exit): void {
  const { state } = container.record;
  if (state.kind !== "running") return;
  // The directory is missing after a restart of the machine.
  mkdirSync(container.execDirectory, { recursive: true, mode: 0o700 });
  const { pid, startedAt } = state;
  writeFileSync(noteOf(container), JSON.stringify({ pid, startedAt, exit }), { mode: 0o600 });
}

/** The noted end of a run, if the container's record still says that it runs. */
export function savedExit(container: LiveContainer): Exit | undefined {
  const { state } = container.record;
  try {
    const { pid, startedAt, exit } = parseStored(exitFile, readFileSync(noteOf(container), "utf8"), "exit");
    // The start time is compared too, because process ids are used again.
    if (state.kind !== "running" || state.pid !== pid) return undefined;
    if (startedAt !== undefined && state.startedAt !== startedAt) return undefined;
    return { exitCode: exit.exitCode, exitedAt: exit.exitedAt };
  } catch (error) {
    if (!isUnreadable(error) && !(error instanceof SyntaxError)) throw error;
    return undefined; // Without a whole note the exit code is unknown, and the run must be finished anyway.
  }
}

/** Deletes the note. The record has the exit now. */
export function forgetExit(container: LiveContainer): void {
  rmSync(noteOf(container), { force: true });
}

function noteOf({ execDirectory }: LiveContainer): string {
  return join(execDirectory, "exit");
}
