// Runs a confined program that may take hours, and ends it if it stops making progress.

import { type ChildProcess, spawn } from "node:child_process";
import { addAbortListener } from "node:events";
import { readFile } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { withSignal } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { formatGoDuration } from "../../../lib/base/go-values.ts";
import { environmentFor } from "../../../lib/base/program-environment.ts";
import { countSpentBytes } from "../../../lib/base/spent-buffers.ts";

export interface Run {
  /** From `confine`. */
  readonly words: readonly string[];
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /** If it throws, the program is ended before it sees the end of its input. */
  readonly input?: AsyncIterable<Uint8Array> | undefined;
  /** For how long it may read and write almost nothing. */
  readonly stallTimeoutMs: number;
  readonly clock: Clock;
  /** Makes the reason of a failure from the end of the program's error output. */
  readonly explain: (errors: string) => string;
  /** Gets the end of the error output after a success. */
  readonly onSuccess?: ((errors: string) => void) | undefined;
}

/** Retries and keep-alive messages stay below this. */
const minProgressBytes = 256 << 10;
const maxErrorLength = 8192;
/** The time that restic gets to remove its lock. */
const exitTimeoutMs = 5000;

/** Yields the program's output. @throws {EngineError} `unavailable` if it fails or stalls. */
export async function* runConfined(run: Run, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  signal.throwIfAborted();
  const env = run.environment ?? environmentFor("tool");
  const child = spawn("setpriv", ["--pdeathsig", "KILL", ...run.words], { env, detached: true });
  const closed = new Promise<number | null>((resolve, reject) => child.once("close", resolve).once("error", reject));
  let errors = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    errors = (errors + text).slice(-maxErrorLength);
  });
  const failed = new AbortController();
  const until = AbortSignal.any([signal, failed.signal]);
  const interrupted = addAbortListener(until, () => child.stdout.destroy());
  const watching = untilStalled(child, run, until).then(() => {
    const last = run.explain(errors);
    const text = `no progress for ${formatGoDuration(run.stallTimeoutMs)}${last === "" ? "" : `: ${last}`}`;
    throw new EngineError("unavailable", text);
  });
  for (const work of [watching, feed(child.stdin, run.input), closed]) work.catch((error) => failed.abort(error));
  try {
    for await (const chunk of child.stdout as AsyncIterable<Uint8Array>) {
      countSpentBytes(chunk.length);
      yield chunk;
    }
    const status = await withSignal(closed, until);
    until.throwIfAborted();
    if (status !== 0) throw new EngineError("unavailable", run.explain(errors) || `exit status ${status}`);
    run.onSuccess?.(errors);
  } catch (error) {
    until.throwIfAborted();
    throw error;
  } finally {
    failed.abort(new Error("ended"));
    interrupted[Symbol.dispose]();
    await stop(child, closed, run.clock);
  }
}

/** A program that stops reading explains that by its status. */
async function feed(stdin: NodeJS.WritableStream, input: Run["input"]): Promise<void> {
  stdin.on("error", () => {});
  const unreadable: unknown[] = [];
  async function* source(): AsyncGenerator<Uint8Array> {
    try {
      yield* input ?? [];
    } catch (error) {
      // The stream ends normally, because the pipeline would close the pipe after an error.
      unreadable.push(error);
    }
  }
  await pipeline(source(), stdin, { end: false }).catch(() => {});
  if (unreadable.length > 0) throw unreadable[0];
  stdin.end();
}

async function stop(child: ChildProcess, closed: Promise<unknown>, clock: Clock): Promise<void> {
  if (child.pid !== undefined && child.exitCode === null && child.signalCode === null) {
    process.kill(-child.pid, "SIGINT");
    await withSignal(closed, clock.timeout(exitTimeoutMs)).catch(() => child.kill("SIGKILL"));
    // A process that waits for a dead disk does not end.
    await withSignal(closed, clock.timeout(exitTimeoutMs)).catch(() => {});
  }
  child.stdin?.destroy();
}

async function untilStalled({ pid }: ChildProcess, { clock, stallTimeoutMs }: Run, signal: AbortSignal): Promise<void> {
  const checks = 4;
  for (let [mark, idle] = [0, 0]; idle < checks;) {
    await clock.sleep(stallTimeoutMs / checks, signal);
    // Without the kernel's accounting, no stall is detected.
    const bytes = await transferredBytes(pid).catch(() => undefined);
    if (bytes !== undefined && bytes - mark < minProgressBytes) idle += 1;
    else [mark, idle] = [bytes ?? mark, 0];
  }
}

/** The bytes that the first process of the confinement has read and written, on files and sockets. */
async function transferredBytes(pid: number | undefined): Promise<number> {
  const child = Number.parseInt(await readFile(`/proc/${pid}/task/${pid}/children`, "utf8"), 10);
  const counters = await readFile(`/proc/${child}/io`, "utf8");
  return [...counters.matchAll(/^[rw]char: (\d+)$/gm)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}
