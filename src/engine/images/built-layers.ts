import type { Clock } from "../../base/clock.ts";
import { crashPoint } from "../../base/crash-point.ts";
import { EngineError } from "../../base/errors.ts";
import { newHexId } from "../../base/ids.ts";
import type { Random } from "../../base/random.ts";
import { isNotFound, rawMessage } from "../containerd/mod.ts";
import { layersOf, type SnapshotMount } from "../runtime-spec/rootfs.ts";
import { configDescriptor, storeDocuments } from "./assemble.ts";
import { type Catalog, findEntry } from "./catalog.ts";
import { type Descriptor, decodeManifest, encodeManifest, maxManifestBytes, mediaTypes } from "./codec.ts";
import { findBlob, readBlob } from "./content.ts";
import type { Leased, WorkLease } from "./lease.ts";
import { removeSnapshot, type Unpacker } from "./unpack.ts";

/** An image that a build has made. */
export interface BuiltImage {
  /** The id of the image whose layers are below; undefined: none. */
  readonly base: string | undefined;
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
  /** The archive that an earlier image has of this layer, if there is one. */
  readonly archive: LayerArchive | undefined;
  /** Puts the layer's files into an empty directory. Undefined: the archive is unpacked. */
  readonly fill: ((directory: string) => Promise<void>) | undefined;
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
 * Adds an image that a build has made, without a name. The layers' archives are made side by side. Nothing is visible
 * until everything is stored. Idempotent.
 * @returns the image's id, and the archives of the new layers.
 */
export async function addBuiltLayers(
  deps: BuiltLayersDeps,
  image: BuiltImage,
  signal: AbortSignal,
): Promise<{ readonly id: string; readonly archives: readonly LayerArchive[] }> {
  return await deps.lease.run(async (leased) => {
    const { known, rest, ...below } = await layersBelow(deps, leased, image);
    const making = rest.map((layer) => archiveOf(deps, leased, layer, signal));
    // An archive that cannot be made is reported by the loop, which may be busy with another layer.
    const settled = Promise.allSettled(making);
    const diffIds = [...below.diffIds];
    const made: LayerArchive[] = [];
    try {
      for (const [at, archive] of making.entries()) {
        const fill = rest[at]?.fill;
        const diffId = archive.then(({ digest }) => digest);
        if (fill !== undefined) await deps.unpacker.place(leased, { fill, diffId }, diffIds, signal);
        diffIds.push(await diffId);
        made.push(await archive);
        if (fill === undefined) await deps.unpacker.unpack(leased, describe(await archive), diffIds, signal);
      }
    } finally {
      await settled;
    }
    const configBytes = image.configure(diffIds);
    const config = configDescriptor(configBytes);
    const all = [...below.layers, ...made.map(describe)];
    const documents = {
      manifest: { kind: "manifest", mediaType: mediaTypes.ociManifest, config, layers: all } as const,
      manifestBytes: encodeManifest(config, all),
      configBytes,
    };
    const options = { snapshotter: deps.unpacker.snapshotter, clock: deps.clock };
    const { id, target, document } = await storeDocuments(leased, documents, options, signal);
    deps.catalog.remember(target, documents.manifest, document);
    await deps.catalog.exclusively(() => deps.catalog.publish({ id, target, names: [] }));
    return { id, archives: [...known, ...made] };
  });
}

function describe(archive: LayerArchive): Descriptor {
  return { ...archive, mediaType: mediaTypes.ociLayer, annotations: {} };
}

/**
 * Finds the image that has the most layers of the new one already: the base, or an earlier build. Its manifest keeps all
 * of them while the lease lasts, so they need not be kept one by one.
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
  const entries = await catalog.entries();
  const start = base === undefined ? [] : findEntry(entries, base).document.diffIds;
  const unknown = layers.findIndex(({ archive }) => archive === undefined);
  const archives = layers.slice(0, unknown < 0 ? layers.length : unknown).flatMap(({ archive }) => archive ?? []);
  const wanted = [...start, ...archives.map(({ digest }) => digest)];
  const found = entries
    .map(({ id, target, document }) => ({ id, target, count: countShared(wanted, document.diffIds) }))
    .filter(({ id, count }) => id === base || count > start.length)
    .sort((a, b) => b.count - a.count);
  for (const { id, target, count } of found) {
    await leased.keep({ id: target.digest, type: "content" });
    try {
      const manifest = decodeManifest(
        await readBlob(leased.containerd, target.digest, maxManifestBytes),
        target.mediaType,
      );
      if (manifest.kind !== "manifest") throw new EngineError("internal", "an image's record points at an index");
      const isNew = count - start.length;
      return {
        diffIds: wanted.slice(0, count),
        layers: manifest.layers.slice(0, count),
        known: archives.slice(0, isNew),
        rest: layers.slice(isNew),
      };
    } catch (error) {
      // An earlier build may have been removed just now.
      if (id === base || !isNotFound(error)) throw error;
    }
  }
  return { diffIds: [], layers: [], known: [], rest: layers };
}

/** How many layers two images have in common, counted from the lowest. */
function countShared(one: readonly string[], other: readonly string[]): number {
  const end = one.findIndex((diffId, at) => diffId !== other[at]);
  return end < 0 ? one.length : end;
}

/** Uses the archive that is there, or has containerd make one. */
async function archiveOf(
  { random }: BuiltLayersDeps,
  leased: Leased,
  { archive, compared }: BuiltLayer,
  signal: AbortSignal,
): Promise<LayerArchive> {
  if (archive !== undefined) {
    await leased.keep({ id: archive.digest, type: "content" });
    if ((await findBlob(leased.containerd, archive.digest, signal)) !== undefined) return archive;
  }
  const { left, right } = await compared();
  const ref = `weft-build-${newHexId(random).slice(0, 16)}`;
  try {
    const asked = { left: left.map(wired), right: right.map(wired), mediaType: mediaTypes.ociLayer, ref };
    const { diff } = await leased.containerd.diff.diff(asked, { signal });
    crashPoint("build.layer");
    if (diff === undefined) throw new EngineError("internal", "containerd answered without the layer's archive");
    return { digest: diff.digest, sizeBytes: Number(diff.size) };
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof EngineError) throw error;
    throw new EngineError("internal", `cannot store a layer of the image: ${rawMessage(error)}`, { cause: error });
  }
}

const wired = ({ type, source, options }: SnapshotMount) => ({ type, source, options: [...options] });

/** An image's files, as directories with its layers, top first. They stay on the disk until this is closed. */
export interface OpenLayers extends Disposable {
  readonly directories: readonly string[];
}

/**
 * Opens an image's layers for reading.
 * @param onHeld gets a promise that resolves when nothing holds them any more, which nobody should wait for.
 */
export async function openLayers(
  { catalog, lease, random, unpacker }: BuiltLayersDeps,
  { id, onHeld }: { readonly id: string; readonly onHeld: (held: Promise<void>) => void },
  signal: AbortSignal,
): Promise<OpenLayers> {
  const { chainId: parent } = await catalog.toRun(id);
  if (parent === "") return { directories: [], [Symbol.dispose]() {} };
  const opened = Promise.withResolvers<readonly string[]>();
  const closed = Promise.withResolvers<void>();
  const key = `weft-build-${newHexId(random).slice(0, 16)}`;
  const { snapshotter } = unpacker;
  const held = lease.run(async ({ containerd }) => {
    try {
      const { mounts } = await containerd.snapshots.view({ snapshotter, key, parent }, { signal });
      opened.resolve(layersOf(mounts));
      await closed.promise;
    } finally {
      await removeSnapshot(containerd, snapshotter, key);
    }
  });
  held.catch((error: unknown) => {
    opened.reject(isNotFound(error) ? new EngineError("not-found", `No such image: ${id}`, { cause: error }) : error);
  });
  onHeld(held);
  return { directories: await opened.promise, [Symbol.dispose]: () => closed.resolve() };
}
