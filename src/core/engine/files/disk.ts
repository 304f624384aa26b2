/**
 * Node's file calls for names with any bytes, which old machines and containers have. All code that touches containers'
 * files uses these. Names and paths are text as in base/file-names.ts.
 */
import * as fs from "node:fs";
import { EngineError } from "../../../lib/base/errors.ts";
import { pathOfName, textOfName } from "../../../lib/base/file-names.ts";
import { hasErrno, isMissing, unless } from "../../../lib/base/missing.ts";
import { changeDirectory, readNames } from "../../kernel/files/mod.ts";

type Owner = readonly [uid: number, gid: number];
type Times = readonly [accessedSeconds: number, modifiedSeconds: number];

export function lstatSync(path: string): fs.Stats;
export function lstatSync(path: string, options: { readonly throwIfNoEntry: false }): fs.Stats | undefined;
export function lstatSync(path: string, options?: { readonly throwIfNoEntry: false }): fs.Stats | undefined {
  return options === undefined ? fs.lstatSync(pathOfName(path)) : fs.lstatSync(pathOfName(path), options);
}

/** In nanoseconds, because the times in `Stats` are less exact. */
export function modifiedNs(path: string): bigint {
  return fs.lstatSync(pathOfName(path), { bigint: true }).mtimeNs;
}

export function existsSync(path: string): boolean {
  return fs.existsSync(pathOfName(path));
}

export const readdirSync = readNames;

export function readlinkSync(path: string): string {
  return textOfName(fs.readlinkSync(pathOfName(path), "buffer"));
}

/** The target of a link; undefined if the path is missing, or is no link. */
export function linkAt(path: string): string | undefined {
  const isNoLink = (error: unknown) => isMissing(error) || hasErrno(error, "EINVAL");
  return unless(isNoLink, () => readlinkSync(path));
}

/** The path after following all links. */
export function realpathSync(path: string): string {
  return textOfName(fs.realpathSync.native(pathOfName(path), "buffer"));
}

export function openSync(path: string, flags: number, mode?: number): number {
  return fs.openSync(pathOfName(path), flags, mode);
}

/**
 * Opens a regular file for reading. The helper's mounts refuse a device that a container puts there after the check, and
 * such a FIFO does not block.
 */
export function openRegularFile(path: string): number {
  if (!lstatSync(path).isFile()) throw new EngineError("invalid", `${JSON.stringify(path)} is not a regular file`);
  return openSync(path, fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK);
}

export function mkdirSync(path: string, options: { readonly mode: number; readonly recursive?: boolean }): void {
  fs.mkdirSync(pathOfName(path), options);
}

export function rmSync(path: string, options: { readonly recursive?: boolean; readonly force: true }): void {
  fs.rmSync(pathOfName(path), options);
}

export function renameSync(from: string, to: string): void {
  fs.renameSync(pathOfName(from), pathOfName(to));
}

export function copyFileSync(from: string, to: string, mode: number): void {
  fs.copyFileSync(pathOfName(from), pathOfName(to), mode);
}

export function linkSync(existing: string, path: string): void {
  fs.linkSync(pathOfName(existing), pathOfName(path));
}

export function symlinkSync(target: string, path: string): void {
  fs.symlinkSync(pathOfName(target), pathOfName(path));
}

export function chmodSync(path: string, mode: number): void {
  fs.chmodSync(pathOfName(path), mode);
}

export function chownSync(path: string, ...owner: Owner): void {
  fs.chownSync(pathOfName(path), ...owner);
}

export function lchownSync(path: string, ...owner: Owner): void {
  fs.lchownSync(pathOfName(path), ...owner);
}

export function utimesSync(path: string, ...times: Times): void {
  fs.utimesSync(pathOfName(path), ...times);
}

export function lutimesSync(path: string, ...times: Times): void {
  fs.lutimesSync(pathOfName(path), ...times);
}

export function enterDirectory(path: string): void {
  const fd = openSync(path, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY);
  try {
    changeDirectory(fd);
  } finally {
    fs.closeSync(fd);
  }
}
