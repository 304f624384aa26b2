// Weft's lines in a hosts file. Each has a comment, by which it is found again.
import { appendFile, type FileHandle, readFile, realpath, stat, truncate, writeFile } from "node:fs/promises";
import { writeFileAtomic } from "../../../lib/base/atomic-file.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { fallbackIf, hasErrno, ifMissing } from "../../../lib/base/missing.ts";
import { getXattr, setXattr } from "../../kernel/files/mod.ts";

export const hostHostsFile = "/etc/hosts";

export interface HostsEntry {
  readonly address: IpAddress;
  readonly name: string;
}

/** The entries that a file should have. */
export interface HostsUpdate {
  readonly entries: readonly HostsEntry[];
  /** The domains whose present lines stay. */
  readonly keptDomains: readonly string[];
}

interface Change {
  readonly before: string;
  readonly after: string;
}

const comment = "# written by weftd";
/** It keeps any bytes of the other lines, and has one character for each. */
const encoding = "latin1";
const maxAttempts = 3;
/** Besides its owner and mode, these decide who may use a file. */
const accessAttributes = ["security.selinux", "system.posix_acl_access"];
/** Whoever creates a container chooses its names, and must not write other lines by them. */
const namePattern = /^[\w.-]{1,253}$/;

/** The text with exactly these lines of ours. New ones come after all others. Pure. */
export function withEntries(text: string, { entries, keptDomains }: HostsUpdate): string {
  const isReplaced = (line: string) =>
    line.endsWith(` ${comment}`) && !keptDomains.some((domain) => line.endsWith(`.${domain} ${comment}`));
  const { ours = [], others = [] } = Object.groupBy(text.split("\n"), (line) =>
    isReplaced(line.trimEnd()) ? "ours" : "others",
  );
  const kept = others.join("\n");

  const lines = entries
    .filter(({ name }) => namePattern.test(name))
    .map(({ address, name }) => `${address} ${name} ${comment}\n`);
  // Lines that others have appended stay below ours for as long as ours are right.
  if (ours.join("\n") === lines.join("").trimEnd()) return text;

  const needsLineEnd = lines.length > 0 && kept !== "" && !kept.endsWith("\n");
  return [kept, needsLineEnd ? "\n" : "", ...lines].join("");
}

/**
 * Writes the file only if it changes. Idempotent.
 * @throws {EngineError} `unavailable`; the other lines are as before then.
 */
export async function updateHostsFile(link: string, update: HostsUpdate): Promise<void> {
  try {
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const before = await readText(link);
      const after = withEntries(before, update);
      if (after === before || (await changeFile(link, { before, after }))) return;
    }
    throw new Error("another program keeps changing it");
  } catch (error) {
    throw new EngineError("unavailable", `cannot update the names in ${link}: ${messageOf(error)}`, { cause: error });
  }
}

function readText(path: string): Promise<string> {
  return readFile(path, encoding).catch(ifMissing(""));
}

/** @returns false, and writes nothing, if the file no longer has the text `before`. */
async function changeFile(link: string, change: Change): Promise<boolean> {
  // This creates a missing file, also at the end of a link.
  if (change.before === "") await appendFile(link, "", { mode: 0o644 });
  const path = await realpath(link);
  try {
    return await replaceFile(path, change);
  } catch (error) {
    // The file is a mount point, or its directory takes no other file.
    if (!hasErrno(error, "EBUSY", "EROFS", "ENOSPC")) throw error;
    return await overwriteFile(path, change);
  }
}

/** Readers find the old text or the new one, and never a part of a name. */
async function replaceFile(path: string, { before, after }: Change): Promise<boolean> {
  const { mode, uid, gid } = await stat(path);
  const temporary = `${path}.weft`;
  const overtaken = new Error("the file has changed");
  const prepare = async (file: FileHandle) => {
    await file.chown(uid, gid);
    await file.chmod(mode & 0o777);
    for (const name of accessAttributes) {
      const value = getXattr(path, name);
      if (value !== undefined) setXattr(temporary, name, value);
    }
    // Editors take no lock, so the last look comes after the long wait for the disk.
    await file.sync();
    if ((await readText(path)) !== before) throw overtaken;
  };
  const written = writeFileAtomic(path, Buffer.from(after, encoding), { temporary, flush: false, prepare });
  return await written.then(() => true, fallbackIf((error) => error === overtaken)(false));
}

/** The file is never emptied, and gets its new length first, so that a full disk costs it no line. */
async function overwriteFile(path: string, { before, after }: Change): Promise<boolean> {
  if ((await readText(path)) !== before) return false;
  try {
    await appendFile(path, "\n".repeat(Math.max(0, after.length - before.length)));
  } catch (error) {
    await truncate(path, before.length);
    throw error;
  }
  await writeFile(path, after, { encoding, flag: "r+" });
  await truncate(path, after.length);
  return true;
}

/** Removes all of Weft's lines from the host's file. Idempotent. */
export function removeHostsEntries(): Promise<void> {
  return updateHostsFile(hostHostsFile, { entries: [], keptDomains: [] });
}
