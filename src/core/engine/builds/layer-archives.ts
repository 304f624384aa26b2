// Says how the directory of a step's layer becomes an archive and a snapshot.
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { type BuiltLayer, readOnlyMounts } from "../images/mod.ts";
import type { FilesTask } from "./files/tasks.ts";
import type { Tree } from "./files/tree.ts";
import { shortNames } from "./short-names.ts";
import type { DoneStep } from "./step-store.ts";

/** A layer of a stage, and those below it. */
export interface StageLayer {
  readonly step?: DoneStep;
  readonly layer: string;
  readonly lower: () => Promise<Tree>;
}

export type RunTask = (task: FilesTask) => Promise<string>;

interface Changes {
  readonly layers: Tree;
  /** A directory with what the layers delete; undefined if they delete nothing. */
  readonly deleted: string | undefined;
  /** A directory for temporary files. */
  readonly work: string;
}

/** A layer that deletes nothing is packed as it is. containerd compares the others, and writes their whiteouts. */
export function builtLayerOf({ step, layer, lower }: StageLayer, work: string, run: RunTask): BuiltLayer {
  let found: Promise<Changes> | undefined;
  const changes = () => {
    found ??= lower().then((tree) => findChanges({ layers: [layer], lower: tree }, work, run));
    return found;
  };

  return {
    archive: step?.archive,
    async pack(fd) {
      const { deleted } = await changes();
      return deleted === undefined ? await run({ kind: "archive", layer, fd }) : undefined;
    },
    compared: async () => mountsToCompare(await changes()),
    fill: async (to) => (await run({ kind: "link", from: layer, to })) !== "",
  };
}

export async function findChanges(
  { layers, lower }: Record<"layers" | "lower", Tree>,
  work: string,
  run: RunTask,
): Promise<Changes> {
  const own = await mkdtemp(join(work, "compared-"));
  const deleted = await run({ kind: "deleted", layers, lower, place: join(own, "deleted") });
  return { layers, deleted: deleted === "" ? undefined : deleted, work: own };
}

/**
 * Gives containerd only the layers to compare, and what they delete. Comparing all files of the image takes much
 * longer, and misses a file that was replaced by one of the same size and time.
 */
export async function mountsToCompare({ layers, deleted, work }: Changes): ReturnType<BuiltLayer["compared"]> {
  const left = deleted === undefined ? [] : [deleted];
  const right = await shortNames([...layers, ...left], join(work, "layers"));
  return { left: readOnlyMounts(left), right: readOnlyMounts(right) };
}
