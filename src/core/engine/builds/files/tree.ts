import type { Stats } from "node:fs";
import { ConfinedPath, isOpaque } from "../../../kernel/files/mod.ts";

/**
 * A directory as overlay shows it: the directories on this host that have its content, top layer first. The files of a
 * build's finished steps never change, so they are read where they are, without a mount.
 */
export type Tree = readonly string[];

/** A directory of a tree, in each layer that adds to its content. */
export type Directory = readonly ConfinedPath[];

export function rootOf(tree: Tree): Directory {
  return tree.map((layer) => new ConfinedPath(layer));
}

/** A file, link or directory in a tree. */
export interface Entry {
  readonly path: ConfinedPath;
  readonly stat: Stats;
  /** The content of a directory; empty for everything else. */
  readonly tree: Directory;
}

const maximumLinks = 255;

export function entryOf(tree: Tree): Entry | undefined {
  const root = rootOf(tree);
  const [path] = root;
  const stat = path?.lstat();
  return path === undefined || stat === undefined ? undefined : { path, stat, tree: root };
}

/** Finds a name in a directory, without following a link. */
export function find(directory: Directory, name: string): Entry | undefined {
  let top: Omit<Entry, "tree"> | undefined;
  const tree: ConfinedPath[] = [];
  for (const place of directory) {
    const path = place.join(name);
    const stat = path.lstat();
    if (stat === undefined) continue;
    if (isWhiteout(stat)) break;
    if (!stat.isDirectory()) {
      if (top === undefined) return { path, stat, tree };
      break;
    }
    top ??= { path, stat };
    tree.push(path);
    if (directory.length > 1 && path.withPath(isOpaque)) break;
  }
  return top && { ...top, tree };
}

/** The names in a directory, sorted. `find` does not find those that an upper layer has deleted. */
export function namesIn(directory: Directory): readonly string[] {
  const names = directory.flatMap((place) => place.readDirectory());
  return [...new Set(names)].sort((a, b) => (a < b ? -1 : 1));
}

/** Overlay marks a deleted file with a character device 0:0. */
export function isWhiteout(stat: Stats): boolean {
  return stat.isCharacterDevice() && stat.rdev === 0;
}

/** Where a path leads in a tree. */
export interface Followed {
  /** The path without links, in the tree: `/a/b`. */
  readonly path: string;
  /** Undefined if there is nothing. */
  readonly entry: Entry | undefined;
}

/**
 * Follows a path as the kernel would if the tree was the root: no link and no `..` leads out. Parts that do not exist
 * are used as written.
 *
 * @param last whether to follow the path's last part too.
 */
export function follow(tree: Tree, path: string, last: "followed" | "kept" = "followed"): Followed {
  let pending = partsOf(path);
  const done: { readonly name: string; readonly entry: Entry | undefined }[] = [];
  for (let links = 0; pending.length > 0;) {
    const [name, ...rest] = pending as [string, ...string[]];
    pending = rest;
    if (name === "..") {
      done.pop();
      continue;
    }
    const before = done.at(-1);
    const directory = before === undefined ? rootOf(tree) : (before.entry?.tree ?? []);
    const entry = find(directory, name);
    if (entry?.stat.isSymbolicLink() !== true || (rest.length === 0 && last === "kept")) {
      done.push({ name, entry });
      continue;
    }
    links += 1;
    if (links > maximumLinks) throw Object.assign(new Error(`too many links in ${path}`), { code: "ELOOP" });
    const target = entry.path.readLink();
    if (target.startsWith("/")) done.length = 0;
    pending = [...partsOf(target), ...rest];
  }
  const end = done.at(-1);
  return { path: `/${done.map(({ name }) => name).join("/")}`, entry: end === undefined ? entryOf(tree) : end.entry };
}

/** The names in a path, without those that mean nothing. */
export function partsOf(path: string): readonly string[] {
  return path.split("/").filter((part) => part !== "" && part !== ".");
}
