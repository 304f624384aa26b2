import { spawnSync } from "node:child_process";
import { lstatSync } from "node:fs";
import { join } from "node:path";

/** The lines that git prints in a checkout; none if it fails. */
export function git(home: string, ...args: readonly string[]): readonly string[] {
  // Root runs checkouts that belong to a user, which git refuses unless they are declared safe.
  const options = [
    "--no-optional-locks",
    "-c",
    `safe.directory=${home.replace(/\/$/, "")}`,
    "-c",
    "core.quotePath=false",
  ];
  const done = spawnSync("git", [...options, ...args], { cwd: home, encoding: "utf8", maxBuffer: 1 << 28 });
  return done.status === 0 ? done.stdout.split("\n").filter((line) => line !== "") : [];
}

/** The checkout's files that git does not ignore, sorted. */
export function projectFiles(home: string): readonly string[] {
  const isFile = (file: string) => lstatSync(join(home, file), { throwIfNoEntry: false })?.isDirectory() === false;
  return [...new Set(git(home, "ls-files", "-co", "--exclude-standard"))]
    .filter(isFile)
    .sort((one, other) => (one < other ? -1 : 1));
}
