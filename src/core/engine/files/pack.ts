import { closeSync, constants, fstatSync, readSync, type Stats } from "node:fs";
import { isMissing, isUnreadable, unless } from "../../../lib/base/missing.ts";
import { getXattr, listXattrs } from "../../kernel/files/mod.ts";
import { linkAt, lstatSync, openSync, readdirSync } from "./disk.ts";
import { encodeEntry, paddingOf, type TarEntry, type TarKind, tarEnd } from "./tar.ts";

/** Writes bytes in order. Blocks until they are written. */
type Sink = (bytes: Uint8Array) => void;

const chunkBytes = 1 << 20;
/** Attributes of overlay and of the host's security modules, which are left out. */
const hiddenXattrs = /^(trusted\.overlay\.|user\.overlay\.|security\.(selinux|apparmor|ima|evm))/;

/**
 * Writes `path` and everything below it as a tar archive, sorted, under `name`. Only uses Node's synchronous calls,
 * because the thread may have another root. Files that change meanwhile are packed as found.
 */
export function pack(path: string, name: string, sink: Sink): void {
  new Packer(sink, readableXattrsOf).pack(path, name);
  sink(tarEnd);
}

/** Packs only the directory's content. The names are relative to the directory. */
export function packContents(path: string, sink: Sink): void {
  new Packer(sink, readableXattrsOf).packContents(path);
  sink(tarEnd);
}

/** The same for an image's layer. compat: capabilities are the only attribute that Docker and containerd put into one. */
export function packLayerContents(path: string, sink: Sink): void {
  // Otherwise a layer that has gone would be taken for an empty one.
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) throw new Error(`the layer ${path} has disappeared`);
  new Packer(sink, capabilitiesOf).packContents(path);
  sink(tarEnd);
}

type ReadXattrs = (path: string) => ReadonlyMap<string, Uint8Array>;

class Packer {
  readonly #sink: Sink;
  readonly #readXattrs: ReadXattrs;
  readonly #buffer = Buffer.allocUnsafe(chunkBytes);
  /** The first name of each file that has several names, by device and inode. */
  readonly #linked = new Map<string, string>();

  constructor(sink: Sink, readXattrs: ReadXattrs) {
    this.#sink = sink;
    this.#readXattrs = readXattrs;
  }

  packContents(path: string): void {
    for (const child of readDirectory(path)) this.pack(path === "/" ? `/${child}` : `${path}/${child}`, child);
  }

  pack(path: string, name: string): void {
    const stat = lstatSync(path, { throwIfNoEntry: false });
    if (stat === undefined) return;
    const kind = kindOf(stat);
    // Sockets cannot be stored in an archive.
    if (kind === undefined) return;
    if (kind === "file") this.#packFile(path, name);
    else if (kind === "directory") this.#packDirectory(path, name, stat);
    else if (!this.#packAsLink(path, name, stat)) this.#header(path, name, stat, kind);
  }

  #packDirectory(path: string, name: string, stat: Stats): void {
    this.#header(path, `${name}/`, stat, "directory");
    for (const child of readDirectory(path)) {
      this.pack(path === "/" ? `/${child}` : `${path}/${child}`, `${name}/${child}`);
    }
  }

  /** Packs a further name of a file that is in the archive already. @returns false if this is its first name. */
  #packAsLink(path: string, name: string, stat: Stats): boolean {
    const first = stat.nlink > 1 ? this.#linked.getOrInsert(`${stat.dev}:${stat.ino}`, name) : name;
    if (first === name) return false;
    this.#header(path, name, stat, "link", first);
    return true;
  }

  #header(path: string, name: string, stat: Stats, kind: TarKind, linkName = ""): void {
    const isDevice = kind === "character" || kind === "block";
    const entry: TarEntry = {
      name,
      kind,
      mode: stat.mode & 0o7777,
      uid: stat.uid,
      gid: stat.gid,
      sizeBytes: kind === "file" ? stat.size : 0,
      mtimeSeconds: Math.floor(stat.mtimeMs / 1000),
      linkName: kind === "symlink" ? (linkAt(path) ?? "") : linkName,
      device: isDevice ? { major: majorOf(stat.rdev), minor: minorOf(stat.rdev) } : { major: 0, minor: 0 },
      xattrs: kind === "link" ? new Map() : this.#readXattrs(path),
    };
    this.#sink(encodeEntry(entry));
  }

  /**
   * Packs the file that was opened, since the name may lead to something else by now. If the opened file is not a
   * regular one, it is skipped.
   */
  #packFile(path: string, name: string): void {
    let fd: number;
    try {
      fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENOENT" || code === "ELOOP" || code === "ENXIO" || code === "EACCES") return;
      throw error;
    }
    try {
      const stat = fstatSync(fd);
      if (!stat.isFile() || this.#packAsLink(path, name, stat)) return;
      this.#header(path, name, stat, "file");
      this.#contents(fd, stat.size);
    } finally {
      closeSync(fd);
    }
  }

  /**
   * Writes exactly as many bytes as the header says: a file that shrinks is filled with zeros, one that grows is cut.
   */
  #contents(fd: number, sizeBytes: number): void {
    let left = sizeBytes;
    while (left > 0) {
      const got = readSync(fd, this.#buffer, 0, Math.min(left, chunkBytes), null);
      if (got === 0) this.#buffer.fill(0);
      const taken = got === 0 ? Math.min(left, chunkBytes) : got;
      this.#sink(this.#buffer.subarray(0, taken));
      left -= taken;
    }
    const padding = paddingOf(sizeBytes);
    if (padding > 0) this.#sink(new Uint8Array(padding));
  }
}

function kindOf(stat: Stats): TarKind | undefined {
  if (stat.isFile()) return "file";
  if (stat.isDirectory()) return "directory";
  if (stat.isSymbolicLink()) return "symlink";
  if (stat.isFIFO()) return "fifo";
  if (stat.isCharacterDevice()) return "character";
  return stat.isBlockDevice() ? "block" : undefined;
}

function readDirectory(path: string): readonly string[] {
  return unless(isMissing, () => readdirSync(path))?.toSorted((a, b) => (a < b ? -1 : 1)) ?? [];
}

/**
 * @param isLeftOut says for which errors an attribute is left out.
 * @throws if the attributes cannot be listed, or for any other error.
 */
export function xattrsOf(
  path: string,
  isLeftOut: (error: unknown) => boolean = () => false,
): ReadonlyMap<string, Uint8Array> {
  const xattrs = new Map<string, Uint8Array>();
  for (const name of listXattrs(path)) {
    if (hiddenXattrs.test(name)) continue;
    const value = unless(isLeftOut, () => getXattr(path, name));
    if (value !== undefined) xattrs.set(name, value);
  }
  return xattrs;
}

/**
 * compat: no attribute fails `docker cp`, an export or a build's copy, and network file systems refuse some. dockerd
 * asks for capabilities by name, so it keeps them even if the list cannot be read.
 */
export function readableXattrsOf(path: string): ReadonlyMap<string, Uint8Array> {
  const listed = unless(isUnreadable, () => xattrsOf(path, isUnreadable));
  return listed ?? unless(isUnreadable, () => capabilitiesOf(path)) ?? new Map();
}

function capabilitiesOf(path: string): ReadonlyMap<string, Uint8Array> {
  const name = "security.capability";
  const value = getXattr(path, name);
  return new Map(value === undefined ? [] : [[name, value]]);
}

/** Combines the two parts of the number as the kernel and glibc do. */
function majorOf(device: number): number {
  return Math.floor(device / 256) % 4096;
}

function minorOf(device: number): number {
  return (device % 256) + Math.floor(device / 2 ** 20) * 256;
}

export function deviceOf(major: number, minor: number): number {
  return (minor % 256) + (major % 4096) * 256 + Math.floor(minor / 256) * 2 ** 20;
}
