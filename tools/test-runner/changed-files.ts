import { spawnSync } from "node:child_process";

/**
 * The files that differ from the main branch at the point where this branch left it. This includes new files and
 * changes that are not committed. On a main branch without a remote, the changes begin with the last commit.
 */
export function changedFiles(home: string): readonly string[] {
  const git = (...args: readonly string[]) => {
    // Root runs checkouts that belong to a user, which git refuses unless they are declared safe.
    const safe = `safe.directory=${home.replace(/\/$/, "")}`;
    const done = spawnSync("git", ["-c", safe, ...args], { cwd: home, encoding: "utf8" });
    return done.status === 0 ? done.stdout.split("\n").filter((line) => line !== "") : [];
  };
  const isOnMain = git("branch", "--show-current")[0] === "main";
  const bases = ["main@{upstream}", "origin/main", ...(isOnMain ? [] : ["main"]), "HEAD~"];
  const [since] = bases.values().flatMap((base) => git("merge-base", "HEAD", base));
  const changed = since === undefined ? git("ls-files") : git("diff", "--name-only", since);
  return [...changed, ...git("ls-files", "-o", "--exclude-standard")];
}
