// rsync skips a file whose size and modification time are unchanged. A program can keep both, so a move also compares
// inodes and their change times, which no program can set.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { runProgram } from "../user-paths/program.ts";

/**
 * A file that has changed in the last two seconds may change again within one tick of its file system's clock. It is left
 * out of the snapshot, so that the next scan lists it again. The same holds for files that `find` misses.
 *
 * A write to a mapped page changes the time only if the page was clean. The sync makes all pages clean.
 */
const scan = `set -e
data=$1 lists=$2 incremental=$3 live=$4
mkdir -p "$lists"; cd "$lists"
if [ "$incremental" = true ] && [ -e new ]; then mv new old; else : >old; fi
: >recent
(cd "$data" && find . -xdev -type f \\( -newerct '2 seconds ago' -fprint0 "$lists/recent" -o -printf '%i %C@ %p\\0' \\)) \\
  >found || [ "$live" = true ]
sort -z -S 32M -T . -o new found
comm -z -13 old new >found
cut -z -d ' ' -f 3- found >changed
cat recent >>changed
rm old found recent
[ "$live" = false ] || sync -f "$data"`;

interface ScanOptions {
  readonly directory: string;
  /** The directory for the snapshot and the list. */
  readonly lists: string;
  /** Lists only the files that differ from the previous scan. */
  readonly isIncremental: boolean;
  readonly isLive: boolean;
}

/** Writes the list of changed files. @returns whether it has any. */
export async function listChangedFiles(options: ScanOptions, signal: AbortSignal): Promise<boolean> {
  const { directory, lists, isIncremental, isLive } = options;
  // The programs of the script end with their namespace.
  const shell = ["unshare", "--pid", "--kill-child", "sh", "-c", scan, "sh"];
  await runProgram([...shell, directory, lists, String(isIncremental), String(isLive)], signal);
  return (await stat(changedListIn(lists))).size > 0;
}

export function changedListIn(lists: string): string {
  return join(lists, "changed");
}
