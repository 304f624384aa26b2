import { type ChildProcess, spawn } from "node:child_process";
import { PassThrough, type Readable, type Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { isCheckout, programPath } from "../../../lib/base/installation.ts";
import { environmentFor } from "../../../lib/base/program-environment.ts";
import type { FileChange, FilesReply, FilesRequest, PathStat } from "./model.ts";

const largestMessageBytes = 2000;

interface HelperOptions {
  readonly request: FilesRequest;
  /** The descriptor of a running container's mount namespace. */
  readonly namespace?: number | undefined;
  readonly input?: AsyncIterable<Uint8Array> | undefined;
  /** Makes the error for a path that does not exist. */
  readonly missing: () => EngineError;
}

/** A running helper. It always ends with weftd. */
export interface Helper {
  /** Resolves as soon as the helper has sent it. Rejects with the helper's error. */
  readonly stat: Promise<PathStat>;
  /** The archive that the helper writes. It is aborted if the helper fails. */
  readonly output: Readable;
  /** Resolves when the helper has done its work. */
  readonly done: Promise<readonly FileChange[]>;
}

export function startHelper(options: HelperOptions, signal: AbortSignal): Helper {
  const { request, namespace, input, missing } = options;
  const child = spawn(process.execPath, [programPath("files-helper"), JSON.stringify(request), String(process.pid)], {
    stdio: [input === undefined ? "ignore" : "pipe", "pipe", "pipe", "pipe", namespace ?? "ignore"],
    env: environmentFor(isCheckout ? "helperFromSource" : "tool"),
    cwd: "/",
    signal,
    killSignal: "SIGKILL",
  });
  const output = new PassThrough();
  output.on("error", () => child.kill("SIGKILL"));
  output.on("close", () => {
    // The reader has stopped before the end, so the helper is not needed any more.
    if (!output.readableEnded) child.kill("SIGKILL");
  });
  const stat = Promise.withResolvers<PathStat>();
  stat.promise.catch(() => {});
  const changes: FileChange[] = [];
  const done = follow(child, { input, output, missing }, (reply) => {
    if (reply.kind === "stat") stat.resolve(reply.stat);
    if (reply.kind === "changes") changes.push(...reply.changes);
  }).then(
    () => {
      output.end();
      return changes;
    },
    (error: unknown) => {
      stat.reject(error);
      output.destroy(error instanceof Error ? error : new Error(messageOf(error)));
      throw error;
    },
  );
  done.catch(() => {});
  return { stat: stat.promise, output, done };
}

async function follow(
  child: ChildProcess,
  streams: Pick<HelperOptions, "input" | "missing"> & { readonly output: Writable },
  take: (reply: FilesReply) => void,
): Promise<void> {
  let failure: EngineError | undefined;
  let isDone = false;
  const ended = Promise.withResolvers<string>();
  child.once("error", (error) => ended.resolve(messageOf(error)));
  child.once("close", (code, signal) => ended.resolve(signal === null ? `exit code ${code}` : signal));
  let complaint = "";
  child.stderr?.on("data", (chunk: Buffer) => {
    complaint = (complaint + String(chunk)).slice(-largestMessageBytes);
  });
  const replies = (async () => {
    for await (const line of linesOf(child.stdio[3] as Readable)) {
      const reply = JSON.parse(line) as FilesReply;
      if (reply.kind === "error") failure = new EngineError(reply.code, reply.message);
      else if (reply.kind === "missing") failure = streams.missing();
      else if (reply.kind === "done") isDone = true;
      else take(reply);
    }
  })();
  let inputFailure: unknown;
  const feeding =
    streams.input === undefined || child.stdin === null
      ? Promise.resolve()
      : pipeline(streams.input, child.stdin).catch((error: unknown) => {
          inputFailure = error;
          // The input has failed. The helper is killed, because it would take the incomplete input for all of it.
          if ((error as NodeJS.ErrnoException).code !== "EPIPE") child.kill("SIGKILL");
        });
  const draining = child.stdout === null ? Promise.resolve() : pipeline(child.stdout, streams.output, { end: false });
  await Promise.allSettled([replies, feeding, draining]);
  const how = await ended.promise;
  if (failure !== undefined) throw failure;
  if (isDone) return;
  if (inputFailure !== undefined && (inputFailure as NodeJS.ErrnoException).code !== "EPIPE") throw inputFailure;
  throw new EngineError(
    "internal",
    `the file operation in the container ended unexpectedly (${how})${complaint === "" ? "" : `: ${complaint}`}`,
  );
}

async function* linesOf(stream: Readable): AsyncGenerator<string> {
  let rest = "";
  for await (const chunk of stream) {
    const lines = (rest + String(chunk)).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}
