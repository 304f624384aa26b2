import { type Containerd, ifAbsent, isAlreadyExists } from "../containerd/mod.ts";
import type { ContainerRecord } from "../model.ts";
import type { SnapshotMount } from "../runtime-spec/rootfs.ts";
import { labelsOf } from "./labels.ts";

interface Context {
  readonly containerd: Containerd;
  readonly snapshotter: string;
  readonly engineId: string;
}

/**
 * The images that a container mounts (`--mount type=image`). Each mount has a view of the image's layers in containerd.
 * The view keeps the layers as long as the container exists, even if the image is removed.
 */
export class ImageViews {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Returns the layers for one of the container's mounts. `index` is its position in the record. Idempotent. */
  async open(record: ContainerRecord, index: number): Promise<readonly SnapshotMount[]> {
    const { containerd, snapshotter, engineId } = this.#context;
    const key = keyOf(record.id, index);
    const labels = { ...labelsOf(engineId, record.id), "containerd.io/gc.root": record.createdAt };
    try {
      const parent = record.mounts[index]?.layers ?? "";
      return (await containerd.snapshots.view({ snapshotter, key, parent, labels })).mounts;
    } catch (error) {
      if (!isAlreadyExists(error)) throw error;
      return (await containerd.snapshots.mounts({ snapshotter, key })).mounts;
    }
  }

  async openAll(record: ContainerRecord): Promise<void> {
    for (const index of indexesOf(record)) await this.open(record, index);
  }

  /** Removes the views of all images that the container mounts. Idempotent. */
  async removeAll(record: ContainerRecord): Promise<void> {
    const { containerd, snapshotter } = this.#context;
    for (const index of indexesOf(record)) {
      await containerd.snapshots.remove({ snapshotter, key: keyOf(record.id, index) }).catch(ifAbsent(undefined));
    }
  }
}

function indexesOf({ mounts }: ContainerRecord): readonly number[] {
  return mounts.flatMap(({ type }, index) => (type === "image" ? [index] : []));
}

function keyOf(containerId: string, index: number): string {
  return `${containerId}-image-${index}`;
}
