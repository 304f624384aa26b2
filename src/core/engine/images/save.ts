import { pack } from "tar-stream";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { getOwn, setOwn } from "../../../lib/base/records.ts";
import type { Containerd } from "../containerd/mod.ts";
import {
  blobPath,
  chainIds,
  decodeManifest,
  digestOf,
  encodeIndex,
  type Manifest,
  maxManifestBytes,
  mediaTypes,
  plainDescriptor,
} from "./codec.ts";
import { findBlob, readBlob, streamBlob } from "./content.ts";
import type { Leased, WorkLease } from "./lease.ts";
import { type ArchiveDeps, ensureArchives } from "./linked-layers.ts";
import type { Platform } from "./platform.ts";
import type { CatalogEntry } from "./record-index.ts";
import { defaultTag, familiarName, parseReference } from "./reference.ts";

/** An image to save, with its names in the archive. */
export interface Saved {
  readonly entry: CatalogEntry;
  /** The canonical names with their tags. */
  readonly names: readonly string[];
  /** If the images name their platforms here, the archive holds them as one image for several platforms. */
  readonly platform?: Platform;
}

export interface SaveRequest {
  readonly images: readonly Saved[];
  readonly isBaseLast?: boolean | undefined;
}

interface Described extends Saved {
  readonly manifest: Manifest;
}

/**
 * Chooses the requested images, without duplicates. A name without a tag means all tags of the repository. An id
 * selects the image without names. Pure.
 *
 * compat: dockerd's rules.
 */
export function chooseImages(
  terms: readonly string[],
  entries: readonly CatalogEntry[],
  find: (term: string) => CatalogEntry,
): readonly Saved[] {
  const chosen = new Map<string, { entry: CatalogEntry; names: Set<string> }>();
  const add = (entry: CatalogEntry, name: string | undefined) => {
    const saved = chosen.getOrInsert(entry.id, { entry, names: new Set<string>() });
    if (name !== undefined) saved.names.add(name);
  };
  for (const term of terms) {
    const named = /^(sha256:)?[a-f0-9]{64}$/.test(term) ? undefined : parseReference(term);
    const repository = named === undefined ? "" : `${named.domain}/${named.path}:`;
    const isWhole = named !== undefined && named.tag === undefined && named.digest === undefined;
    const all = entries.flatMap((entry) =>
      entry.tags.filter((tag) => tag.startsWith(repository)).map((tag) => ({ entry, tag })),
    );
    if (isWhole && all.length > 0) {
      for (const { entry, tag } of all) add(entry, tag);
      continue;
    }
    const entry = find(term);
    const name = named === undefined ? undefined : `${repository}${named.tag ?? defaultTag}`;
    add(entry, name !== undefined && entry.tags.includes(name) ? name : undefined);
  }
  return [...chosen.values()].map(({ entry, names }) => ({
    entry,
    names: [...names].sort((a, b) => (a < b ? -1 : 1)),
  }));
}

/**
 * `docker save`: writes one tar that is an OCI layout and, through `manifest.json` and `repositories`, also a
 * docker-archive. Layers are copied as stored, so their digests stay the same. They are not deleted as garbage while
 * they are read.
 */
export async function* saveImages(
  deps: SaveDeps,
  { images, isBaseLast }: SaveRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const tar = pack();
  // Without a listener, the error of a destroyed stream would end the process.
  tar.on("error", () => {});

  // The lease is kept until everything has been read.
  const written = deps.lease.run(async (leased) => {
    const described = await readManifests(images, { deps, leased });
    const blobs = await findBlobs(described, { deps, leased }, signal);

    for (const name of ["blobs/", "blobs/sha256/"]) {
      tar.entry({ name, type: "directory", mode: 0o755, mtime: epoch }).on("error", () => {});
    }
    if (isBaseLast) writeDocuments(tar, described);

    for (const [digest, size] of isBaseLast ? [...blobs].reverse() : blobs) {
      await writeEntry(tar, { name: blobPath(digest), size }, streamBlob(deps.containerd, digest, signal));
    }
    crashPoint("save.blobs");

    if (!isBaseLast) writeDocuments(tar, described);
    tar.finalize();
  });

  written.catch((error: unknown) => tar.destroy(error instanceof Error ? error : new Error(String(error))));
  const onAbort = () =>
    tar.destroy(signal.reason instanceof Error ? signal.reason : new Error("the client disconnected"));
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    yield* tar as unknown as AsyncIterable<Uint8Array>;
    await written;
  } finally {
    signal.removeEventListener("abort", onAbort);
    tar.destroy();
    await written.catch(() => {});
  }
}

type SaveDeps = { readonly containerd: Containerd; readonly lease: WorkLease } & ArchiveDeps;

interface Reading {
  readonly deps: SaveDeps;
  /** Keeps what is read from being deleted as garbage. */
  readonly leased: Leased;
}

async function readManifests(images: readonly Saved[], { deps, leased }: Reading): Promise<readonly Described[]> {
  const described: Described[] = [];
  for (const image of images) {
    const { digest, mediaType } = image.entry.target;
    await leased.keep({ id: digest, type: "content" });

    const manifest = decodeManifest(await readBlob(deps.containerd, digest, maxManifestBytes), mediaType);
    if (manifest.kind !== "manifest") throw new EngineError("internal", "an image's record points at an index");
    described.push({ ...image, manifest });
  }
  return described;
}

/** The size of each blob of the images, by digest. An image's base layer comes first. */
async function findBlobs(
  images: readonly Described[],
  { deps, leased }: Reading,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const blobs = new Map<string, number>();
  for (const { entry, manifest } of images) {
    await ensureArchives(leased, { diffIds: entry.document.diffIds, layers: manifest.layers }, deps, signal);

    for (const { digest } of [...manifest.layers, manifest.config, entry.target]) {
      await leased.keep({ id: digest, type: "content" });
      const size = await findBlob(deps.containerd, digest, signal);
      if (size === undefined) {
        throw new EngineError("internal", `the content of ${digest} is not on this host: pull the image again`);
      }
      blobs.set(digest, size);
    }
  }
  return blobs;
}

// A fixed time, so that the same images always give the same archive.
const epoch = new Date(0);

type Tar = ReturnType<typeof pack>;

async function writeEntry(
  tar: Tar,
  header: { readonly name: string; readonly size: number },
  body: AsyncIterable<Uint8Array>,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const entry = tar.entry({ ...header, mode: 0o644, mtime: epoch }, (error) =>
    error === null || error === undefined ? resolve() : reject(error),
  );
  promise.catch(() => {});
  // If the client disconnects, the callback gets the same error as this event.
  entry.on("error", () => {});
  for await (const chunk of body) {
    if (entry.write(chunk)) continue;
    await Promise.race([new Promise<void>((drained) => entry.once("drain", () => drained())), promise]);
  }
  entry.end(undefined);
  await promise;
}

function writeDocuments(tar: Tar, images: readonly Described[]): void {
  for (const [name, document] of documents(images)) {
    const content = document instanceof Uint8Array ? Buffer.from(document) : JSON.stringify(document);
    tar.entry({ name, mode: 0o644, mtime: epoch }, content).on("error", () => {});
  }
}

/** The archive's metadata. Pure. */
export function documents(images: readonly Described[]): readonly (readonly [string, unknown])[] {
  const entries = images.flatMap(({ entry, platform }) =>
    platform === undefined ? [] : { ...entry.target, ...platform },
  );
  if (entries.length > 0) return indexDocuments(encodeIndex(entries));
  return [
    ["index.json", indexOf(images)],
    ["manifest.json", images.map(dockerManifest)],
    layoutDocument,
    ...(images.some(({ names }) => names.length > 0) ? [["repositories", repositories(images)] as const] : []),
  ];
}

const layoutDocument = ["oci-layout", { imageLayoutVersion: "1.0.0" }] as const;

/** Docker's own documents are left out, because they cannot say that the images are one. */
function indexDocuments(index: Uint8Array): ReturnType<typeof documents> {
  const own = { mediaType: mediaTypes.ociIndex, digest: digestOf(index), sizeBytes: index.length };
  return [
    [blobPath(own.digest), index],
    ["index.json", { schemaVersion: 2, mediaType: mediaTypes.ociIndex, manifests: [plainDescriptor(own)] }],
    layoutDocument,
  ];
}

function indexOf(images: readonly Described[]): unknown {
  return {
    schemaVersion: 2,
    mediaType: mediaTypes.ociIndex,
    manifests: images.flatMap(({ entry, names }) => {
      if (names.length === 0) return [plainDescriptor(entry.target)];
      return names.map((name) => ({
        ...plainDescriptor(entry.target),
        annotations: {
          "io.containerd.image.name": name,
          "org.opencontainers.image.ref.name": parseReference(name).tag ?? "",
        },
      }));
    }),
  };
}

function dockerManifest({ entry, names, manifest }: Described): unknown {
  const { diffIds } = entry.document;
  const sources = manifest.layers.map((layer, i) => [
    diffIds[i] ?? layer.digest,
    { mediaType: layer.mediaType, size: layer.sizeBytes, digest: layer.digest },
  ]);
  return {
    Config: blobPath(manifest.config.digest),
    RepoTags: names.length === 0 ? null : names.map(tagged),
    Layers: manifest.layers.map(({ digest }) => blobPath(digest)),
    LayerSources: Object.fromEntries(sources),
  };
}

/** Writes the oldest format: repository name -> tag -> id of the top layer. */
function repositories(images: readonly Described[]): Readonly<Record<string, Readonly<Record<string, string>>>> {
  const out: Record<string, Record<string, string>> = {};
  for (const { entry, names } of images) {
    const top = (chainIds(entry.document.diffIds).at(-1) ?? "").replace("sha256:", "");
    for (const name of names) {
      const reference = parseReference(name);
      const repository = familiarName(reference);
      setOwn(out, repository, { ...getOwn(out, repository), [reference.tag ?? defaultTag]: top });
    }
  }
  return out;
}

function tagged(name: string): string {
  const reference = parseReference(name);
  return `${familiarName(reference)}:${reference.tag ?? defaultTag}`;
}
