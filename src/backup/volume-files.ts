import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { EngineError } from "../base/errors.ts";

// With these options GNU tar keeps everything: sparse files, attributes, ACLs and hard links.
const common = ["--xattrs", "--xattrs-include=*", "--acls", "--numeric-owner"];
export const extractOptions = ["--extract", "--same-permissions", "--same-owner", ...common];
/**
 * The exit status of tar if a file has changed while it was read. The backup then has some state of the file from that
 * time.
 */
const changedMeanwhile = 1;

/**
 * Yields the files below a directory as a tar.
 * @throws {EngineError} `not-found` before the first byte if the directory does not exist. If it disappears later, some
 * files are missing.
 */
export async function* packDirectory(directory: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const words = ["--create", "--format=posix", "--sparse", ...common, "--directory", directory, "."];
  const tar = spawn("tar", words, { stdio: ["ignore", "pipe", "pipe"], signal });
  const ended = endOf(tar, `cannot read ${directory}`, [0, changedMeanwhile]);
  ended.catch(() => {});
  let isBegun = false;
  for await (const chunk of tar.stdout as AsyncIterable<Uint8Array>) {
    isBegun = true;
    yield chunk;
  }
  try {
    await ended;
  } catch (cause) {
    if (isBegun || existsSync(directory)) throw cause;
    throw new EngineError("not-found", `${directory} is gone`, { cause });
  }
}

/** Creates the directory and unpacks the output of `packDirectory` there. */
export async function unpackDirectory(
  directory: string,
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  await mkdir(directory, { recursive: true });
  const words = [...extractOptions, "--directory", directory];
  const tar = spawn("tar", words, { stdio: ["pipe", "ignore", "pipe"], signal });
  const ended = endOf(tar, `cannot write ${directory}`, [0]);
  const [fed, written] = await Promise.allSettled([pipeline(Readable.from(chunks), tar.stdin), ended]);
  // A damaged backup explains why tar has failed, and the error of tar explains a broken pipe.
  if (fed.status === "rejected" && !isBrokenPipe(fed.reason)) throw fed.reason;
  if (written.status === "rejected" && !signal.aborted) throw written.reason;
  if (fed.status === "rejected") throw fed.reason;
  if (written.status === "rejected") throw written.reason;
}

function isBrokenPipe({ code = "" }: NodeJS.ErrnoException): boolean {
  return code === "EPIPE" || code === "ECONNRESET" || code.startsWith("ERR_STREAM_");
}

function endOf(tar: ReturnType<typeof spawn>, what: string, fine: readonly number[]): Promise<void> {
  let output = "";
  tar.stderr?.on("data", (chunk: Buffer) => {
    if (output.length < 4096) output += String(chunk);
  });
  return new Promise((resolve, reject) => {
    tar.once("error", (cause) => reject(new EngineError("internal", `${what}: ${cause.message}`, { cause })));
    tar.once("close", (code) => {
      if (code !== null && fine.includes(code)) resolve();
      else reject(new EngineError("internal", `${what}: ${output.trim().split("\n")[0] ?? `tar exited with ${code}`}`));
    });
  });
}
