// Builds Weft's Debian packages for the tests, once for each state of the sources, and installs them.
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { home } from "../../src/base/installation.ts";
import { toolboxArchive } from "../../src/lab/mod.ts";
import type { BootedHost } from "../support/booted-host.ts";
import { command, succeeds, takeTurn } from "../support/lab.ts";

export const architecture = process.arch === "x64" ? "amd64" : "arm64";
/** The commits of the releases that upgrades are tested from, oldest first. */
export const releases = ["4e93dbd8", "23c88544"] as const;

/** Runs a command that may use npm, whose own Node does not know the host's certificate authorities. */
export function runWithNpm(...words: readonly string[]): Promise<string> {
  const trust = "NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt";
  return succeeds(words.join(" "), () => command(["env", trust, ...words], { timeoutMs: 1_200_000 }));
}

/** The package of this checkout. */
export async function currentPackage(): Promise<string> {
  const sources = ["src", "tools/package", "tools/bundle.ts", "package.json", "package-lock.json"];
  const listed = await runWithNpm("git", "-C", home, "ls-files", "-co", "--exclude-standard", ...sources);
  const hash = createHash("sha256");
  for (const path of listed.split("\n").map((name) => join(home, name))) {
    if (existsSync(path) && !path.endsWith(".test.ts")) hash.update(path).update(readFileSync(path));
  }
  return await buildOnce(`${home}/.weft/package-${hash.digest("hex").slice(0, 12)}`, async (output) => {
    for (const old of globSync(`${home}/.weft/package-*`)) rmSync(old, { recursive: true });
    await runWithNpm(`${home}/weft`, "package", "--only", architecture, output);
  });
}

/** The package of an earlier release, built from this repository's history. */
export function releasedPackage(commit: (typeof releases)[number] = releases[0]): Promise<string> {
  return buildOnce(`${home}/.weft/tools/release-${commit}`, async (output) => {
    const tree = mkdtempSync(join(tmpdir(), "weft-release-"));
    try {
      await runWithNpm("bash", "-ec", 'set -o pipefail; git -C "$0" archive "$1" | tar -x -C "$2"', home, commit, tree);
      await runWithNpm(`${tree}/weft`, "package", output);
    } finally {
      rmSync(tree, { recursive: true });
    }
  });
}

async function buildOnce(directory: string, build: (output: string) => Promise<void>): Promise<string> {
  await using _ = await takeTurn(createHash("sha256").update(directory).digest("hex").slice(0, 16));
  if (!existsSync(directory)) {
    await build(`${directory}.new`);
    renameSync(`${directory}.new`, directory);
  }
  return globSync(`${directory}/weft_*_${architecture}.deb`)[0] ?? "";
}

/** Installs a package as the README says. It replaces one of the same version. Returns apt's output. */
export function install(host: BootedHost, file: string, options = ""): Promise<string> {
  return host.apt(`install --reinstall ${options} ${host.copyIn(file)}`);
}

/** The command of the image `toolbox`. It waits, and ends when it is asked to. */
const waits = '["sh", "-c", "trap exit TERM; sleep 100000 & wait"]';

/** Imports the image `toolbox`. `docker` is the command that reaches the engine. */
export async function importToolbox(host: BootedHost, docker = "docker"): Promise<void> {
  await host.ok(`${docker} import --change 'CMD ${waits}' ${host.copyIn(await toolboxArchive())} toolbox`);
}

/** Lists what a host has of Weft: files, units, groups, diversions, processes, links and rules. */
export const listRemains = `set +e
  find /etc /usr /var/lib /var/log /var/cache /run /sys/fs/cgroup -iname '*weft*' -prune -not -path '/var/lib/dpkg/*' -print
  find /etc /usr /var/lib /run -maxdepth 5 -lname '*weft*'
  systemctl list-units --no-legend | grep weft
  getent group weft
  dpkg-divert --list | grep weft
  grep -a weft /proc/self/mounts /proc/net/unix
  grep -l /weftd.service /proc/[0-9]*/cgroup
  nft list ruleset 2>/dev/null | grep weft
  ip link 2>/dev/null | grep weft
  true`;
