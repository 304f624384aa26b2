// Reads the files of an image's archive into memory and into the content store.
import * as z from "zod";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { Random } from "../../../lib/base/random.ts";
import type { LoadOptions } from "../engine.ts";
import { type ArchiveEntry, detectCompression, peek, readArchive } from "./archive.ts";
import { DocumentError, digestOf, maxManifestBytes, mediaTypes, parseJson } from "./codec.ts";
import { findBlob, type Stored, streamBlob } from "./content.ts";
import type { Leased } from "./lease.ts";
import { openNewBlob } from "./new-blob.ts";

export interface ReadDeps extends Pick<LoadOptions, "skipsStoredBlobs"> {
  readonly clock: Clock;
  readonly random: Random;
}

/** A file of the archive. Small files are in memory, others are already in the content store. */
export type ArchivedFile = Stored & { readonly layerType: string; readonly bytes: Uint8Array | undefined };

/** Documents and old metadata are never larger than this, so larger files are layers. */
export const maxBufferedFileBytes = 256 << 10;
const maxBufferedBytes = 32 << 20;
const maxLinks = 16;
export const maxImages = 1000;

const archiveManifest = z
  .array(
    z.object({ Config: z.string(), RepoTags: z.array(z.string()).nullish(), Layers: z.array(z.string()).nullish() }),
  )
  .max(maxImages);

/** Decodes `manifest.json`. @throws {DocumentError} */
export function decodeArchiveManifest(bytes: Uint8Array): z.infer<typeof archiveManifest> {
  const listed = archiveManifest.safeParse(parseJson("manifest.json", bytes, maxManifestBytes));
  if (!listed.success) throw new DocumentError("manifest.json", listed.error.issues[0]?.message ?? "malformed");
  return listed.data;
}

/** The files of an archive by path. Links are followed. */
export class ArchivedFiles {
  readonly #files = new Map<string, ArchivedFile>();
  readonly #links = new Map<string, string>();

  add(path: string, file: ArchivedFile): void {
    this.#files.set(path, file);
  }

  paths(): readonly string[] {
    return [...this.#files.keys()];
  }

  link(path: string, target: string): void {
    this.#links.set(path, target);
  }

  find(path: string): ArchivedFile | undefined {
    let at = path;
    for (let hops = 0; hops <= maxLinks; hops++) {
      const file = this.#files.get(at);
      if (file !== undefined) return file;
      const target = this.#links.get(at);
      if (target === undefined) return undefined;
      at = target;
    }
    return undefined;
  }

  get(path: string): ArchivedFile {
    const file = this.find(path.replace(/^\.?\//, ""));
    if (file === undefined) throw new EngineError("invalid", `invalid archive: ${path} is referenced but missing`);
    return file;
  }
}

export async function readFiles(
  deps: ReadDeps,
  leased: Leased,
  source: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<ArchivedFiles> {
  const files = new ArchivedFiles();
  let bufferedBytes = 0;
  const addStored = async (path: string) => {
    const file = await findStored(leased, path, signal);
    if (file !== undefined) files.add(path, file);
    return file !== undefined;
  };
  /** The paths that `manifest.json` names, once it is read. */
  let needed: readonly string[] | undefined;
  for await (const entry of readArchive(source, signal)) {
    if (deps.skipsStoredBlobs && (await addStored(entry.path))) continue;
    if (entry.type === "link") {
      files.link(entry.path, entry.target);
    } else if (entry.sizeBytes <= maxBufferedFileBytes && bufferedBytes + entry.sizeBytes <= maxBufferedBytes) {
      bufferedBytes += entry.sizeBytes;
      files.add(entry.path, await readIntoMemory(entry));
    } else {
      files.add(entry.path, await store(deps, leased, entry, signal));
    }
    const manifest = entry.path === "manifest.json" ? files.find(entry.path)?.bytes : undefined;
    if (deps.skipsStoredBlobs && manifest !== undefined) {
      needed = decodeArchiveManifest(manifest).flatMap(({ Config, Layers }) => [Config, ...(Layers ?? [])]);
      for (const path of needed) await addStored(path);
    }
    if (needed?.every((path) => files.find(path) !== undefined)) break;
  }
  return files;
}

/** The blob that a path names, if this host has it. The lease then keeps it. */
async function findStored(leased: Leased, path: string, signal: AbortSignal): Promise<ArchivedFile | undefined> {
  const hex = /^blobs\/sha256\/([0-9a-f]{64})$/.exec(path)?.[1];
  if (hex === undefined) return undefined;
  const digest = `sha256:${hex}`;
  await leased.keep({ id: digest, type: "content" });
  const sizeBytes = await findBlob(leased.containerd, digest, signal);
  if (sizeBytes === undefined) return undefined;
  for await (const head of streamBlob(leased.containerd, digest, signal)) {
    return { digest, sizeBytes, layerType: layerType(head), bytes: undefined };
  }
  return undefined;
}

async function readIntoMemory(entry: ArchiveEntry): Promise<ArchivedFile> {
  const chunks = await Array.fromAsync(entry.body);
  const bytes = Buffer.concat(chunks);
  return { bytes, digest: digestOf(bytes), sizeBytes: bytes.length, layerType: layerType(bytes) };
}

async function store(deps: ReadDeps, leased: Leased, entry: ArchiveEntry, signal: AbortSignal): Promise<ArchivedFile> {
  const { head, body } = await peek(entry.body);
  const ref = `weft-load-${newHexId(deps.random).slice(0, 16)}`;
  await using writer = await openNewBlob({ containerd: leased.containerd, ref, clock: deps.clock }, signal);
  for await (const chunk of body) await writer.write(chunk);
  return { ...(await writer.commit()), layerType: layerType(head), bytes: undefined };
}

function layerType(head: Uint8Array): string {
  switch (detectCompression(head)) {
    case "gzip":
      return mediaTypes.ociLayerGzip;
    case "zstd":
      return mediaTypes.ociLayerZstd;
    case "none":
    case "xz":
    case "bzip2":
      return mediaTypes.ociLayer;
  }
}
