// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import { ConfinedPath, setXattr } from "../../../kernel/files/mod.ts";
import { readableXattrsOf } from "../../files/pack.ts";
import { checkFreeSpace } from "../../free-space.ts";
import { type Directory, type Entry, find, follow, namesIn, partsOf, rootOf, type Tree } from "./tree.ts";

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** The changes that come with a copy of files. */
export interface CopyOptions {
  /** Undefined: each file keeps its owner. */
  readonly owner: Owner | undefined;
  /** The new permissions of a file or directory. */
  readonly mode: (mode: number, isDirectory: boolean) => number;
  /** Whether to leave out a path below the source. A directory that is left out may have files that are not. */
  readonly isLeftOut?: (path: string) => boolean;
  /**
   * Whether a file may become a second name of the source, so that large ones are not copied. `once`: only if it has no
   * other name yet, because an image must not have two files that are one.
   */
  readonly links?: "once" | "always";
}

/** A directory of the new layer, with the directories that it covers. */
interface Place {
  readonly path: ConfinedPath;
  readonly lower: Directory;
}

/** Files smaller than this are written without first looking how full the disk is. */
const unaskedBytes = 1 << 20;

/**
 * Writes files into the top layer of an image, as overlay would: what is below is only read. Links in the image are
 * followed inside it, but never created or replaced ones on the way to a file.
 */
export class NewLayer {
  readonly tree: Tree;
  readonly #root: Place;
  /** The first copies of files that have several names, by inode. */
  readonly #linked = new Map<string, ConfinedPath>();

  /** @param upper the layer's directory, which may have files already. */
  constructor(upper: string, lower: Tree) {
    this.tree = [upper, ...lower];
    this.#root = { path: new ConfinedPath(upper), lower: rootOf(lower) };
  }

  /** Creates a directory and its parents, unless they are there. New ones get this owner. Links are followed. */
  makeDirectory(path: string, owner: Owner): Place {
    let place = this.#root;
    for (const name of partsOf(follow(this.tree, path).path)) place = this.#enter(place, name, owner);
    return place;
  }

  /** Copies the content of a directory into `destination`, which keeps its own properties, or gets the usual ones. */
  copyContent(source: Entry, destination: string, options: CopyOptions): void {
    this.#copyInto(this.makeDirectory(destination, options.owner ?? root), source.tree, "", options);
  }

  /**
   * Copies a file, link or directory to a name in a directory.
   *
   * @param below the path of `source` in what is copied.
   */
  copy(source: Entry, directory: Place, name: string, options: CopyOptions, below = ""): void {
    const target = directory.path.join(name);
    const { stat } = source;
    if (stat.isDirectory()) {
      const place = this.#enter(directory, name, root);
      this.#copyInto(place, source.tree, below, options);
      adoptFile(source, place.path, options);
      return;
    }
    if (stat.isSocket()) return;
    this.clear(directory, name);
    const inode = `${stat.dev}:${stat.ino}`;
    const first = stat.nlink > 1 ? this.#linked.get(inode) : undefined;
    if (first !== undefined) {
      first.linkTo(target);
      return;
    }
    const mayLink = options.links === "always" || (options.links === "once" && stat.nlink === 1);
    if (mayLink && keepsAll(source, options) && tryLink(source.path, target)) return;
    copyNode(source, target);
    adoptFile(source, target, options);
    if (stat.nlink > 1) this.#linked.set(inode, target);
  }

  /** Makes space for a file of this name. @throws {EngineError} `invalid` if there is a directory. */
  clear({ path, lower }: Place, name: string): void {
    const target = path.join(name);
    const own = target.lstat();
    if ((own ?? find(lower, name)?.stat)?.isDirectory() === true) {
      throw new EngineError("invalid", `cannot replace to directory /${target.relative} with file`);
    }
    if (own !== undefined) target.remove();
  }

  #copyInto(place: Place, tree: Directory, below: string, options: CopyOptions): void {
    for (const name of namesIn(tree)) {
      const entry = find(tree, name);
      if (entry === undefined) continue;
      const path = below === "" ? name : `${below}/${name}`;
      if (isWanted(entry, path, options)) this.copy(entry, place, name, options, path);
    }
  }

  /** Goes to a directory below, which is created where it is missing. */
  #enter(parent: Place, name: string, owner: Owner): Place {
    const path = parent.path.join(name);
    const existing = find([parent.path, ...parent.lower], name);
    if (existing !== undefined && !existing.stat.isDirectory()) {
      throw new EngineError("invalid", `cannot copy to non-directory: /${path.relative}`);
    }
    if (path.lstat()?.isDirectory() === true) return { path, lower: existing?.tree.slice(1) ?? [] };
    path.makeDirectory(0o755);
    if (existing === undefined) {
      path.setOwner(owner);
      path.setMode(0o755);
    } else adoptFile(existing, path, asItIs);
    return { path, lower: existing?.tree ?? [] };
  }
}

export const root: Owner = { uid: 0, gid: 0 };
export const asItIs: CopyOptions = { owner: undefined, mode: (mode) => mode };

/** Whether a file is copied. A directory that is left out is still created if something in it is not. */
export function isWanted({ tree }: Entry, path: string, { isLeftOut }: Pick<CopyOptions, "isLeftOut">): boolean {
  if (isLeftOut?.(path) !== true) return true;
  return namesIn(tree).some((name) => {
    const entry = find(tree, name);
    return entry !== undefined && isWanted(entry, `${path}/${name}`, { isLeftOut });
  });
}

/** Whether the copy of a file has the same owner and permissions as the source. */
function keepsAll({ stat }: Entry, { owner, mode }: CopyOptions): boolean {
  const permissions = stat.mode & 0o7777;
  return (
    mode(permissions, false) === permissions && (owner ?? stat).uid === stat.uid && (owner ?? stat).gid === stat.gid
  );
}

export function tryLink(source: ConfinedPath, target: ConfinedPath): boolean {
  try {
    source.linkTo(target);
    return true;
  } catch {
    // The two are on different file systems, so the file is copied.
    return false;
  }
}

/** Copies a file, link, device or pipe without its properties. */
export function copyNode({ path, stat }: Entry, target: ConfinedPath): void {
  if (stat.isSymbolicLink()) target.makeSymlink(path.readLink());
  else if (stat.isFile()) {
    if (stat.size > unaskedBytes) checkFreeSpace(target.root, stat.size);
    path.copyTo(target);
  } else target.makeNode(stat.mode, stat.rdev);
}

/** Sets owner, permissions, attributes and times as in the source, as far as the options do not change them. */
export function adoptFile({ path, stat }: Entry, target: ConfinedPath, { owner = stat, mode }: CopyOptions): void {
  target.setOwner(owner);
  if (stat.isSymbolicLink()) {
    target.setTimes(stat.atimeMs / 1000, stat.mtimeMs / 1000);
    return;
  }
  target.setMode(mode(stat.mode & 0o7777, stat.isDirectory()));
  for (const [name, value] of path.withPath(readableXattrsOf)) {
    try {
      target.withPath((file) => setXattr(file, name, value));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "ENOTSUP" && code !== "EPERM") throw error;
    }
  }
  target.setTimes(stat.atimeMs / 1000, stat.mtimeMs / 1000);
}
