import { dirname, join } from "node:path";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Random } from "../../../lib/base/random.ts";
import { type Containerd, ifAbsent, isNotFound, rawMessage } from "../containerd/mod.ts";
import {
  diffContainer,
  type Leased,
  linkLabels,
  linkTo,
  mediaTypes,
  openBlob,
  streamBlob,
  WorkLease,
} from "../images/mod.ts";
import { labelsOf } from "../lifecycle/labels.ts";
import { layersOf, markRootfs } from "../runtime-spec/rootfs.ts";

export interface WrittenLayersDeps {
  readonly engineId: string;
  readonly containerd: Containerd;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** The containerd snapshotter; by default `overlayfs`. */
  readonly snapshotter?: string;
}

/** Exports and imports the files that containers have changed, for backups. */
export class WrittenLayers {
  readonly #deps: WrittenLayersDeps & { readonly snapshotter: string };
  readonly #lease: WorkLease;

  constructor(deps: WrittenLayersDeps) {
    this.#deps = { ...deps, snapshotter: deps.snapshotter ?? "overlayfs" };
    this.#lease = new WorkLease(deps);
  }

  /**
   * The name of the image snapshot below a container's files.
   * @throws {EngineError} `not-found` if the container is gone.
   */
  async parentOf(containerId: string): Promise<string> {
    const { containerd, snapshotter } = this.#deps;
    try {
      return (await containerd.snapshots.stat({ snapshotter, key: containerId })).info?.parent ?? "";
    } catch (error) {
      if (isNotFound(error)) throw new EngineError("not-found", `No such container: ${containerId}`, { cause: error });
      throw error;
    }
  }

  /**
   * Writes a tar of the container's differences from `parent`, deletions included. With an empty `parent` it contains
   * all files. `use` reads the tar.
   * @throws {EngineError} `not-found` if the container is gone.
   */
  async read<T>(
    container: { readonly id: string; readonly parent: string },
    use: (chunks: AsyncIterable<Uint8Array>) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    return await this.#lease.run(async (leased) => {
      const digest = await diffContainer(leased, this.#deps, container, signal);
      return await use(streamBlob(leased.containerd, digest, signal));
    });
  }

  /**
   * Unpacks the files of a container that has no record yet. If weftd starts before the record exists, it removes them.
   */
  async restore(
    container: { readonly id: string; readonly createdAt: string; readonly parent: string },
    layer: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    const { containerd, snapshotter } = this.#deps;
    const { id, parent, createdAt } = container;
    await this.#lease.run(async (leased) => {
      const diff = await this.#store(leased, layer, signal);
      leased.leavesGarbage();
      const labels = { ...labelsOf(this.#deps.engineId, id), "containerd.io/gc.root": createdAt };
      const { mounts } = await containerd.snapshots.prepare({ snapshotter, key: id, parent, labels }, { signal });
      try {
        await containerd.diff.apply({ diff, mounts }, { signal });
      } catch (error) {
        await this.remove(id);
        signal.throwIfAborted();
        const text = `cannot restore the files of container ${id}: ${rawMessage(error)}`;
        throw new EngineError("internal", text, { cause: error });
      }
      markRootfs(mounts);
    });
  }

  /**
   * Gives a container that has no record yet the files that it had in another engine, by links to overlay's two
   * directories. That engine must not use them any more when the container starts. Idempotent.
   */
  async link(
    container: { readonly id: string; readonly createdAt: string; readonly parent: string },
    { upper, work }: { readonly upper: string; readonly work: string },
    signal: AbortSignal,
  ): Promise<void> {
    const { containerd, snapshotter } = this.#deps;
    const { id, parent, createdAt } = container;
    await this.remove(id);
    const marks = { ...labelsOf(this.#deps.engineId, id), "containerd.io/gc.root": createdAt };
    const labels = { ...marks, [linkLabels.directory]: upper };
    const { mounts } = await containerd.snapshots.prepare({ snapshotter, key: id, parent, labels }, { signal });
    const [own = ""] = layersOf(mounts);
    await linkTo(upper, own);
    await linkTo(work, join(dirname(own), "work"));
  }

  /** Removes the files of a container. Idempotent. */
  async remove(containerId: string): Promise<void> {
    const { containerd, snapshotter } = this.#deps;
    await containerd.snapshots.remove({ snapshotter, key: containerId }).catch(ifAbsent(undefined));
  }

  async #store(leased: Leased, layer: AsyncIterable<Uint8Array>, signal: AbortSignal) {
    const ref = `weft-restore-${newHexId(this.#deps.random).slice(0, 16)}`;
    await using writer = await openBlob(leased.containerd, { ref }, this.#deps.clock, signal);
    if (writer === undefined) throw new EngineError("conflict", "a write with this name already exists");
    for await (const chunk of layer) await writer.write(chunk);
    const { digest, sizeBytes } = await writer.commit();
    return { mediaType: mediaTypes.ociLayer, digest, size: BigInt(sizeBytes) };
  }
}
