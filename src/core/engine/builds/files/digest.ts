import { createHash, type Hash } from "node:crypto";
import { isUnreadable } from "../../../../lib/base/missing.ts";
import type { ConfinedPath } from "../../../kernel/files/mod.ts";
import { xattrsOf } from "../../files/pack.ts";
import { digestsOf, readIndex } from "./context-index.ts";
import { isWanted } from "./new-layer.ts";
import { type Selection, select } from "./select.ts";
import { type Entry, find, namesIn } from "./tree.ts";

interface Options {
  readonly isLeftOut: (path: string) => boolean;
  /** Gives the digests of a file's parts. */
  readonly digestsOf: (path: ConfinedPath) => readonly string[];
}

/**
 * A digest of all that a copy of these files has: names, content, permissions and owners, but no times.
 *
 * @param index of the tree's only directory, if it has one. It spares reading the files.
 * @throws {NothingSelected}
 */
export function digestSelection(selection: Selection, index?: string): string {
  const hash = createHash("sha256");
  const known = index === undefined ? undefined : readIndex(index);
  const read = (path: ConfinedPath) => known?.get(path.relative)?.digests ?? digestsOf(path);
  for (const { entry, name, isLeftOut } of select(selection)) {
    add(hash, entry, "", name, { isLeftOut, digestsOf: read });
  }
  return hash.digest("hex");
}

function add(hash: Hash, entry: Entry, path: string, name: string, options: Options): void {
  const { stat } = entry;
  const target = stat.isSymbolicLink() ? entry.path.readLink() : "";
  // compat: BuildKit leaves out a value that it cannot read, and fails without the list.
  const xattrs = entry.path.withPath((file) => xattrsOf(file, isUnreadable));
  const attributes = [...xattrs].map(([key, value]) => [key, Buffer.from(value).toString("hex")]);
  const size = stat.isDirectory() ? 0 : stat.size;
  hash.update(JSON.stringify([path, name, stat.mode, stat.uid, stat.gid, stat.rdev, size, target, attributes]));
  if (stat.isFile()) hash.update(options.digestsOf(entry.path).join());
  for (const child of namesIn(entry.tree)) {
    const found = find(entry.tree, child);
    const below = path === "" ? child : `${path}/${child}`;
    if (found !== undefined && isWanted(found, below, options)) add(hash, found, below, "", options);
  }
}
