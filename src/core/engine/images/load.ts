import { EngineError } from "../../../lib/base/errors.ts";
import type { Progress } from "../engine.ts";
import {
  type ArchivedFile,
  type ArchivedFiles,
  decodeArchiveManifest,
  maxBufferedFileBytes,
  maxImages,
  type ReadDeps,
  readFiles,
} from "./archived-files.ts";
import { configDescriptor, storeDocuments } from "./assemble.ts";
import type { Catalog } from "./catalog.ts";
import {
  blobPath,
  type Descriptor,
  DocumentError,
  decodeConfig,
  decodeManifest,
  digestOf,
  encodeManifest,
  type Manifest,
  maxConfigBytes,
  maxManifestBytes,
  mediaTypes,
  parseJson,
  shortDigest,
} from "./codec.ts";
import { ensureBlob, readBlob } from "./content.ts";
import { DocumentBudget } from "./document-budget.ts";
import type { Leased, WorkLease } from "./lease.ts";
import { isForPlatform, type Platform, platformString, selectPlatform } from "./platform.ts";
import type { StoredImage } from "./record-index.ts";
import { canonicalString, familiarOf, familiarString, parseReference, withDefaultTag } from "./reference.ts";
import type { Unpacker } from "./unpack.ts";
import { type LegacyLayer, legacyImages } from "./v1-archive.ts";

export interface LoadDeps extends ReadDeps {
  readonly catalog: Catalog;
  readonly lease: WorkLease;
  readonly unpacker: Unpacker;
  readonly platform: Platform;
  /** If set, only images of this platform are loaded. */
  readonly wanted: Platform | undefined;
}

/** An image as an archive describes it. */
interface ArchivedImage {
  readonly manifest: Manifest;
  readonly manifestBytes: Uint8Array;
  readonly configBytes: Uint8Array;
  readonly names: readonly string[];
  /** The layers that are so small that they are not in the content store yet. */
  readonly bufferedLayers: readonly Uint8Array[];
}

interface LoadedImage extends StoredImage {
  readonly names: readonly string[];
}

/**
 * `docker load`: reads a docker-archive (`manifest.json`), an OCI layout (`index.json`) or the format before both. Images
 * appear only when all are stored and unpacked, so a bad archive changes nothing.
 *
 * @returns the ids and names.
 * @throws {EngineError} `invalid`.
 */
export async function loadImages(
  deps: LoadDeps,
  source: AsyncIterable<Uint8Array>,
  progress: (p: Progress) => void,
  signal: AbortSignal,
): Promise<readonly LoadedImage[]> {
  try {
    return await deps.lease.run(async (leased) => {
      const files = await readFiles(deps, leased, source, signal);
      const images = onlyFor(deps.wanted, await describe(files, leased, deps.wanted ?? deps.platform));
      const stored = [];
      for (const image of images) stored.push(await unpackImage(deps, leased, image, progress, signal));
      for (const image of stored) await publish(deps.catalog, image, progress);
      return stored;
    });
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof DocumentError) throw new EngineError("invalid", error.message, { cause: error });
    throw error;
  }
}

function onlyFor(wanted: Platform | undefined, images: readonly ArchivedImage[]): readonly ArchivedImage[] {
  if (wanted === undefined) return images;
  const fitting = images.filter(({ configBytes }) => isForPlatform(decodeConfig(configBytes), wanted));
  if (fitting.length > 0) return fitting;
  throw new EngineError("invalid", `the archive has no image for the platform ${platformString(wanted)}`);
}

async function describe(files: ArchivedFiles, leased: Leased, platform: Platform): Promise<readonly ArchivedImage[]> {
  const budget = new DocumentBudget();
  const read = async (path: string, maxBytes: number): Promise<Uint8Array> => {
    const file = files.get(path);
    budget.spend(file.sizeBytes);
    return file.bytes ?? (await readBlob(leased.containerd, file.digest, maxBytes));
  };
  if (files.find("manifest.json") !== undefined) return await describeDocker(files, read);
  if (files.find("index.json") !== undefined) return await describeOci(files, read, platform);
  const layerIds = files.paths().flatMap((path) => /^([^/]+)\/json$/.exec(path)?.[1] ?? []);
  if (layerIds.length > 0) return await describeLegacy(layerIds, files, read);
  throw new EngineError("invalid", "invalid archive: it has neither a manifest.json nor an index.json");
}

type ReadFile = (path: string, maxBytes: number) => Promise<Uint8Array>;

async function describeDocker(files: ArchivedFiles, read: ReadFile): Promise<readonly ArchivedImage[]> {
  const images: ArchivedImage[] = [];
  for (const item of decodeArchiveManifest(await read("manifest.json", maxManifestBytes))) {
    const configBytes = await read(item.Config, maxConfigBytes);
    const layerFiles = (item.Layers ?? []).map((path) => files.get(path));
    images.push(assembled(configBytes, layerFiles, item.RepoTags ?? []));
  }
  return images;
}

async function describeLegacy(
  layerIds: readonly string[],
  files: ArchivedFiles,
  read: ReadFile,
): Promise<readonly ArchivedImage[]> {
  if (layerIds.length > maxImages) throw new DocumentError("archive", `more than ${maxImages} layers`);
  const readJson = async (path: string) =>
    parseJson(path, await read(path, maxBufferedFileBytes), maxBufferedFileBytes);
  const layerOf = (id: string) => files.get(`${id}/layer.tar`);
  const layers = new Map<string, LegacyLayer>();
  for (const id of layerIds) {
    const { digest, layerType } = layerOf(id);
    if (layerType !== mediaTypes.ociLayer) throw new DocumentError("archive", `${id}/layer.tar is compressed`);
    layers.set(id, { json: await readJson(`${id}/json`), diffId: digest });
  }
  const repositories = files.find("repositories") === undefined ? {} : await readJson("repositories");
  return legacyImages(layers, repositories).map((image) =>
    assembled(image.configBytes, image.layerIds.map(layerOf), image.names),
  );
}

/** Describes an image that has no manifest of its own. */
function assembled(configBytes: Uint8Array, files: readonly ArchivedFile[], names: readonly string[]): ArchivedImage {
  const layers = files.map(({ layerType, digest, sizeBytes }) => ({
    mediaType: layerType,
    digest,
    sizeBytes,
    annotations: {},
  }));
  const config = configDescriptor(configBytes);
  return {
    manifest: { kind: "manifest", mediaType: mediaTypes.ociManifest, config, layers },
    manifestBytes: encodeManifest(config, layers),
    configBytes,
    names: names.map(canonicalName),
    bufferedLayers: buffered(files),
  };
}

async function describeOci(
  files: ArchivedFiles,
  read: ReadFile,
  platform: Platform,
): Promise<readonly ArchivedImage[]> {
  const index = decodeManifest(await read("index.json", maxManifestBytes), mediaTypes.ociIndex);
  if (index.kind !== "index") throw new DocumentError("index.json", "is not an image index");
  const images = new Map<string, ArchivedImage>();
  for (const entry of index.manifests.slice(0, maxImages)) {
    const image = await describeOciImage(entry, files, read, platform);
    if (image === undefined) continue;
    const key = digestOf(image.manifestBytes);
    const names = [...(images.get(key)?.names ?? []), ...ociNames(entry)];
    images.set(key, { ...image, names });
  }
  if (images.size === 0) throw new EngineError("invalid", "invalid archive: it has no image for this platform");
  return [...images.values()];
}

async function describeOciImage(
  entry: Descriptor,
  files: ArchivedFiles,
  read: ReadFile,
  platform: Platform,
): Promise<ArchivedImage | undefined> {
  const bytes = await readOciBlob(entry, read, maxManifestBytes);
  const document = decodeManifest(bytes, entry.mediaType);
  if (document.kind === "index") {
    // An archive that only contains one platform still lists the others.
    const present = document.manifests.filter(({ digest }) => files.find(blobPath(digest)) !== undefined);
    const chosen = selectPlatform(
      present.map((inner) => [inner, inner] as const),
      platform,
    );
    return chosen === undefined ? undefined : await describeOciImage(chosen, files, read, platform);
  }
  const isImage =
    document.config.mediaType === mediaTypes.ociConfig || document.config.mediaType === mediaTypes.dockerConfig;
  if (!isImage) return undefined;
  const layerFiles = document.layers.map((layer) => {
    const file = files.get(blobPath(layer.digest));
    if (file.digest !== layer.digest) throw mismatch(layer);
    return file;
  });
  const configBytes = await readOciBlob(document.config, read, maxConfigBytes);
  return { manifest: document, manifestBytes: bytes, configBytes, names: [], bufferedLayers: buffered(layerFiles) };
}

function buffered(files: readonly ArchivedFile[]): readonly Uint8Array[] {
  return files.flatMap(({ bytes }) => bytes ?? []);
}

async function readOciBlob(blob: Descriptor, read: ReadFile, maxBytes: number): Promise<Uint8Array> {
  const bytes = await read(blobPath(blob.digest), maxBytes);
  if (digestOf(bytes) !== blob.digest) throw mismatch(blob);
  return bytes;
}

function mismatch(blob: Descriptor): EngineError {
  return new EngineError(
    "invalid",
    `invalid archive: the content of ${blobPath(blob.digest)} does not match its digest`,
  );
}

/**
 * The names of an image in an OCI layout. containerd's annotation has the complete name. The OCI one often only has a
 * tag, which is not enough.
 */
function ociNames(entry: Descriptor): readonly string[] {
  const whole = entry.annotations["io.containerd.image.name"];
  if (whole !== undefined) return [canonicalName(whole)];
  const name = entry.annotations["org.opencontainers.image.ref.name"];
  return name !== undefined && /[/:]/.test(name) ? [canonicalName(name)] : [];
}

function canonicalName(name: string): string {
  const reference = withDefaultTag(parseReference(name));
  if (reference.tag === undefined) throw new EngineError("invalid", `invalid tag ${JSON.stringify(name)}`);
  return canonicalString({ ...reference, digest: undefined });
}

async function unpackImage(
  deps: LoadDeps,
  leased: Leased,
  image: ArchivedImage,
  progress: (p: Progress) => void,
  signal: AbortSignal,
): Promise<LoadedImage> {
  const { diffIds } = decodeConfig(image.configBytes);
  const { layers } = image.manifest;
  if (diffIds.length !== layers.length) {
    // compat: dockerd's words
    const lengths = `expected ${diffIds.length}, got ${layers.length}`;
    throw new EngineError("invalid", `invalid manifest, layers length mismatch: ${lengths}`);
  }
  const { unpacker, clock } = deps;
  for (const bytes of image.bufferedLayers) await ensureBlob(leased.containerd, { bytes, labels: {} }, clock, signal);
  const have = await unpacker.unpackedLayers(leased, diffIds, signal);
  for (const [i, layer] of layers.entries()) {
    if (i < have) continue;
    const id = shortDigest(diffIds[i] as string);
    const totalBytes = layer.sizeBytes;
    progress({ id, status: "Loading layer", currentBytes: 0, totalBytes });
    await unpacker.unpack(leased, layer, diffIds.slice(0, i + 1), signal);
    progress({ id, status: "Loading layer", currentBytes: totalBytes, totalBytes });
  }
  return { ...(await storeDocuments(leased, image, deps, signal)), names: image.names };
}

async function publish(catalog: Catalog, image: LoadedImage, progress: (p: Progress) => void): Promise<void> {
  await catalog.exclusively(async () => {
    for (const name of new Set(image.names)) {
      const { id = image.id } = (await catalog.named(name)) ?? {};
      if (id === image.id) continue;
      progress({
        stream: `The image ${familiarOf(name)} already exists, renaming the old one with ID ${id} to empty string\n`,
      });
    }
    await catalog.publish(image, image.names);
  });
  for (const name of image.names) {
    progress({ stream: `Loaded image: ${familiarString(parseReference(name))}\n` });
  }
  if (image.names.length === 0) progress({ stream: `Loaded image ID: ${image.id}\n` });
}
