import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { writeFileAtomic } from "../../base/atomic-file.ts";
import { EngineError } from "../../base/errors.ts";
import { isOlder, parseVersion } from "./program.ts";

/**
 * Since this version a member reads the list of members from another place, which only the last versions of 3.5 keep
 * correct.
 */
const otherList = [3, 6, 0] as const;
const keepsBoth = [3, 5, 26] as const;
const remedy =
  "install etcd 3.5.26 or a later 3.5 on all managers first, or reinstall the previous version; docs/managers.md has another way";

/**
 * Whether etcd `version` can use the data that `before` has written. If it cannot, managers may lose their votes, and
 * removed ones may come back. Pure.
 *
 * @param before undefined: 3.5 or older, not known exactly.
 */
export function mayFollow(version: string, before: string | undefined): boolean {
  if (isOlder(parseVersion(version), otherList)) return true;
  return before !== undefined && !isOlder(parseVersion(before), keepsBoth);
}

/**
 * Checks whether this etcd can use a member's data, and notes its version before it does.
 * @throws {EngineError} `unavailable` if it cannot.
 */
export async function checkUpgrade(directory: string, version: string): Promise<void> {
  const note = join(directory, "version");
  // The note is empty if an earlier release wrote it on a full disk.
  const noted = await readFile(note, "utf8").catch(() => "");
  const before = noted || (await guessVersion(directory));
  if (before !== "none" && !mayFollow(version, before)) {
    const text = `etcd ${version} cannot use the data of etcd ${before ?? "3.5"}: ${remedy}`;
    throw new EngineError("unavailable", text);
  }
  if (noted !== version) await writeFileAtomic(note, version);
}

/** Guesses the version for data without a note: 3.6 and later name their version in it. */
async function guessVersion(directory: string): Promise<string | undefined> {
  const search = ["--quiet", "--text", "--fixed-strings", "storageVersion", join(directory, "data/member/snap/db")];
  return await promisify(execFile)("grep", search).then(
    () => otherList.join("."),
    ({ code }: { readonly code?: number }) => (code === 1 ? undefined : "none"),
  );
}
