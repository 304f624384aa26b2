import { existsSync } from "node:fs";
import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { Random } from "../../../lib/base/random.ts";
import { isNotFound, rawMessage } from "../containerd/mod.ts";
import { layersOf, type SnapshotMount } from "../runtime-spec/rootfs.ts";
import { storeImage } from "./assemble.ts";
import type { Catalog } from "./catalog.ts";
import { type ConfigDocument, chainIds, type Descriptor, mediaTypes } from "./codec.ts";
import { findBlob } from "./content.ts";
import type { Leased, WorkLease } from "./lease.ts";
import { type BlobTarget, openBlobFile } from "./new-blob.ts";
import { removeSnapshot, type Unpacker } from "./unpack.ts";

/** An image that a build has made. */
export interface BuiltImage {
  /** The id of the image whose layers are below; undefined: none. */
  readonly base: string | undefined;
  /** The id of the image that is noted as its parent. */
  readonly parent?: string | undefined;
  /** The new layers, lowest first. */
  readonly layers: readonly BuiltLayer[];
  /** Makes the configuration document. The image's id is its digest. */
  readonly configure: (diffIds: readonly string[]) => Uint8Array;
}

/** A new layer. Its files are on this host, in overlay's form. */
export interface BuiltLayer {
  /** Mounts whose difference is the layer. */
  readonly compared: () => Promise<{
    readonly left: readonly SnapshotMount[];
    readonly right: readonly SnapshotMount[];
  }>;
  /**
   * Writes the archive into an open file, and gives its digest. If it is undefined or gives undefined, containerd makes
   * the archive from `compared`, which takes longer.
   */
  readonly pack: ((fd: number) => Promise<string | undefined>) | undefined;
  /** The archive that an earlier image has of this layer, if there is one. */
  readonly archive: LayerArchive | undefined;
  /** Puts the layer's files into an empty directory. If it is undefined or gives false, the archive is unpacked. */
  readonly fill: ((directory: string) => Promise<boolean>) | undefined;
}

/** An uncompressed archive. Its digest is the layer's diff id. */
export interface LayerArchive {
  readonly digest: string;
  readonly sizeBytes: number;
}

export interface BuiltLayersDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly catalog: Catalog;
  readonly lease: WorkLease;
  readonly unpacker: Unpacker;
}

/**
 * Adds an image that a build has made, without a name. Nothing is visible
 * until everything is stored. Idempotent.
 * @returns the image's id, and the archives of the new layers.
 */
export async function addBuiltLayers(
  deps: BuiltLayersDeps,
  image: BuiltImage,
  signal: AbortSignal,
): Promise<{ readonly id: string; readonly archives: readonly LayerArchive[] }> {
  return await deps.lease.run(async (leased) => {
    const { known, rest, ...below } = await deps.catalog.exclusively(() => layersBelow(deps, leased, image));
    const layers = rest.map((layer) => ({ ...layer, made: archiveOf(deps, leased, layer, signal) }));
    const making = layers.map(({ made }) => made);
    const unpacked = unpackLayers(deps, leased, { below: below.diffIds, layers }, signal);
    // The disk writes the layers' files meanwhile, so that the last sync has little left to do.
    const synced = deps.unpacker.sync(leased, signal);
    // The lease must last until all that has begun has ended.
    const settled = Promise.allSettled([...making, unpacked, synced]);
    try {
      const made = await Promise.all(making);
      const configBytes = image.configure([...below.diffIds, ...made.map(({ digest }) => digest)]);
      const parts = { configBytes, layers: [...below.layers, ...made.map(describe)], unpacked };
      const stored = await storeImage(leased, parts, deps, signal);
      const parents = image.parent === undefined ? [] : [image.parent];
      await deps.catalog.exclusively(() => deps.catalog.publish(stored, [], parents));
      return { id: stored.id, archives: [...known, ...made] };
    } finally {
      await settled;
    }
  });
}

/** Makes the snapshots of new layers, one on top of the other, while their archives are still being made. */
async function unpackLayers(
  { unpacker }: BuiltLayersDeps,
  leased: Leased,
  image: {
    readonly below: readonly string[];
    readonly layers: readonly (BuiltLayer & { readonly made: Promise<LayerArchive> })[];
  },
  signal: AbortSignal,
): Promise<void> {
  const diffIds = [...image.below];
  for (const { fill, made } of image.layers) {
    const archive = async () => describe(await made);
    if (fill !== undefined) await unpacker.place(leased, { fill, archive }, diffIds, signal);
    diffIds.push((await made).digest);
    if (fill === undefined) await unpacker.unpack(leased, await archive(), diffIds, signal);
  }
}

function describe(archive: LayerArchive): Descriptor {
  return { ...archive, mediaType: mediaTypes.ociLayer, annotations: {} };
}

/**
 * Finds the image that has the most layers of the new one already: the base, or an earlier build. Its manifest keeps all
 * of them while the lease lasts, so they need not be kept one by one. No image must be removed meanwhile.
 */
async function layersBelow(
  { catalog }: BuiltLayersDeps,
  leased: Leased,
  { base, layers }: BuiltImage,
): Promise<{
  readonly diffIds: readonly string[];
  readonly layers: readonly Descriptor[];
  /** The archives of the new layers among them, and the other new layers. */
  readonly known: readonly LayerArchive[];
  readonly rest: readonly BuiltLayer[];
}> {
  let below = base === undefined ? undefined : await catalog.find(base);
  const start = below?.document.diffIds ?? [];
  const unknown = layers.findIndex(({ archive }) => archive === undefined);
  const archives = layers.slice(0, unknown < 0 ? layers.length : unknown).flatMap(({ archive }) => archive ?? []);
  const wanted = [...start, ...archives.map(({ digest }) => digest)];
  let count = start.length;
  for (const chainId of chainIds(wanted).slice(count)) {
    const earlier = await catalog.userOf(chainId);
    if (earlier === undefined) break;
    below = earlier;
    count += 1;
  }
  if (below !== undefined) await leased.keep({ id: below.target.digest, type: "content" });
  const isNew = count - start.length;
  return {
    diffIds: wanted.slice(0, count),
    layers: below?.layers.slice(0, count) ?? [],
    known: archives.slice(0, isNew),
    rest: layers.slice(isNew),
  };
}

/** Uses the archive that is there, or makes one. */
async function archiveOf(
  { random, clock }: BuiltLayersDeps,
  leased: Leased,
  { archive, compared, pack }: BuiltLayer,
  signal: AbortSignal,
): Promise<LayerArchive> {
  if (archive !== undefined) {
    await leased.keep({ id: archive.digest, type: "content" });
    if ((await findBlob(leased.containerd, archive.digest, signal)) !== undefined) return archive;
  }
  const target = { containerd: leased.containerd, ref: `weft-build-${newHexId(random).slice(0, 16)}`, clock };
  try {
    const made = (await storePacked(target, pack, signal)) ?? (await storeDifference(target, compared, signal));
    crashPoint("build.layer");
    return made;
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof EngineError) throw error;
    throw new EngineError("internal", `cannot store a layer of the image: ${rawMessage(error)}`, { cause: error });
  }
}

async function storePacked(
  target: BlobTarget,
  pack: BuiltLayer["pack"],
  signal: AbortSignal,
): Promise<LayerArchive | undefined> {
  if (pack === undefined) return undefined;
  await using file = await openBlobFile(target, signal);
  if (file === undefined) return undefined;
  const digest = await pack(file.handle.fd);
  if (digest === undefined) return undefined;
  const { size } = await file.handle.stat();
  return await file.commit({ digest, sizeBytes: size });
}

async function storeDifference(
  { containerd, ref }: BlobTarget,
  compared: BuiltLayer["compared"],
  signal: AbortSignal,
): Promise<LayerArchive> {
  const { left, right } = await compared();
  const requested = { left: left.map(wired), right: right.map(wired), mediaType: mediaTypes.ociLayer, ref };
  const { diff } = await containerd.diff.diff(requested, { signal });
  if (diff === undefined) throw new EngineError("internal", "containerd did not return the layer's archive");
  return { digest: diff.digest, sizeBytes: Number(diff.size) };
}

const wired = ({ type, source, options }: SnapshotMount) => ({ type, source, options: [...options] });

/** An image's files, as directories with its layers, top first. They stay on the disk until this is closed. */
export interface OpenLayers extends Disposable {
  readonly directories: readonly string[];
}

/** The directories of the images that were opened before. They are forgotten with the image. */
const directoriesOf = new WeakMap<ConfigDocument, readonly string[]>();

/**
 * Opens an image's layers for reading.
 * @param onLeased gets a promise that resolves when nothing holds them any more, which nobody should wait for.
 */
export async function openLayers(
  { catalog, lease, random, unpacker }: BuiltLayersDeps,
  { id, onLeased }: { readonly id: string; readonly onLeased: (leaseEnd: Promise<void>) => void },
  signal: AbortSignal,
): Promise<OpenLayers> {
  const { document } = await catalog.find(id);
  const parent = chainIds(document.diffIds).at(-1);
  if (parent === undefined) return { directories: [], [Symbol.dispose]() {} };
  const opened = Promise.withResolvers<readonly string[]>();
  const closed = Promise.withResolvers<void>();
  const { snapshotter } = unpacker;
  const leaseEnd = lease.run(async ({ containerd, keep }) => {
    await keep({ id: parent, type: `snapshots/${snapshotter}` });
    let directories = directoriesOf.get(document);
    // The image may have been removed before the lease kept its layers.
    if (directories === undefined || (await catalog.named(id)) === undefined || !existsSync(directories[0] ?? "")) {
      const key = `weft-build-${newHexId(random).slice(0, 16)}`;
      try {
        directories = layersOf((await containerd.snapshots.view({ snapshotter, key, parent }, { signal })).mounts);
      } finally {
        await removeSnapshot(containerd, snapshotter, key);
      }
      directoriesOf.set(document, directories);
    }
    opened.resolve(directories);
    await closed.promise;
  });
  leaseEnd.catch((error: unknown) => {
    opened.reject(isNotFound(error) ? new EngineError("not-found", `No such image: ${id}`, { cause: error }) : error);
  });
  onLeased(leaseEnd);
  return { directories: await opened.promise, [Symbol.dispose]: () => closed.resolve() };
}
