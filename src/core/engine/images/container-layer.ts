import { createHash } from "node:crypto";
import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { Random } from "../../../lib/base/random.ts";
import { overlayOptions } from "../../kernel/files/mod.ts";
import { isNotFound, rawMessage } from "../containerd/mod.ts";
import { layersOf } from "../runtime-spec/rootfs.ts";
import { type Descriptor, mediaTypes } from "./codec.ts";
import { streamBlob } from "./content.ts";
import { gzip } from "./gzip.ts";
import type { Leased } from "./lease.ts";
import { openNewBlob } from "./new-blob.ts";
import { type FilteredEntry, TarFilter } from "./tar-filter.ts";
import { removeSnapshot } from "./unpack.ts";

export interface LayerDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly snapshotter: string;
}

/** A stored layer, and the digest of its uncompressed content. */
export interface ContainerLayer {
  readonly layer: Descriptor;
  readonly diffId: string;
}

/**
 * Stores a container's changes as a tar from containerd's diff service. Only the lease keeps it. The container's
 * directories are mounted read-only beside its own mount.
 *
 * @throws {EngineError} `not-found` if the container is gone.
 */
export async function diffContainer(
  leased: Leased,
  deps: LayerDeps,
  container: { readonly id: string; readonly parent: string },
  signal: AbortSignal,
): Promise<string> {
  const { containerd } = leased;
  const { snapshotter } = deps;
  const key = `weft-commit-${newHexId(deps.random).slice(0, 16)}`;
  const { parent } = container;
  try {
    const { mounts: right } = await containerd.snapshots.mounts({ snapshotter, key: container.id }, { signal });
    const { mounts: left } = await containerd.snapshots.view({ snapshotter, key, parent }, { signal });
    crashPoint("commit.view");
    leased.leavesGarbage();
    const { diff } = await containerd.diff.diff(
      { left, right: readOnlyMounts(layersOf(right)), mediaType: mediaTypes.ociLayer, ref: key },
      { signal },
    );
    crashPoint("commit.diff");
    if (diff === undefined) throw new EngineError("internal", "containerd did not return the container's changes");
    return diff.digest;
  } catch (error) {
    signal.throwIfAborted();
    if (isNotFound(error)) throw new EngineError("not-found", `No such container: ${container.id}`, { cause: error });
    if (error instanceof EngineError) throw error;
    throw new EngineError("internal", `cannot read the container's changes: ${rawMessage(error)}`, { cause: error });
  } finally {
    await removeSnapshot(containerd, snapshotter, key);
  }
}

/** Stores the changes as a layer; undefined if there are only files that weftd added. */
export async function storeContainerLayer(
  leased: Leased,
  deps: LayerDeps,
  diffDigest: string,
  signal: AbortSignal,
): Promise<ContainerLayer | undefined> {
  const filter = new TarFilter(isEnginesOwn);
  const hash = createHash("sha256");
  async function* plain(): AsyncGenerator<Uint8Array> {
    for await (const chunk of filter.filter(streamBlob(leased.containerd, diffDigest, signal))) {
      hash.update(chunk);
      yield chunk;
    }
  }
  const ref = `weft-commit-${newHexId(deps.random).slice(0, 16)}`;
  await using writer = await openNewBlob({ containerd: leased.containerd, ref, clock: deps.clock }, signal);
  for await (const chunk of gzip(plain(), signal)) await writer.write(chunk);
  if (filter.kept === 0) return undefined;
  const stored = await writer.commit();
  crashPoint("commit.layer");
  return {
    layer: { mediaType: mediaTypes.ociLayerGzip, ...stored, annotations: {} },
    diffId: `sha256:${hash.digest("hex")}`,
  };
}

/** Mounts that show these directories for reading only, the first one on top. */
export function readOnlyMounts(layers: readonly string[]): { type: string; source: string; options: string[] }[] {
  if (layers.length > 1) {
    return [
      {
        type: "overlay",
        source: "overlay",
        options: ["ro", "index=off", ...overlayOptions, `lowerdir=${layers.join(":")}`],
      },
    ];
  }
  return layers.map((source) => ({ type: "bind", source, options: ["ro", "rbind"] }));
}

const ownFiles = new Set([".dockerenv", "etc/hosts", "etc/hostname", "etc/resolv.conf", "dev/console"]);
const ownDirectories = new Set(["dev", "dev/pts", "dev/shm", "dev/mqueue", "proc", "sys"]);

/** Whether an entry is a mount point that the runtime created, or the file that marks a container. */
function isEnginesOwn(entry: FilteredEntry): boolean {
  if (entry.kind === "directory") return ownDirectories.has(entry.path);
  return entry.kind === "file" && entry.sizeBytes === 0 && ownFiles.has(entry.path);
}
