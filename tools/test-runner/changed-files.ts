import { git } from "../git.ts";

/**
 * The files that differ from the main branch at the point where this branch left it. This includes new files and
 * changes that are not committed. On a main branch without a remote, the changes begin with the last commit.
 */
export function changedFiles(home: string): readonly string[] {
  const isOnMain = git(home, "branch", "--show-current")[0] === "main";
  const bases = ["main@{upstream}", "origin/main", ...(isOnMain ? [] : ["main"]), "HEAD~"];
  const [since] = bases.values().flatMap((base) => git(home, "merge-base", "HEAD", base));
  const changed = since === undefined ? git(home, "ls-files") : git(home, "diff", "--name-only", "--no-renames", since);
  return [...changed, ...git(home, "ls-files", "-o", "--exclude-standard")];
}
