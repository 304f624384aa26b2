// Builds Weft's packages for the tests, once for each state of the sources, and installs them.
import { createHash } from "node:crypto";
import { cpSync, existsSync, globSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { toolboxArchive } from "../../src/clients/lab/mod.ts";
import { home, packageVersion } from "../../src/lib/base/installation.ts";
import { previousRelease } from "../../src/lib/base/versions.ts";
import { installedVersion } from "../../tools/package/model.ts";
import type { BootedHost } from "../support/booted-host.ts";
import { command, succeeds } from "../support/lab.ts";
import { takeLock } from "../support/machine-lock.ts";

export const architecture = process.arch === "x64" ? "amd64" : "arm64";
/** The commits of the releases that upgrades are tested from, oldest first. */
export const releases = [
  "4e93dbd8",
  "23c88544",
  "ea60346b",
  "7028c83f",
  "3347a47b",
  "2b330f6b",
  "df743289",
  "65f3210c",
  "3c597170b",
] as const;
/** The release that mixes with this one in a swarm. */
export const previousCommit = "3c597170b";
/** Until the next release sets its version, a checkout has the previous one's, which `weft setup` would leave in place. */
export const upgradeOptions = packageVersion() === previousRelease ? "--yes --reinstall" : "--yes";
/** Release 0.8.0, the last one whose data root was /var/lib/weft. */
export const formerRootCommit = "65f3210c";
/** `installed/packages` and the README's steps build with the compression of releases. */
export const fastCompression = "DPKG_DEB_COMPRESSOR_LEVEL=1";

/** Runs a command that may use npm, whose own Node does not know the host's certificate authorities. */
export function runWithNpm(...words: readonly string[]): Promise<string> {
  const trust = "NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt";
  return succeeds(words.join(" "), () => command(["env", trust, ...words], { timeoutMs: 1_200_000 }));
}

/** The options of `weft package` for each choice of packages. */
const packageOptions = {
  deb: ["--only", architecture, "--format", "deb"],
  all: ["--only", architecture],
  "both-debs": ["--format", "deb"],
  client: ["--only", "client"],
} as const;

/** A test file keeps to the sources that it has begun with. */
let sourcesHash: Promise<string> | undefined;

async function hashSources(): Promise<string> {
  const sources = ["src", "tools/package", "tools/bundle.ts", "package.json", "package-lock.json"];
  const listed = await runWithNpm("git", "-C", home, "ls-files", "-co", "--exclude-standard", ...sources);
  const hash = createHash("sha256").update(installedVersion());
  for (const path of listed.split("\n").map((name) => join(home, name))) {
    if (existsSync(path) && !path.endsWith(".test.ts")) hash.update(path).update(readFileSync(path));
  }
  return hash.digest("hex").slice(0, 12);
}

/** The folder with this checkout's deb, all formats, each processor's deb or the client, and with the install script. */
export async function currentFolder(formats: keyof typeof packageOptions): Promise<string> {
  sourcesHash ??= hashSources();
  const prefix = `${home}/.weft/package-${await sourcesHash}`;
  if (formats === "deb" && existsSync(`${prefix}-all`)) return `${prefix}-all`;
  return await buildOnce(`${prefix}-${formats}`, async (output) => {
    const outdated = globSync(`${home}/.weft/package-*`).filter((path) => !path.startsWith(prefix));
    for (const path of outdated) rmSync(path, { recursive: true, force: true });
    await runWithNpm(fastCompression, `${home}/weft`, "package", ...packageOptions[formats], output);
  });
}

/** The deb of this checkout. */
export async function currentPackage(): Promise<string> {
  return debIn(await currentFolder("deb"));
}

/** The npm package with this checkout's client. */
export async function currentClient(): Promise<string> {
  return clientIn(await currentFolder("client"));
}

/** The deb of an earlier release, built from this repository's history. */
export async function releasedPackage(commit: (typeof releases)[number] = releases[0]): Promise<string> {
  return debIn(await buildRelease(commit, `release-${commit}`, onlyThisDeb(commit)));
}

/** The npm package with the client of an earlier release. */
export async function releasedClient(commit: (typeof releases)[number]): Promise<string> {
  return clientIn(await buildRelease(commit, `client-${commit}`, packageOptions.client));
}

function buildRelease(commit: string, name: string, options: readonly string[]): Promise<string> {
  return buildOnce(`${home}/.weft/tools/${name}`, async (output) => {
    const tree = mkdtempSync(join(tmpdir(), "weft-release-"));
    try {
      await runWithNpm("bash", "-ec", 'set -o pipefail; git -C "$0" archive "$1" | tar -x -C "$2"', home, commit, tree);
      await runWithNpm(fastCompression, `${tree}/weft`, "package", ...options, output);
    } finally {
      rmSync(tree, { recursive: true });
    }
  });
}

/** The options that leave out the other packages, as far as the release has them. */
function onlyThisDeb(commit: (typeof releases)[number]): readonly string[] {
  if (commit === "4e93dbd8") return [];
  return ["--only", architecture, ...(commit === "23c88544" ? [] : ["--format", "deb"])];
}

async function buildOnce(directory: string, build: (output: string) => Promise<void>): Promise<string> {
  await using _ = await takeLock(createHash("sha256").update(directory).digest("hex").slice(0, 16));
  if (!existsSync(directory)) {
    await build(`${directory}.new`);
    renameSync(`${directory}.new`, directory);
  }
  return directory;
}

function debIn(folder: string): string {
  return globSync(`${folder}/weft_*_${architecture}.deb`)[0] ?? "";
}

function clientIn(folder: string): string {
  return globSync(`${folder}/weft-client-*.tgz`)[0] ?? "";
}

/** Copies a folder of packages to /root/dist on a host, as docs/install.md says. */
export function copyPackages(host: BootedHost, folder: string): void {
  cpSync(folder, host.path("/root/dist"), { recursive: true });
}

/** Installs a deb with apt. It replaces one of the same version. Returns apt's output. */
export function install(host: BootedHost, file: string, options = ""): Promise<string> {
  return host.apt(`install --reinstall ${options} ${host.copyIn(file)}`);
}

/** Installs a deb on a host with `enginePackages`. apt would first read its lists for seconds. Returns dpkg's output. */
export function installWithDpkg(host: BootedHost, file: string): Promise<string> {
  return host.ok(`dpkg --install ${host.copyIn(file)} 2>&1`);
}

/** Runs the commands that the removal of a package has printed, which delete the data. */
export async function followRemovalNote(host: BootedHost, output: string): Promise<void> {
  const commands = output.match(/(?<=^ {2})(rm|dpkg-divert) .*/gm) ?? [];
  await host.ok([...new Set(commands)].join("\n"));
}

/** Purges the deb, and deletes the data as that says. */
export async function purgeWithData(host: BootedHost): Promise<void> {
  await followRemovalNote(host, await host.ok("apt-get -y purge weft 2>&1"));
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
