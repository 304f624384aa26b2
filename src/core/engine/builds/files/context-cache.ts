import { closeSync, constants, fchmodSync, ftruncateSync, futimesSync, mkdirSync, openSync, rmSync } from "node:fs";
import { dirname, normalize } from "node:path/posix";
import { EngineError } from "../../../../lib/base/errors.ts";
import { ConfinedPath } from "../../../kernel/files/mod.ts";
import { writeAll } from "../../files/unpack.ts";
import { checkFreeSpace } from "../../free-space.ts";
import {
  type CachedFile,
  type Described,
  digestOf,
  isSame,
  partBytes,
  readIndex,
  writeIndex,
} from "./context-index.ts";

const directory = { kind: "directory", mode: 0o755, size: 0, target: "", digests: [] } as const;

/**
 * A directory that a client sends again for each build. Files that have not changed stay as they are, so that only
 * changes are written.
 *
 * A file is never written in place, because layers of images may share it. While anything changes there is no index, and
 * a directory without one is not used again.
 */
export class ContextCache {
  readonly #place: string;
  readonly #files: ConfinedPath;
  readonly #before: ReadonlyMap<string, CachedFile>;
  readonly #now = new Map<string, CachedFile>([[".", { ...directory, modifiedNs: "0" }]]);
  /** The directories that have nothing from before. */
  readonly #fresh = new Set<string>();
  #isChanged = false;
  #writers = 0;

  /** @param place gets `files`, and `index`, which says what they are. */
  constructor(place: string) {
    const before = readIndex(`${place}/index`);
    this.#place = place;
    this.#files = new ConfinedPath(`${place}/files`);
    this.#before = before ?? new Map();
    if (before !== undefined) return;
    this.#isChanged = true;
    rmSync(place, { recursive: true, force: true });
    mkdirSync(place, { mode: 0o700 });
    mkdirSync(`${place}/files`, { mode: 0o755 });
  }

  /**
   * Adds a directory or a link, or a file that is as it was.
   * @returns whether this is a file that must be written.
   */
  add(path: string, file: Described): boolean {
    const name = nameOf(path);
    if (name === ".") return false;
    const old = this.#find(name, file);
    const target = file.kind === "link" ? nameOf(file.target) : name;
    if (
      old !== undefined &&
      isSame(old, file) &&
      isCertain(file) &&
      (target === name || this.#isStillLinked(old, target))
    ) {
      this.#now.set(name, old);
      return false;
    }
    if (file.kind === "file") return true;
    this.#change();
    const place = this.#files.join(name);
    if (file.kind !== "directory" || old?.kind !== "directory") {
      this.#remove(place);
      this.#fresh.add(name);
      if (file.kind === "directory") place.makeDirectory(0o700);
      else if (file.kind === "symlink") place.makeSymlink(file.target);
      else if (this.#now.get(target)?.kind === "file") this.#files.join(target).linkTo(place);
      else throw invalid(file.target);
    }
    if (file.kind === "directory") place.setMode(file.mode);
    if (file.kind === "symlink") place.setTimes(secondsOf(file), secondsOf(file));
    this.#now.set(name, { ...file, digests: this.#now.get(target)?.digests ?? [] });
    return false;
  }

  /** Writes a file. What it has in common with the one before is only compared. */
  write(path: string, file: Described): FileWriter {
    const name = nameOf(path);
    if (name === ".") throw invalid(path);
    const old = this.#find(name, file);
    const place = this.#files.join(name);
    const freshName = `new-${this.#writers++}`;
    const fresh = `${this.#place}/${freshName}`;
    // Other entries may come before the content does. The digests would then describe another file than the one on disk.
    const checkUnchanged = () => {
      if (this.#find(name, file) !== old) throw invalid(path);
    };
    const all = old?.kind === "file" ? Number.POSITIVE_INFINITY : 0;
    const begin = (sameBytes: number) => {
      checkUnchanged();
      this.#change();
      if (file.size > partBytes) checkFreeSpace(this.#place, file.size);
      if (sameBytes > 0) place.copyTo(new ConfinedPath(this.#place, freshName));
      const fd = openSync(fresh, constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT, 0o600);
      if (sameBytes < all) ftruncateSync(fd, sameBytes);
      return fd;
    };
    const end = (digests: readonly string[], fd: number | undefined) => {
      checkUnchanged();
      if (fd === undefined && old !== undefined && isSame(old, file)) {
        this.#now.set(name, old);
        return;
      }
      const written = fd ?? begin(all);
      fchmodSync(written, file.mode);
      futimesSync(written, secondsOf(file), secondsOf(file));
      if (old?.kind === "directory") this.#remove(place);
      place.replaceWith(fresh);
      this.#now.set(name, { ...file, digests });
      return written;
    };
    return new FileWriter(old?.kind === "file" ? old.digests : [], begin, end);
  }

  /** Removes what was not named again, and notes what is there. */
  finish(): void {
    for (const name of this.#before.keys()) {
      const parent = dirname(name);
      // The rest of a directory that has gone went with it.
      if (this.#now.has(name) || this.#now.get(parent)?.kind !== "directory" || this.#fresh.has(parent)) continue;
      this.#change();
      this.#files.join(name).remove();
    }
    if (!this.#isChanged) return;
    // Other changes have changed the times of directories.
    for (const [name, file] of this.#now) {
      if (file.kind === "directory" && name !== ".") this.#files.join(name).setTimes(secondsOf(file), secondsOf(file));
    }
    writeIndex(`${this.#place}/index`, this.#now);
  }

  #change(): void {
    if (!this.#isChanged) rmSync(`${this.#place}/index`, { force: true });
    this.#isChanged = true;
  }

  /** Finds the file that has this name so far. Its directory is made if it is missing, because archives need not name it. */
  #find(name: string, { modifiedNs }: Described): CachedFile | undefined {
    const parent = dirname(name);
    if (!this.#now.has(parent)) this.add(parent, { ...directory, modifiedNs });
    if (this.#now.get(parent)?.kind !== "directory") throw invalid(name);
    return this.#now.get(name) ?? (this.#fresh.has(parent) ? undefined : this.#before.get(name));
  }

  #isStillLinked(link: CachedFile, target: string): boolean {
    const file = this.#now.get(target);
    return file?.kind === "file" && file === this.#before.get(target) && file.digests.join() === link.digests.join();
  }

  #remove(path: ConfinedPath): void {
    this.#forget(path);
    path.remove();
  }

  #forget(path: ConfinedPath): void {
    if (this.#now.get(path.relative)?.kind === "directory") {
      for (const name of path.readDirectory()) this.#forget(path.join(name));
    }
    this.#now.delete(path.relative);
  }
}

/** Memory for parts that no writer uses. A new buffer for each file would make V8 look through the whole heap often. */
const spareParts: Buffer[] = [];
/** BuildKit's clients send this many files at a time. */
const maxSpareParts = 4;

/** Takes the content of a file. */
export class FileWriter implements Disposable {
  readonly #before: readonly string[];
  readonly #begin: (sameBytes: number) => number;
  readonly #end: (digests: readonly string[], fd: number | undefined) => number | undefined;
  readonly #digests: string[] = [];
  #part: Buffer | undefined;
  #length = 0;
  #fd: number | undefined;

  /**
   * @param before the digests of the parts that the file had.
   * @param begin opens a new file with the first bytes of the old one.
   * @param end gets undefined if the content is the same.
   */
  constructor(
    before: readonly string[],
    begin: (sameBytes: number) => number,
    end: (digests: readonly string[], fd: number | undefined) => number | undefined,
  ) {
    this.#before = before;
    this.#begin = begin;
    this.#end = end;
  }

  write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const taken = bytes.subarray(at, at + partBytes - this.#length);
      this.#part ??= spareParts.pop() ?? Buffer.allocUnsafeSlow(partBytes);
      this.#part.set(taken, this.#length);
      this.#length += taken.length;
      at += taken.length;
      if (this.#length === partBytes) this.#flush();
    }
  }

  end(): void {
    this.#flush();
    if (this.#digests.length < this.#before.length) this.#fd ??= this.#begin(this.#digests.length * partBytes);
    this.#fd = this.#end(this.#digests, this.#fd);
  }

  [Symbol.dispose](): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
    if (this.#part !== undefined && spareParts.length < maxSpareParts) spareParts.push(this.#part);
    this.#part = undefined;
  }

  #flush(): void {
    if (this.#part === undefined || this.#length === 0) return;
    const part = this.#part.subarray(0, this.#length);
    const at = this.#digests.push(digestOf(part)) - 1;
    this.#length = 0;
    if (this.#fd === undefined && this.#before[at] === this.#digests[at]) return;
    this.#fd ??= this.#begin(at * partBytes);
    writeAll(this.#fd, part);
  }
}

/**
 * Whether a file with the same name, size and time has the same content. buildx tells directories apart by their last
 * name alone, so another project's file may stand for this one. Two files never have the same time by chance, but
 * archives and reproducible builds give many files one time, in whole seconds.
 */
function isCertain({ kind, modifiedNs }: Described): boolean {
  return kind !== "file" || BigInt(modifiedNs) % 1_000_000_000n !== 0n;
}

/** @throws {EngineError} `invalid` if the path leads out of the directory. */
function nameOf(path: string): string {
  const name = normalize(path).replace(/(?<=.)\/$/, "");
  if (name.startsWith("/") || /^\.\.(?:\/|$)/.test(name)) throw invalid(path);
  return name;
}

function invalid(path: string): EngineError {
  return new EngineError("invalid", `invalid path in the build's files: ${JSON.stringify(path)}`);
}

function secondsOf({ modifiedNs }: Described): number {
  return Number(modifiedNs) / 1e9;
}
