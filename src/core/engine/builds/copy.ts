// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { createHash } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { mkdir, mkdtemp, rm, utimes, writeFile } from "node:fs/promises";
import { basename, dirname, join, posix } from "node:path";
import { pipeline } from "node:stream/promises";
import { EngineError } from "../../../lib/base/errors.ts";
import { hasErrno, isUnreadable } from "../../../lib/base/missing.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import { ConfinedPath, wholeCopyOptions } from "../../kernel/files/mod.ts";
import { startHelper } from "../files/process.ts";
import { decompress } from "../images/mod.ts";
import { BuildError } from "./build-error.ts";
import type { ContextDeps } from "./context.ts";
import type { Digests } from "./digests.ts";
import type { Owner } from "./files/new-layer.ts";
import { NothingSelected, type Selection, select } from "./files/select.ts";
import type { FilesThreads } from "./files/threads.ts";
import { follow, type Tree } from "./files/tree.ts";
import { commitIn, fetchRepository, parseGitAddress } from "./git.ts";
import type { CopyAction } from "./plan/plan.ts";
import { shortNames } from "./short-names.ts";
import type { SourceFiles } from "./sources.ts";

export interface CopyDeps extends ContextDeps {
  readonly threads: FilesThreads;
  readonly digests: Digests;
  /** A directory for temporary files. */
  readonly work: string;
}

/** A part of a COPY or ADD: files that are copied, or archives that are unpacked. */
interface Part {
  readonly from: Omit<SourceFiles, "ignored">;
  readonly selection: Omit<Selection, "tree">;
  readonly isUnpacked: boolean;
  readonly keepsOwner: boolean;
  /** With `once`, a file that has no other name is hard-linked into the layer. Otherwise it is copied. */
  readonly links: "once" | undefined;
}

/** The files of a COPY or ADD, ready to be copied. */
export interface PreparedCopy {
  readonly parts: readonly Part[];
  /** A digest of everything that is copied. */
  readonly digest: string;
}

/**
 * Finds the files that an instruction names. What it names by address is fetched.
 *
 * @param files opens the files of `action.from`. It is not called if all sources are addresses or here-documents.
 * @throws {EngineError} in Docker's words if something is missing.
 */
export async function prepareCopy(
  action: CopyAction,
  files: () => Promise<SourceFiles>,
  deps: CopyDeps,
  signal: AbortSignal,
): Promise<PreparedCopy> {
  const parts: Part[] = [];
  const { excluded, hasParents } = action;
  const plain = { excluded, hasParents, ignored: [] };
  const local: string[] = [];
  for (const source of action.sources) {
    if (action.from.kind !== "context" || !isAddress(source)) local.push(source);
    else parts.push(await fetchPart(source, action, deps, signal));
  }
  if (action.documents.length > 0) {
    const from = filesIn(await writeDocuments(action, deps));
    const sources = action.documents.map(({ name }) => name);
    parts.push({ from, selection: { ...plain, sources }, isUnpacked: false, keepsOwner: false, links: "once" });
  }
  if (local.length > 0) {
    const from = await files();
    const isContext = action.from.kind === "context" || action.from.kind === "files";
    const part = {
      from,
      selection: { ...plain, ignored: from.ignored, sources: local },
      isUnpacked: false,
      keepsOwner: !isContext,
      links: isContext ? ("once" as const) : undefined,
    };
    parts.push(...(action.isUnpacked ? await apartFromArchives(part, action) : [part]));
  }
  const digests = await Promise.all(
    parts.map(async ({ from, selection, isUnpacked }) => {
      const digest = await named(action, () => deps.digests.of(from, selection, signal));
      return isUnpacked ? `unpacked ${digest}` : digest;
    }),
  );
  return { parts, digest: createHash("sha256").update(digests.join()).digest("hex") };
}

/**
 * Checks the rules of the classic builder about the number of sources.
 *
 * @param lower the files that the instruction copies into.
 * @returns a warning if that builder refuses the instruction although its meaning is clear.
 * @throws {EngineError} in the words of the classic builder.
 */
export async function checkSourceCount(
  { parts }: PreparedCopy,
  action: CopyAction,
  lower: () => Promise<Tree>,
): Promise<string | undefined> {
  const { isStrict, isUnpacked, sources, destination } = action;
  if (isStrict !== true || (sources.length <= 1 && !sources.some((source) => /[*?[]/.test(source)))) return undefined;
  const verb = isUnpacked ? "ADD" : "COPY";
  let count = 0;
  for (const { from, selection } of parts) count += select({ ...selection, tree: await from.tree() }).length;
  if (count === 0) throw new EngineError("invalid", `${verb} failed: no source files were specified`);
  if (count === 1 || destination.endsWith("/")) return undefined;
  if (follow(await lower(), destination).entry?.stat.isDirectory() === true) {
    return `Docker refuses ${verb} with several files unless the destination ends with a /`;
  }
  const rule = "the destination must be a directory and end with a /";
  throw new EngineError("invalid", `When using ${verb} with more than one source file, ${rule}`);
}

/** Copies or unpacks the files into a new layer. */
export async function copyInto(
  layer: { readonly upper: string; readonly lower: Tree },
  { parts }: PreparedCopy,
  { action, owner }: { readonly action: CopyAction; readonly owner: Owner },
  { threads, work }: CopyDeps,
  signal: AbortSignal,
): Promise<void> {
  const { destination, mode } = action;
  for (const { from, isUnpacked, keepsOwner, links, ...part } of parts) {
    const selection = { ...part.selection, tree: await from.tree() };
    if (isUnpacked) {
      await threads.run({ kind: "directory", ...layer, path: destination, owner }, signal);
      for (const { entry } of select(selection)) {
        await unpackInto(
          layer,
          { archive: entry.path, destination, owner: action.owner === "" ? undefined : owner, work },
          signal,
        );
      }
      continue;
    }
    const kept = keepsOwner && action.owner === "" ? undefined : owner;
    await threads.run({ kind: "copy", ...layer, selection, destination, owner: kept, mode, links }, signal);
  }
}

function filesIn(directory: string): Part["from"] {
  return { tree: async () => [directory] };
}

function isAddress(source: string): boolean {
  return /^https?:\/\//.test(source) || parseGitAddress(source) !== undefined;
}

async function fetchPart(source: string, action: CopyAction, deps: CopyDeps, signal: AbortSignal): Promise<Part> {
  const place = await mkdtemp(join(deps.work, "fetched-"));
  const { excluded } = action;
  const plain = { excluded, hasParents: false, ignored: [] };
  const part = { isUnpacked: false, keepsOwner: false, links: "once" as const };
  const repository = parseGitAddress(source);
  if (repository !== undefined) {
    const directory = await fetchRepository(repository, place, deps, signal);
    const commit = await commitIn(place);
    if (!commit.startsWith(action.checksum)) {
      throw new EngineError("invalid", `expected checksum to match ${action.checksum}, got ${commit}`);
    }
    if (!action.isGitKept) await rm(join(place, ".git"), { recursive: true, force: true });
    return { ...part, from: filesIn(directory), selection: { ...plain, sources: ["/"] } };
  }
  const name = basename(new URL(source).pathname);
  if (name === "")
    throw new EngineError("invalid", `cannot determine filename for source ${JSON.stringify(shownUrl(source))}`);
  const path = join(place, name);
  const hash = createHash("sha256");
  const { body, modifiedAt } = await deps.images.openAddress(source, signal);
  await pipeline(
    body,
    async function* (chunks: AsyncIterable<Buffer>) {
      for await (const chunk of chunks) {
        hash.update(chunk);
        yield chunk;
      }
    },
    createWriteStream(path, { mode: 0o600 }),
    { signal },
  );
  if (modifiedAt !== undefined) await utimes(path, modifiedAt, modifiedAt);
  const digest = `sha256:${hash.digest("hex")}`;
  if (action.checksum !== "" && action.checksum !== digest) {
    throw new EngineError("invalid", `digest mismatch ${digest}: ${action.checksum}`);
  }
  const isUnpacked = action.isRemoteUnpacked && (await isArchive(new ConfinedPath(place, name)));
  return { ...part, isUnpacked, from: filesIn(place), selection: { ...plain, sources: [name] } };
}

/** Writes here-documents as files. Their names come from the Dockerfile, so `..` must not lead out of the directory. */
async function writeDocuments({ documents }: CopyAction, { work }: CopyDeps): Promise<string> {
  const place = await mkdtemp(join(work, "documents-"));
  for (const { name, content } of documents) {
    const path = join(place, join("/", name));
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, content, { mode: 0o644 });
  }
  return place;
}

/** Separates the archives, which are unpacked, from other files. */
async function apartFromArchives(part: Part, action: CopyAction): Promise<readonly Part[]> {
  const archives: string[] = [];
  const others: string[] = [];
  const { selection } = part;
  const tree = await part.from.tree();
  for (const source of selection.sources) {
    const selected = await named(action, async () => select({ ...selection, tree, sources: [source] }));
    const areArchives: boolean[] = [];
    for (const { entry } of selected) areArchives.push(entry.stat.isFile() && (await isArchive(entry.path)));
    if (areArchives.every((is) => is)) archives.push(source);
    else if (!areArchives.some((is) => is)) others.push(source);
    else {
      // The pattern matches both kinds, so its files are listed one by one.
      for (const [index, { path }] of selected.entries()) {
        if (areArchives[index] === true) archives.push(path);
        else others.push(path);
      }
    }
  }
  return [
    ...(others.length > 0 ? [{ ...part, selection: { ...selection, sources: others } }] : []),
    ...(archives.length > 0 ? [{ ...part, isUnpacked: true, selection: { ...selection, sources: archives } }] : []),
  ];
}

/** Whether a file is a tar, perhaps a compressed one. */
async function isArchive(path: ConfinedPath): Promise<boolean> {
  const magicAt = 257;
  const stop = new AbortController();
  const source = createReadStream("", { fd: path.open() });
  try {
    const chunks: Uint8Array[] = [];
    let length = 0;
    for await (const chunk of decompress(source, stop.signal)) {
      chunks.push(chunk);
      length += chunk.length;
      if (length >= 512) break;
    }
    return Buffer.concat(chunks).toString("latin1", magicAt, magicAt + 5) === "ustar";
  } catch (error) {
    // A program that refuses its input closes the pipe.
    if (isUnreadable(error) && !hasErrno(error, "EPIPE")) throw error;
    // It only begins like a compressed file.
    return false;
  } finally {
    source.destroy();
    stop.abort();
  }
}

/** Unpacks an archive inside the image: neither its links nor the image's lead out. */
async function unpackInto(
  { upper, lower }: { readonly upper: string; readonly lower: Tree },
  options: {
    readonly archive: ConfinedPath;
    readonly destination: string;
    readonly owner: Owner | undefined;
    readonly work: string;
  },
  signal: AbortSignal,
): Promise<void> {
  const place = await mkdtemp(join(options.work, "unpack-"));
  const [scratch, work, empty] = [join(place, "root"), join(place, "work"), join(place, "empty")];
  for (const path of [scratch, work, empty]) await mkdir(path);
  const layers = await shortNames(lower.length === 0 ? [empty] : lower, join(place, "layers"));
  const source = [
    `lowerdir=${layers.join(":")}`,
    `upperdir=${upper}`,
    `workdir=${work}`,
    "index=off",
    ...wholeCopyOptions,
  ];
  const { destination: path, owner } = options;
  const user = owner === undefined ? "" : `${owner.uid}:${owner.gid}`;
  const rootfs = [{ type: "overlay", source: "overlay", options: source }];
  const view = { kind: "stopped", rootfs, mounts: [], isReadonly: false } as const;
  const guards = { isReadonlyRootfs: false, mounts: [] };
  const archive = createReadStream("", { fd: options.archive.open() });
  const helper = startHelper(
    {
      request: { task: { kind: "extract", view, path, keepsKinds: false, user, guards }, scratch },
      input: decompress(archive, signal),
      missing: () => new EngineError("internal", `there is no ${path}`),
    },
    signal,
  );
  await helper.done.finally(() => archive.destroy());
}

/** compat: Docker's words for files that are not there. */
async function named<T>(action: CopyAction, act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    if (!(error instanceof NothingSelected)) throw error;
    const isContext = action.from.kind === "context";
    const where = isContext ? "file not found in build context or excluded by .dockerignore: " : "";
    const path = error.source.replace(/^\/+/, "");
    const verb = action.isUnpacked ? "ADD" : "COPY";
    const place = posix.resolve("/", error.source);
    const inBuildKit = isContext
      ? `failed to calculate checksum of ref context: ${JSON.stringify(place)}: not found`
      : `lstat ${place}: no such file or directory`;
    const reason = /^\.\.\//.test(posix.normalize(path))
      ? `forbidden path outside the build context: ${path} ()`
      : `${where}stat ${path}: file does not exist`;
    throw new BuildError(`${verb} failed: ${reason}`, inBuildKit);
  }
}
