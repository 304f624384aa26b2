import { isOpaque, makeNode, markOpaque } from "../../../kernel/files/mod.ts";
import { existsSync, lstatSync, mkdirSync, readdirSync } from "../../files/disk.ts";
import { adoptFile, asItIs, copyNode, tryLink } from "./new-layer.ts";
import { find, isWhiteout, namesIn, type Tree } from "./tree.ts";

/**
 * Gives an empty directory the same files as a layer's, without copying them: they get second names. That is safe
 * because nobody ever writes into a layer.
 */
export function linkLayer(from: string, to: string): void {
  for (const name of readdirSync(from)) {
    const [source, target] = [`${from}/${name}`, `${to}/${name}`];
    if (lstatSync(source).isDirectory()) {
      mkdirSync(target, { mode: 0o700 });
      linkLayer(source, target);
    } else if (!tryLink(source, target)) {
      const entry = { path: source, stat: lstatSync(source), tree: [] };
      copyNode(entry, target);
      if (!isWhiteout(entry.stat)) adoptFile(entry, target, asItIs);
    }
  }
  const stat = lstatSync(from);
  adoptFile({ path: from, stat, tree: [] }, to, asItIs);
  if (isOpaque(from)) markOpaque(to);
}

/**
 * Makes a directory with what a layer deletes from the layers below it. containerd then finds the deletions by comparing
 * two small directories, and need not look through the whole image.
 *
 * @returns false if the layer deletes nothing. Then there is no directory.
 */
export function listDeleted(layer: string, lower: Tree, place: string): boolean {
  for (const name of readdirSync(layer)) {
    const path = `${layer}/${name}`;
    const stat = lstatSync(path);
    if (isWhiteout(stat)) putStub(place, name);
    else if (stat.isDirectory()) {
      const below = find(lower, name)?.tree ?? [];
      if (isOpaque(path)) for (const hidden of namesIn(below)) putStub(`${place}/${name}`, hidden);
      listDeleted(path, below, `${place}/${name}`);
    }
  }
  return existsSync(place);
}

function putStub(directory: string, name: string): void {
  // No directory of a layer has these permissions, so containerd takes each for a changed one and stores it.
  mkdirSync(directory, { recursive: true, mode: 0 });
  const path = `${directory}/${name}`;
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) makeNode(path, 0o100000, 0);
}
