import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { home } from "../../src/lib/base/installation.ts";
import { must } from "./doctor.ts";
import { command } from "./lab.ts";

/**
 * The sources of a commit in a temporary folder, with this checkout's dependencies and tools.
 * @param more further files or folders of the commit.
 */
export async function unpackRelease(
  commit: string,
  more: readonly string[] = [],
): Promise<Disposable & { readonly path: string }> {
  const tree = mkdtempDisposableSync(join(tmpdir(), "weft-release-"));
  const unpack = 'git -C "$0" archive "$1" $3 | tar -x -C "$2"; ln -s "$0"/{node_modules,.weft} "$2"';
  const paths = ["package.json", "src", "tools", ...more].join(" ");
  await must(command(["bash", "-eo", "pipefail", "-c", unpack, home, commit, tree.path, paths]));
  return tree;
}

/**
 * Builds the weftd of an unpacked release, as its own launcher would. Each start from the sources would take four times
 * as long.
 * @returns the value for WEFTD_PROGRAM.
 */
export async function buildDaemon({ path }: { readonly path: string }): Promise<string> {
  const program = join(path, "weftd.mjs");
  await must(command([process.execPath, join(path, "tools/bundle.ts"), program, "an earlier release"]));
  return program;
}
