// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { readFileSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { withSignal } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { withErrorListener } from "../../../lib/base/error-listeners.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import { ConfinedPath } from "../../kernel/files/mod.ts";
import type { Images } from "../engine.ts";
import { decompress, detectCompression } from "../images/mod.ts";
import { BuildError } from "./build-error.ts";
import { fetchRepository, parseGitAddress } from "./git.ts";
import { readIgnoreFile } from "./patterns.ts";
import type { ReceivedFiles, ReceiverOfBuild } from "./received.ts";

/** A build's files on this host. */
export interface OpenContext {
  readonly files: string;
  /** Says what the files are, if a client has sent them. */
  readonly index?: ReceivedFiles["index"];
  /** The path of a Dockerfile that is not among the files. */
  readonly dockerfile?: string;
  /** The directory of the Dockerfile, if it is not among the files. */
  readonly recipe?: string;
  /** Whether the files that .dockerignore names are left out already. */
  readonly isFiltered?: boolean;
}

/** Where a build's files come from. */
export type BuildContext =
  /** A tar, which may be compressed. */
  | { readonly archive: Readable }
  /** The address of a git repository, or the http address of an archive or a Dockerfile. */
  | { readonly address: string }
  /** A function that gets the files from a client. */
  | { readonly write: (receiver: ReceiverOfBuild, signal: AbortSignal) => Promise<OpenContext> };

export interface ContextDeps {
  readonly images: Pick<Images, "openAddress">;
  readonly clock: Clock;
  /** The daemon's environment, with its proxies. */
  readonly environment: () => Readonly<Record<string, string | undefined>>;
}

/** The main thread parses Dockerfiles and their ignore files. */
const largestDockerfileBytes = 4 << 20;

/** Puts a context on this host's disk, perhaps below `directory`, which exists. */
export async function openContext(
  context: BuildContext,
  directory: string,
  deps: ContextDeps & Pick<ReceivedArchive, "receiver" | "key">,
  signal: AbortSignal,
): Promise<OpenContext> {
  if ("write" in context) return await context.write(deps.receiver, signal);
  if ("archive" in context) return await receiveArchive(context.archive, deps, signal);
  const files = join(directory, "context");
  await mkdir(files, { mode: 0o755 });
  const { address } = context;
  const repository = parseGitAddress(address);
  if (repository !== undefined) return { files: await fetchRepository(repository, files, deps, signal) };
  if (!/^https?:\/\//.test(address)) {
    throw new EngineError("invalid", `remoteURL (${shownUrl(address)}) could not be recognized as URL`);
  }
  const { head, all } = await beginningOf((await deps.images.openAddress(address, signal)).body, signal);
  if (isArchive(head)) return await receiveArchive(all, deps, signal);
  const dockerfile = join(directory, "Dockerfile");
  await writeFile(dockerfile, await textOf(all));
  return { files, dockerfile };
}

interface ReceivedArchive {
  readonly receiver: ReceiverOfBuild;
  /** Distinguishes the build from others, so that it finds the files of the last time. */
  readonly key: readonly unknown[] | undefined;
}

async function receiveArchive(
  body: Readable,
  { receiver, key }: ReceivedArchive,
  signal: AbortSignal,
): Promise<ReceivedFiles> {
  const { head, all } = await beginningOf(body, signal);
  const stream = detectCompression(head) === "none" ? all : withErrorListener(Readable.from(decompress(all, signal)));
  return await receiver.receive({ form: "archive", key, stream }, signal);
}

/** The length of a tar's first block, which always contains NUL bytes. */
const beginningBytes = 512;

/** The first bytes of a stream, and a stream with all of them. */
async function beginningOf(
  source: Readable,
  signal: AbortSignal,
): Promise<{ readonly head: Buffer; readonly all: Readable }> {
  const chunks: Buffer[] = [];
  let length = 0;
  while (length < beginningBytes && !source.readableEnded) {
    const chunk = source.read() as Buffer | null;
    if (chunk === null) await untilMore(source, signal);
    else {
      chunks.push(chunk);
      length += chunk.length;
    }
  }
  const head = Buffer.concat(chunks, length);
  if (source.readableEnded) return { head, all: Readable.from([head]) };
  source.unshift(head);
  return { head, all: source };
}

/** Waits until a stream that gives nothing has more, or has ended. */
async function untilMore(source: Readable, signal: AbortSignal): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  source.on("readable", resolve).on("end", resolve).on("error", reject);
  try {
    await withSignal(promise, signal);
  } finally {
    source.off("readable", resolve).off("end", resolve).off("error", reject);
  }
}

/** A tar has NUL bytes at its beginning, a text has none. */
function isArchive(head: Buffer): boolean {
  return detectCompression(head) !== "none" || head.includes(0);
}

async function textOf(body: Readable): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > largestDockerfileBytes) {
      throw new EngineError("invalid", `the address serves neither an archive nor a Dockerfile below 4 MiB`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/**
 * The Dockerfile's text.
 * @throws {EngineError} in Docker's words if it is not there, is empty, or leads out of the context.
 */
export function readDockerfile({ files, dockerfile, recipe = files }: OpenContext, name: string): string {
  const bytes = dockerfile === undefined ? dockerfileIn(recipe, name) : readFileSync(dockerfile);
  const text = bytes.toString("utf8");
  if (text.trim() === "") {
    throw new BuildError(`the Dockerfile (${name}) cannot be empty`, "the Dockerfile cannot be empty");
  }
  return text;
}

function dockerfileIn(directory: string, name: string): Buffer {
  // compat: the default name is also found in lower case.
  for (const wanted of name === "Dockerfile" ? [name, "dockerfile"] : [name]) {
    const bytes = readContextFile(directory, wanted);
    if (bytes !== undefined) return bytes;
  }
  const inBuildKit = `failed to read dockerfile: open ${name}: no such file or directory`;
  throw new BuildError(`Cannot locate specified Dockerfile: ${name}`, inBuildKit);
}

/** The patterns of an ignore file; undefined if there is none. */
export function ignorePatternsIn(directory: string, name: string): readonly string[] | undefined {
  const bytes = readContextFile(directory, name);
  return bytes === undefined ? undefined : readIgnoreFile(bytes.toString("utf8"));
}

/** Undefined if the name does not exist or leads out. */
function readContextFile(directory: string, name: string): Buffer | undefined {
  try {
    return new ConfinedPath(directory, join(".", name)).read(largestDockerfileBytes, "beneath");
  } catch (cause) {
    const { code = "" } = cause as NodeJS.ErrnoException;
    if (["ENOENT", "ENOTDIR", "ENAMETOOLONG", "EXDEV", "ELOOP"].includes(code)) return undefined;
    throw new EngineError("invalid", `cannot read ${JSON.stringify(name)}: ${messageOf(cause)}`, { cause });
  }
}
