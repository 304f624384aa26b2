import { type ConfinedPath, isOpaque, markOpaque } from "../../../kernel/files/mod.ts";
import { adoptFile, asItIs, copyNode, tryLink } from "./new-layer.ts";
import { type Directory, find, isWhiteout, namesIn } from "./tree.ts";

/**
 * Gives an empty directory the same files as a layer's, without copying them: they get second names. That is safe
 * because nobody ever writes into a layer.
 */
export function linkLayer(from: ConfinedPath, to: ConfinedPath): void {
  const stat = from.lstat();
  if (stat === undefined) throw new Error(`${JSON.stringify(`/${from.relative}`)} of a layer has disappeared`);
  const entry = { path: from, stat, tree: [] };
  if (stat.isDirectory()) {
    if (to.relative !== "") to.makeDirectory(0o700);
    for (const name of from.readDirectory()) linkLayer(from.join(name), to.join(name));
    adoptFile(entry, to, asItIs);
    if (from.withPath(isOpaque)) to.withPath(markOpaque);
  } else if (!tryLink(from, to)) {
    copyNode(entry, to);
    if (!isWhiteout(stat)) adoptFile(entry, to, asItIs);
  }
}

/**
 * Makes a directory with what a layer deletes from the layers below it. containerd then finds the deletions by comparing
 * two small directories, and need not look through the whole image.
 * If the layer deletes nothing, no directory is made.
 */
export function listDeleted(layer: ConfinedPath, lower: Directory, place: ConfinedPath): void {
  for (const name of layer.readDirectory()) {
    const path = layer.join(name);
    const stat = path.lstat();
    if (stat === undefined) continue;
    if (isWhiteout(stat)) putStub(place, name);
    else if (stat.isDirectory()) {
      const below = find(lower, name)?.tree ?? [];
      if (path.withPath(isOpaque)) for (const hidden of namesIn(below)) putStub(place.join(name), hidden);
      listDeleted(path, below, place.join(name));
    }
  }
}

function putStub(directory: ConfinedPath, name: string): void {
  // No directory of a layer has these permissions, so containerd takes each for a changed one and stores it.
  directory.ensureDirectory(0);
  const path = directory.join(name);
  if (path.lstat() === undefined) path.makeNode(0o100000, 0);
}
