import { KeyedMutex, withSignal } from "../../../lib/base/async.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { Random } from "../../../lib/base/random.ts";
import { syncFileSystem } from "../../kernel/files/mod.ts";
import { type Containerd, ifAbsent, isAlreadyExists, isNotFound, rawMessage } from "../containerd/mod.ts";
import { layersOf, type SnapshotMount } from "../runtime-spec/rootfs.ts";
import { chainIds, type Descriptor, unpackableType } from "./codec.ts";
import type { Leased } from "./lease.ts";
import { linkBlockBytes, linkedBytes, linkTo } from "./links.ts";

/** How to make a snapshot. Its name may be known only after its files are written. */
interface SnapshotStep {
  readonly name: () => Promise<string>;
  readonly parent: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly write: (mounts: readonly SnapshotMount[]) => Promise<void>;
}

/** Unpacks layers into snapshots named by chain id. Concurrent requests for one snapshot share the work. */
export class Unpacker {
  readonly snapshotter: string;
  readonly #random: Random;
  readonly #mutex = new KeyedMutex();

  constructor(deps: { random: Random; snapshotter: string }) {
    this.#random = deps.random;
    this.snapshotter = deps.snapshotter;
  }

  /** The number of layers, counted from the base, that already have a snapshot. The lease keeps these. */
  async unpackedLayers(leased: Leased, diffIds: readonly string[], signal: AbortSignal): Promise<number> {
    const chain = chainIds(diffIds);
    // The top snapshot keeps its parents, so starting at the top usually needs one request.
    for (let count = chain.length; count > 0; count--) {
      if (await this.#exists(leased, chain[count - 1] as string, signal)) return count;
    }
    return 0;
  }

  /**
   * Makes sure that the snapshot of `diffIds.at(-1)` exists on top of the others, which must exist.
   *
   * @throws {EngineError} `invalid` if the layer cannot be unpacked or has another diff id.
   */
  async unpack(leased: Leased, layer: Descriptor, diffIds: readonly string[], signal: AbortSignal): Promise<void> {
    const [chainId = "", parent = ""] = chainIds(diffIds).toReversed();
    const write = (mounts: readonly SnapshotMount[]) =>
      apply(leased, { layer, diffId: diffIds.at(-1), mounts }, signal);
    await this.#ensure(leased, { chainId, parent, labels: {}, write }, signal);
  }

  /** The same for a layer whose files are on this host already. */
  async place(
    leased: Leased,
    layer: {
      /** Puts the files into the new layer's directory. If it gives false, the archive is unpacked there. */
      readonly fill: (directory: string) => Promise<boolean>;
      /** It is not compressed, and may still be made meanwhile. */
      readonly archive: () => Promise<Descriptor>;
    },
    below: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const name = async () => chainIds([...below, (await layer.archive()).digest]).at(-1) as string;
    const write = async (mounts: readonly SnapshotMount[]) => {
      if (await layer.fill(layersOf(mounts)[0] ?? "")) return;
      const archive = await layer.archive();
      await apply(leased, { layer: archive, diffId: archive.digest, mounts }, signal);
    };
    const step = { name, parent: chainIds(below).at(-1) ?? "", labels: {}, write };
    // Another image may have the same layer, and may be removed before the lease keeps it.
    while (!(await this.#make(leased.containerd, step, signal)) && !(await this.#exists(leased, await name(), signal)));
  }

  /** Makes sure that a snapshot exists whose directory is a link. Its parent must exist. */
  async link(
    leased: Leased,
    layer: {
      readonly chainId: string;
      readonly parent: string;
      readonly directory: string;
      readonly labels: Readonly<Record<string, string>>;
    },
    signal: AbortSignal,
  ): Promise<void> {
    const { chainId, parent, directory, labels } = layer;
    const write = (mounts: readonly SnapshotMount[]) => linkTo(directory, layersOf(mounts)[0] ?? "");
    await this.#ensure(leased, { chainId, parent, labels, write }, signal);
  }

  /**
   * Writes the layers' files to disk. containerd's own records survive a power cut, but it leaves layers' files to the
   * kernel, which writes them half a minute later. After a power cut they would be empty for good, because a layer that
   * has its record is not unpacked again. The layers of an unpublished image need no such care: the next start deletes
   * them.
   */
  async sync({ containerd }: Leased, signal: AbortSignal): Promise<void> {
    const root = await withSignal(containerd.rootOf("io.containerd.snapshotter.v1", this.snapshotter), signal);
    // A snapshotter behind a socket looks after its files itself.
    if (root !== undefined) await syncFileSystem(root);
  }

  async #ensure(
    leased: Leased,
    { chainId, ...step }: Omit<SnapshotStep, "name"> & { readonly chainId: string },
    signal: AbortSignal,
  ): Promise<void> {
    await this.#mutex.run(chainId, async () => {
      signal.throwIfAborted();
      if (await this.#exists(leased, chainId, signal)) return;
      await this.#make(leased.containerd, { ...step, name: async () => chainId }, signal);
    });
  }

  /** @returns false if there is such a snapshot already. */
  async #make(containerd: Containerd, step: SnapshotStep, signal: AbortSignal): Promise<boolean> {
    const { snapshotter } = this;
    const key = `extract-${newHexId(this.#random).slice(0, 12)}`;
    const { mounts } = await containerd.snapshots.prepare({ snapshotter, key, parent: step.parent }, { signal });
    crashPoint("snapshot.prepare");
    try {
      await step.write(mounts);
      const labels = { ...step.labels };
      await containerd.snapshots.commit({ snapshotter, key, name: await step.name(), labels }, { signal });
      crashPoint("snapshot.commit");
      return true;
    } catch (error) {
      await removeSnapshot(containerd, snapshotter, key);
      if (isAlreadyExists(error)) return false;
      if (signal.aborted) throw signal.reason;
      if (error instanceof EngineError) throw error;
      throw new EngineError("invalid", `failed to register layer: ${rawMessage(error)}`, { cause: error });
    }
  }

  async #exists(leased: Leased, name: string, signal: AbortSignal): Promise<boolean> {
    const isThere = async () => {
      try {
        await leased.containerd.snapshots.stat({ snapshotter: this.snapshotter, key: name }, { signal });
        return true;
      } catch (error) {
        if (isNotFound(error)) return false;
        throw error;
      }
    };
    if (!(await isThere())) return false;
    await leased.keep({ id: name, type: `snapshots/${this.snapshotter}` });
    // It may have been deleted until it was kept.
    return await isThere();
  }
}

async function apply(
  { containerd }: Leased,
  step: {
    readonly layer: Descriptor;
    readonly diffId: string | undefined;
    readonly mounts: readonly SnapshotMount[];
  },
  signal: AbortSignal,
): Promise<void> {
  const { mediaType, digest, sizeBytes } = step.layer;
  const diff = { mediaType: unpackableType(mediaType), digest, size: BigInt(sizeBytes) };
  const mounts = step.mounts.map(({ type, source, options }) => ({ type, source, options: [...options] }));
  const { applied } = await containerd.diff.apply({ diff, mounts }, { signal });
  crashPoint("diff.apply");
  if (applied?.digest !== step.diffId) {
    // compat: dockerd's words
    throw new EngineError("invalid", "layers from manifest don't match image configuration");
  }
}

/** Removes a snapshot. Idempotent. */
export async function removeSnapshot(containerd: Containerd, snapshotter: string, key: string): Promise<void> {
  await containerd.snapshots.remove({ snapshotter, key }).catch(ifAbsent(undefined));
}

/** The names of the snapshot and of all below it, top first. Empty if there is no such snapshot. */
export async function snapshotChain(
  containerd: Containerd,
  snapshotter: string,
  top: string,
): Promise<readonly string[]> {
  const chain: string[] = [];
  for (let key = top; key !== "";) {
    try {
      const { info } = await containerd.snapshots.stat({ snapshotter, key });
      chain.push(key);
      key = info?.parent ?? "";
    } catch (error) {
      if (!isNotFound(error)) throw error;
      return chain;
    }
  }
  return chain;
}

/** The disk usage of each snapshot in `chain`. */
export async function chainBytes(
  containerd: Containerd,
  snapshotter: string,
  chain: readonly string[],
): Promise<number> {
  const sizes = await Promise.all(
    chain.map(async (key) => {
      try {
        const bytes = Number((await containerd.snapshots.usage({ snapshotter, key })).size);
        if (bytes > linkBlockBytes) return bytes;
        const { info } = await containerd.snapshots.stat({ snapshotter, key });
        return (await linkedBytes(containerd, info?.labels ?? {})) ?? bytes;
      } catch (error) {
        if (isNotFound(error)) return 0;
        throw error;
      }
    }),
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}
