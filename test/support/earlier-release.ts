import { existsSync, mkdtempDisposableSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { home } from "../../src/lib/base/installation.ts";
import { must } from "./doctor.ts";
import { command } from "./lab.ts";
import { takeLock } from "./machine-lock.ts";

/**
 * The sources of a commit in a temporary folder, with its own npm packages and this checkout's tools.
 * @param more further files or folders of the commit.
 */
export async function unpackRelease(
  commit: string,
  more: readonly string[] = [],
): Promise<Disposable & { readonly path: string }> {
  const tree = mkdtempDisposableSync(join(tmpdir(), "weft-release-"));
  const unpack = 'git -C "$0" archive "$1" $3 | tar -x -C "$2"; ln -s "$4" "$0/.weft" "$2"';
  const paths = ["package.json", "src", "tools", ...more].join(" ");
  await runScript(unpack, [home, commit, tree.path, paths, await installPackagesOf(commit)]);
  return tree;
}

/** Installs the packages of a commit's lockfile once, and returns their folder. Its Node is one of them. */
async function installPackagesOf(commit: string): Promise<string> {
  const folder = `${home}/.weft/tools/packages-${commit}`;
  await using _ = await takeLock(`packages-${commit}`);
  const install = `rm -rf "$2.new"; mkdir "$2.new"; cd "$2.new"
    git -C "$0" archive "$1" .npmrc package.json package-lock.json | tar -x
    npm ci --omit=dev --include=optional; mv "$2.new" "$2"`;
  if (!existsSync(folder)) await runScript(install, [home, commit, folder]);
  return `${folder}/node_modules`;
}

async function runScript(script: string, parameters: readonly string[]): Promise<void> {
  await must(command(["bash", "-eo", "pipefail", "-c", script, ...parameters], { timeoutMs: 600_000 }));
}

/**
 * Builds the weftd of an unpacked release, as its own launcher would. Each start from the sources would take four times
 * as long.
 * @returns the value for WEFTD_PROGRAM, a program that changes to the release's own Node.
 */
export async function buildDaemon({ path }: { readonly path: string }): Promise<string> {
  const program = join(path, "weftd.mjs");
  const node = join(path, `node_modules/node-linux-${process.arch}/bin/node`);
  await must(command([node, join(path, "tools/bundle.ts"), program, "an earlier release"]));

  const launcher = join(path, "launcher.mjs");
  const script = `const [node, program] = ${JSON.stringify([node, program])};
    process.execve(node, [node, ...process.execArgv, program, ...process.argv.slice(2)], process.env);`;
  await writeFile(launcher, script);
  return launcher;
}
