import { createReadStream } from "node:fs";
import { copyFile, link, mkdir, open, readdir, realpath, rename, rm, symlink } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { writeFileAtomic } from "../../../lib/base/atomic-file.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import type { Log } from "../../../lib/base/log.ts";
import { pathExists } from "../../../lib/base/missing.ts";
import type { Random } from "../../../lib/base/random.ts";
import { type Containerd, ifAbsent } from "../containerd/mod.ts";
import { storeDocuments, storeImage } from "./assemble.ts";
import { Catalog } from "./catalog.ts";
import { chainIds, type Descriptor, decodeConfig, type Manifest, mediaTypes } from "./codec.ts";
import { blobFileIn, findBlob, openBlob, recordBlobFile } from "./content.ts";
import { type Leased, WorkLease } from "./lease.ts";
import { linkedPath, linkLabels, snapshotterRoot } from "./links.ts";
import { hostPlatform } from "./platform.ts";
import type { StoredImage } from "./record-index.ts";
import { canonicalString, parseReference } from "./reference.ts";
import { joinArchive, splitArchiveBytes } from "./split-archive.ts";
import { Unpacker } from "./unpack.ts";

/** An image that another engine has on this host. */
export interface LinkedImage {
  readonly configBytes: Uint8Array;
  /** Its unpacked layers, base first. If it has `content`, layers at the top may be missing. */
  readonly layers: readonly LinkedLayer[];
  /** Undefined if the other engine keeps only the unpacked layers. */
  readonly content?: LinkedContent | undefined;
  /** The names as `docker image ls` shows them, also those with digests. */
  readonly names: readonly string[];
  /** The ids of the images that it was made from. */
  readonly ancestors: readonly string[];
  /** Its ids in the other engine, where they differ from ours. */
  readonly formerIds: readonly string[];
}

/** An image's manifest and the archives of its layers, in the content store of another containerd. */
export interface LinkedContent {
  readonly manifest: Manifest;
  readonly manifestBytes: Uint8Array;
  /** The root directory of that containerd. */
  readonly containerdRoot: string;
}

export interface LinkedLayer {
  /** The digest that names the layer together with those below it. */
  readonly chainId: string;
  /** The directory with the layer's files, in overlay's form. */
  readonly directory: string;
  /** The size of the files. */
  readonly sizeBytes: number;
  /** The record that gives the layer's archive, see split-archive.ts. Undefined if the archive itself is kept. */
  readonly record: string | undefined;
}

export interface LinkedImagesDeps {
  readonly engineId: string;
  readonly containerd: Containerd;
  /** The root directory of `containerd`. */
  readonly containerdRoot: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** The file of a blob in a containerd's content store. */
export function blobFile(containerdRoot: string, digest: string): string {
  return blobFileIn(join(containerdRoot, "io.containerd.content.v1.content"), digest);
}

/**
 * Replaces the symbolic links in a content store by hard links, so that the other engine's files can be deleted. A link
 * to another disk stays, or is replaced by a copy. Idempotent.
 */
export async function detachBlobs(containerdRoot: string, otherDisk: "keep" | "copy"): Promise<void> {
  const directory = blobFile(containerdRoot, "sha256:");
  const fresh = join(containerdRoot, "weft-blob");
  for (const entry of pathExists(directory) ? await readdir(directory, { withFileTypes: true }) : []) {
    const path = join(directory, entry.name);
    if (!entry.isSymbolicLink() || !pathExists(path)) continue;
    await rm(fresh, { force: true });
    try {
      await link(await realpath(path), fresh);
      await rename(fresh, path);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
      if (otherDisk === "keep") continue;
      await writeFileAtomic(path, (await open(path)).createReadStream(), { mode: 0o444, temporary: fresh });
    }
  }
}

/** Adds images whose layers are links to the files of another engine. No file is copied or changed. */
export class LinkedImages {
  readonly #deps: LinkedImagesDeps;
  readonly #lease: WorkLease;
  readonly #unpacker: Unpacker;
  readonly #catalog: Catalog;
  /** The archives' sizes by record, because images share layers. */
  readonly #archiveBytes = new Map<string, Promise<number>>();

  constructor(deps: LinkedImagesDeps) {
    const snapshotter = "overlayfs";
    this.#deps = deps;
    this.#lease = new WorkLease(deps);
    this.#unpacker = new Unpacker({ random: deps.random, snapshotter });
    this.#catalog = new Catalog({ ...deps, snapshotter, platform: hostPlatform(process.arch) });
  }

  /** Adds an image. Idempotent. */
  async add(image: LinkedImage, signal: AbortSignal): Promise<void> {
    const addRecords = async (leased: Leased) => {
      const stored = await (image.content === undefined
        ? this.#storeWithoutArchives(leased, image, signal)
        : this.#storeWithArchives(leased, { configBytes: image.configBytes, ...image.content }, signal));
      const canonical = image.names.map((name) => canonicalString(parseReference(name)));
      await this.#catalog.publish(stored, canonical, image.ancestors);
      await this.#catalog.addFormerIds(stored, image.formerIds);
    };
    await this.withLayers(image.layers, addRecords, signal);
  }

  /** Links layers, base first. They are deleted as garbage unless `use` makes an image or a container of them. */
  async withLayers(
    layers: readonly LinkedLayer[],
    use: (leased: Leased) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#lease.run(async (leased) => {
      for (const [at, layer] of layers.entries()) {
        const parent = layers[at - 1]?.chainId ?? "";
        await this.#unpacker.link(leased, { ...layer, parent, labels: labelsFor(layer) }, signal);
      }
      await use(leased);
    });
  }

  /** Makes a manifest that names uncompressed archives. `ensureArchives` makes them when they are needed. */
  async #storeWithoutArchives(leased: Leased, image: LinkedImage, signal: AbortSignal): Promise<StoredImage> {
    const { configBytes } = image;
    const layers: Descriptor[] = [];
    for (const [at, digest] of decodeConfig(configBytes).diffIds.entries()) {
      const record = image.layers[at]?.record;
      if (record === undefined) throw new Error(`its layer ${digest} is missing`);
      layers.push({ mediaType: mediaTypes.ociLayer, digest, sizeBytes: await this.#sizeOf(record), annotations: {} });
    }
    const deps = { unpacker: this.#unpacker, clock: this.#deps.clock };
    return await storeImage(leased, { configBytes, layers }, deps, signal);
  }

  async #storeWithArchives(
    leased: Leased,
    image: LinkedContent & Pick<LinkedImage, "configBytes">,
    signal: AbortSignal,
  ): Promise<StoredImage> {
    const { diffIds } = decodeConfig(image.configBytes);
    for (const [at, layer] of image.manifest.layers.entries()) {
      const file = blobFile(image.containerdRoot, layer.digest);
      // containerd does not download the archive of a layer that is unpacked already.
      if (pathExists(file)) await this.#linkBlob(leased, { ...layer, file }, signal);
      // This does nothing for a layer that was linked.
      await this.#unpacker.unpack(leased, layer, diffIds.slice(0, at + 1), signal);
    }
    return await storeDocuments(leased, image, { unpacker: this.#unpacker, clock: this.#deps.clock }, signal);
  }

  /** Links a file into the content store. */
  async #linkBlob(leased: Leased, blob: Descriptor & { readonly file: string }, signal: AbortSignal): Promise<void> {
    const { digest, sizeBytes, file } = blob;
    const target = blobFile(this.#deps.containerdRoot, digest);
    await mkdir(dirname(target), { recursive: true, mode: 0o755 });
    await link(file, target).catch(async (error: NodeJS.ErrnoException) => {
      if (error.code === "EXDEV") await symlink(file, target);
      else if (error.code !== "EEXIST") throw error;
    });
    const read = (start: number) => createReadStream(file, { start });
    const spec = { ref: `weft-${digest}`, digest, sizeBytes, read };
    await recordBlobFile(leased.containerd, spec, this.#deps.clock, signal);
  }

  #sizeOf(record: string): Promise<number> {
    return this.#archiveBytes.getOrInsertComputed(record, () => splitArchiveBytes(record));
  }
}

function labelsFor({ directory, record, sizeBytes }: LinkedLayer): Readonly<Record<string, string>> {
  const labels = { [linkLabels.directory]: directory, [linkLabels.bytes]: String(sizeBytes) };
  return record === undefined ? labels : { ...labels, [linkLabels.record]: record };
}

/**
 * Notes new places of the files that linked snapshots led to. `placeOf` gives the new place of a directory, or undefined
 * for one that has stayed. Idempotent.
 */
export async function recordMovedLinks(
  containerd: Containerd,
  placeOf: (directory: string) => string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const snapshotter = "overlayfs";
  const root = await snapshotterRoot(containerd);
  for await (const { info: infos } of containerd.snapshots.list({ snapshotter }, { signal })) {
    for (const info of infos) {
      const to = placeOf((await linkedPath(containerd, info.labels[linkLabels.directory])) ?? "");
      if (to === undefined) continue;
      const labels: Record<string, string> = { [linkLabels.directory]: relative(root, to) };
      const record = await linkedPath(containerd, info.labels[linkLabels.record]);
      // Containers have no record.
      if (record !== undefined) labels[linkLabels.record] = relative(root, await keepRecord(record, to));
      const updateMask = { paths: Object.keys(labels).map((key) => `labels.${key}`) };
      await containerd.snapshots.update({ snapshotter, info: { ...info, labels }, updateMask }, { signal });
    }
  }
}

/** Puts a layer's record beside its files, where containerd removes both together. Returns its path. */
async function keepRecord(record: string, directory: string): Promise<string> {
  const kept = join(dirname(directory), "tar-split.json.gz");
  if (record !== kept) await copyFile(record, kept);
  return kept;
}

export interface ArchiveDeps {
  readonly snapshotter: string;
  readonly clock: Clock;
}

/** Makes the missing archives of an image's linked layers, because push and save need them. */
export async function ensureArchives(
  leased: Leased,
  image: { readonly diffIds: readonly string[]; readonly layers: readonly Descriptor[] },
  options: ArchiveDeps,
  signal: AbortSignal,
): Promise<void> {
  const { containerd } = leased;
  for (const [at, key] of chainIds(image.diffIds).entries()) {
    const layer = image.layers[at];
    // Only archives that are not compressed have the diff id as their digest.
    if (layer === undefined || layer.digest !== image.diffIds[at]) continue;
    await leased.keep({ id: layer.digest, type: "content" });
    if ((await findBlob(containerd, layer.digest, signal)) !== undefined) continue;
    const found = await labelsOf(containerd, options.snapshotter, key);
    const directory = await linkedPath(containerd, found[linkLabels.directory]);
    const record = await linkedPath(containerd, found[linkLabels.record]);
    if (directory === undefined || record === undefined) continue;
    const { digest, sizeBytes } = layer;
    await using writer = await openBlob(
      containerd,
      { ref: `weft-${digest}`, digest, sizeBytes },
      options.clock,
      signal,
    );
    if (writer === undefined) continue;
    writer.restart();
    for await (const chunk of joinArchive(record, directory)) await writer.write(chunk);
    await writer.commit();
  }
}

async function labelsOf(
  containerd: Containerd,
  snapshotter: string,
  key: string,
): Promise<Readonly<Record<string, string>>> {
  const snapshot = await containerd.snapshots.stat({ snapshotter, key }).catch(ifAbsent(undefined));
  return snapshot?.info?.labels ?? {};
}
