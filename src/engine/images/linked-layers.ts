import { copyFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../base/log.ts";
import type { Random } from "../../base/random.ts";
import { type Containerd, isNotFound } from "../containerd/mod.ts";
import { storeImage } from "./assemble.ts";
import { Catalog } from "./catalog.ts";
import { chainIds, type Descriptor, decodeConfig, mediaTypes } from "./codec.ts";
import { coalesce, findBlob, openBlob } from "./content.ts";
import { type Leased, WorkLease } from "./lease.ts";
import { linkLabels, linkTo } from "./links.ts";
import { hostPlatform } from "./platform.ts";
import { canonicalString, parseReference } from "./reference.ts";
import { joinArchive, splitArchiveBytes } from "./split-archive.ts";
import { Unpacker } from "./unpack.ts";

/** An image that another engine has unpacked on this host. */
export interface LinkedImage {
  readonly configBytes: Uint8Array;
  /** Finds a layer by the digest that names it together with those below it. */
  readonly layerOf: (chainId: string) => LinkedLayer;
  /** The names as `docker image ls` shows them, also those with digests. */
  readonly names: readonly string[];
  /** The ids of the images that it was made from. */
  readonly ancestors?: readonly string[];
}

export interface LinkedLayer {
  /** The directory with the layer's files, in overlay's form. */
  readonly directory: string;
  /** The size of the files. */
  readonly sizeBytes: number;
  /** The record that gives the layer's archive, see split-archive.ts. */
  readonly record: string;
}

export interface LinkedImagesDeps {
  readonly engineId: string;
  readonly containerd: Containerd;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** Adds images whose layers are links to directories of another engine. No file is copied or changed. */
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

  /** Adds an image. Idempotent. @returns its id. */
  async add({ configBytes, layerOf, names, ancestors = [] }: LinkedImage, signal: AbortSignal): Promise<string> {
    const { diffIds } = decodeConfig(configBytes);
    return await this.#lease.run(async (leased) => {
      const described: Descriptor[] = [];
      for (const [at, chainId] of chainIds(diffIds).entries()) {
        const layer = layerOf(chainId);
        const diffId = Promise.resolve(diffIds[at] ?? "");
        const fill = (directory: string) => linkTo(layer.directory, directory);
        await this.#unpacker.place(leased, { fill, diffId, labels: labelsFor(layer) }, diffIds.slice(0, at), signal);
        const sizeBytes = await this.#sizeOf(layer.record);
        described.push({ mediaType: mediaTypes.ociLayer, digest: diffIds[at] ?? "", sizeBytes, annotations: {} });
      }
      const deps = { unpacker: this.#unpacker, clock: this.#deps.clock };
      const stored = await storeImage(leased, { configBytes, layers: described }, deps, signal);
      const canonical = names.map((name) => canonicalString(parseReference(name)));
      await this.#catalog.publish(stored, canonical, ancestors);
      return stored.id;
    });
  }

  #sizeOf(record: string): Promise<number> {
    const size = this.#archiveBytes.get(record) ?? splitArchiveBytes(record);
    this.#archiveBytes.set(record, size);
    return size;
  }
}

function labelsFor({ directory, record, sizeBytes }: LinkedLayer): Readonly<Record<string, string>> {
  return { [linkLabels.directory]: directory, [linkLabels.record]: record, [linkLabels.bytes]: String(sizeBytes) };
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
  for await (const { info: infos } of containerd.snapshots.list({ snapshotter }, { signal })) {
    for (const info of infos) {
      const to = placeOf(info.labels[linkLabels.directory] ?? "");
      if (to === undefined) continue;
      const labels = { [linkLabels.directory]: to, ...(await keepRecord(info.labels[linkLabels.record], to)) };
      const updateMask = { paths: Object.keys(labels).map((key) => `labels.${key}`) };
      await containerd.snapshots.update({ snapshotter, info: { ...info, labels }, updateMask }, { signal });
    }
  }
}

/** Puts a layer's record beside its files, where containerd removes both together. Containers have none. */
async function keepRecord(record: string | undefined, directory: string): Promise<Readonly<Record<string, string>>> {
  if (record === undefined) return {};
  const kept = join(dirname(directory), "tar-split.json.gz");
  if (record !== kept) await copyFile(record, kept);
  return { [linkLabels.record]: kept };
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
    const [directory, record] = [found[linkLabels.directory], found[linkLabels.record]];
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
    for await (const chunk of coalesce(joinArchive(record, directory), 1 << 20)) await writer.write(chunk);
    await writer.commit();
  }
}

async function labelsOf(
  containerd: Containerd,
  snapshotter: string,
  key: string,
): Promise<Readonly<Record<string, string>>> {
  try {
    return (await containerd.snapshots.stat({ snapshotter, key })).info?.labels ?? {};
  } catch (error) {
    if (isNotFound(error)) return {};
    throw error;
  }
}
