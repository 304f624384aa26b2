// Names the state of a checkout, and copies it, so that edits do not reach a running suite.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  chownSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { takeLock } from "../../test/support/machine-lock.ts";
import { git, projectFiles } from "../git.ts";

export interface Source {
  /** Covers every file that git does not ignore, and the variables that change what tests do. */
  readonly digest: string;
  /** The commit, with "+" if there are changes. */
  readonly commit: string;
}

export const testVariables = /^(WEFTD?_(?!LAB|DEBIAN_MIRROR)|SHOP_|(CASES|ENTRIES|FAULT|FULL_LINE_S|SEED|UPDATES)$)/;

export function readSource(home: string, environment: NodeJS.ProcessEnv): Source {
  const variables = Object.entries(environment).filter(([name]) => testVariables.test(name));
  const digest = hashOf(JSON.stringify([[...hashFiles(home)], variables.sort()]));
  const [commit = ""] = git(home, "rev-parse", "--short=8", "HEAD");
  return { digest, commit: git(home, "status", "--porcelain").length === 0 ? commit : `${commit}+` };
}

const hashOf = (content: string | Buffer) => createHash("sha256").update(content).digest("hex").slice(0, 16);

function hashFiles(home: string): ReadonlyMap<string, string> {
  return new Map(
    projectFiles(home).map((file) => {
      const path = `${home}${file}`;
      const stats = lstatSync(path);
      return [
        file,
        `${stats.mode & 0o100} ${hashOf(stats.isSymbolicLink() ? readlinkSync(path) : readFileSync(path))}`,
      ];
    }),
  );
}

/** The folders of .weft that a copy shares with its checkout. */
const sharedFolders = ["tools", "failures"];
const maxCopies = 8;

/**
 * Makes .weft/copies/N equal to the checkout, and holds it until the result is disposed of. The next run uses it again,
 * because the compilers' caches go by path.
 */
export async function openCopy(home: string): Promise<AsyncDisposable & { readonly home: string }> {
  const names = Array.from({ length: maxCopies }, (_, index) => `copy/${hashOf(home)}/${index}`);
  await using held = new AsyncDisposableStack();
  const { name } = held.use(await takeLock(...names));
  const copy = `${home}.weft/copies/${names.indexOf(name)}/`;
  mkdirSync(`${copy}.weft`, { recursive: true });
  // A run without sudo may have made the folder, and git refuses that of another user.
  if (process.getuid?.() === 0) chownSync(copy, 0, 0);
  shareHistory(home, copy);
  copyFiles(home, copy);
  copyPackages(home, copy);
  for (const folder of sharedFolders) {
    mkdirSync(`${home}.weft/${folder}`, { recursive: true });
    if (!existsSync(`${copy}.weft/${folder}`)) symlinkSync(`../../../${folder}`, `${copy}.weft/${folder}`);
  }
  return Object.assign(held.move(), { home: copy });
}

/** Tests build earlier releases from the history. */
function shareHistory(home: string, copy: string): void {
  const [objects] = git(home, "rev-parse", "--path-format=absolute", "--git-path", "objects");
  const script = `rm -rf .git; git init -q; echo "$0" >.git/objects/info/alternates
    [ ! -e "$0/../shallow" ] || cp "$0/../shallow" .git; git update-ref HEAD "$1"; git read-tree HEAD`;
  execFileSync("sh", ["-ec", script, objects ?? "", ...git(home, "rev-parse", "HEAD")], {
    cwd: copy,
    env: { PATH: process.env["PATH"] },
    stdio: "pipe",
  });
}

function copyFiles(home: string, copy: string): void {
  const [wanted, found] = [hashFiles(home), hashFiles(copy)];
  for (const [file, hash] of found) if (wanted.get(file) !== hash) rmSync(`${copy}${file}`);
  for (const [file, hash] of wanted) {
    if (found.get(file) === hash) continue;
    // The path may have been a folder.
    rmSync(`${copy}${file}`, { recursive: true, force: true });
    cpSync(`${home}${file}`, `${copy}${file}`, { verbatimSymlinks: true });
  }
}

/** tools/setup.sh notes the installed lockfile in node_modules/.weft-lock. */
function copyPackages(home: string, copy: string): void {
  const script = `! cmp -s "$0/.weft-lock" node_modules/.weft-lock || exit 0
    rm -rf node_modules .weft/packages
    cp -al "$0/." .weft/packages 2>/dev/null || { rm -rf .weft/packages; cp -a "$0/." .weft/packages; }
    mv .weft/packages node_modules`;
  execFileSync("sh", ["-ec", script, `${home}node_modules`], { cwd: copy, stdio: "pipe" });
}
