// Debian hosts as they are after their installation, booted with systemd in namespaces of their own
// (tools/hosts/booted-host). The hosts of one group share a network that has no route to anywhere else.

import { hash } from "node:crypto";
import { copyFileSync, existsSync, linkSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { home } from "../../src/lib/base/installation.ts";
import { addCollector, collectNow } from "./diagnostics.ts";
import { daemonStateScript, kernelStateScript } from "./host-state.ts";
import { command, eventually, type Result, succeeds } from "./lab.ts";
import { takeLock } from "./machine-lock.ts";

export type Suite = "bookworm" | "trixie";

/** The packages that Weft depends on. A test of something else than the first installation gives them to `boot`. */
export const enginePackages = "containerd runc nftables netbase iproute2 procps tini rsync libatomic1";
/** With these, a Debian 13 runs Docker from its first boot. */
export const dockerPackages = `${enginePackages} docker-cli restic docker.io`;

const cache = `${home}/.weft/tools/booted`;
const aptArchives = "var/cache/apt/archives";
/** With these options apt fails before it changes anything, if it would have to download a package. */
const withoutDownloads = "-o Dir::Bin::Methods::http=false -o Dir::Bin::Methods::https=false";
const refusedDownload = /^E: The method 'https?' is explicitly disabled/m;
const timeoutMs = 900_000;

/** The scripts that print a host's state after a failure, by the names of their files. */
export const stateScripts = {
  "kernel.txt": kernelStateScript("/run/weft/exec"),
  // A request to the socket would start a weftd that the test has stopped.
  "daemon.txt": `systemctl is-active weftd; ${daemonStateScript("/run/weft/docker.sock")}`,
  "journal.log": "journalctl --no-pager --output short-iso-precise",
};

/** A group of hosts. Disposing it ends and deletes them. */
export class BootedHosts implements AsyncDisposable {
  readonly #directory: string;
  readonly #turn: AsyncDisposable;
  readonly #collector = addCollector(() => this.#readState());

  private constructor(directory: string, turn: AsyncDisposable) {
    this.#directory = directory;
    this.#turn = turn;
  }

  static async open(name: string): Promise<BootedHosts> {
    const group = new BootedHosts(`/var/tmp/weft-booted-${name}`, await takeLock(`booted-${name}`));
    // A run that was killed has left its hosts.
    await group.#removeAll();
    return group;
  }

  /**
   * Boots a new host. Hosts get their addresses in the order of the calls, which must not overlap.
   *
   * @param packages Debian packages that it has, without those that they recommend. Only the first host installs them.
   * Later ones, also in later runs, are copies of its archive. Each list takes half a gigabyte, so tests should share them.
   * @param prepare A script that runs before they are installed.
   */
  async boot(name: string, suite: Suite, packages = "", prepare = ""): Promise<BootedHost> {
    if (packages === "") return await this.#up(name, { suite, base: suite });
    const base = `${suite}-${hash("sha256", packages + prepare).slice(0, 12)}`;
    {
      await using _ = await takeLock(`booted-${base}`);
      if (!existsSync(`${cache}/${base}.tar`)) {
        const host = await this.#up(name, { suite, base: suite });
        await host.ok(prepare);
        await host.apt(`install --no-install-recommends ${packages}`);
        await succeeds(`saving ${name}`, () => this.#tool("save", name, base));
        // The first run must test the same kind of host as later ones.
        await host.destroy();
      }
    }
    return await this.#up(name, { suite, base });
  }

  async #up(name: string, { suite, base }: { readonly suite: Suite; readonly base: string }): Promise<BootedHost> {
    const said = await succeeds(`booting ${name}`, () => this.#tool("up", name, base));
    const address = /[\d.]+$/.exec(said)?.[0] ?? "";
    const tool: Tool = (verb, ...words) => this.#tool(verb, name, ...words);
    return new BootedHost({ suite, address, root: join(this.#directory, name, "root"), tool });
  }

  #tool(...words: readonly string[]): Promise<Result> {
    const settings = [`BOOTED_HOSTS=${this.#directory}`, `BOOTED_BASES=${cache}`];
    return command(["env", ...settings, `${home}/tools/hosts/booted-host`, ...words], { timeoutMs });
  }

  #names(): readonly string[] {
    return existsSync(this.#directory) ? readdirSync(this.#directory) : [];
  }

  async #readState(): Promise<Record<string, string>> {
    const files: Record<string, string> = {};
    for (const name of this.#names())
      for (const [file, script] of Object.entries(stateScripts))
        files[`${name}-${file}`] = (await this.#tool("run", name, ...shell(script))).output;
    return files;
  }

  async #removeAll(): Promise<void> {
    await Promise.all(this.#names().map((name) => succeeds(`removing ${name}`, () => this.#tool("destroy", name))));
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _ = this.#turn;
    using _collector = this.#collector;
    await collectNow(() => this.#readState());
    await this.#removeAll();
  }
}

type Tool = (verb: string, ...words: readonly string[]) => Promise<Result>;

interface HostOptions {
  readonly suite: Suite;
  readonly address: string;
  /** The directory with the host's files. */
  readonly root: string;
  readonly tool: Tool;
}

export class BootedHost {
  readonly address: string;
  readonly #options: HostOptions;

  constructor(options: HostOptions) {
    this.address = options.address;
    this.#options = options;
  }

  /** Runs a bash script as root. It ends at the first command that fails. */
  run(script: string): Promise<Result> {
    return this.#options.tool("run", ...shell(script));
  }

  /** Runs a script that has to succeed. Returns its output. */
  ok(script: string): Promise<string> {
    return succeeds(script, () => this.run(script));
  }

  /** Runs a script that has to succeed with this machine's network, for downloads. */
  download(script: string): Promise<string> {
    return succeeds(script, () => this.#options.tool("fetch", ...shell(script)));
  }

  /** Waits until a script succeeds and prints this. */
  async until(script: string, expected: string | RegExp): Promise<void> {
    await eventually(
      `${script} prints ${expected}`,
      async () => {
        const { code, stdout } = await this.run(script);
        return code === 0 && (typeof expected === "string" ? stdout.trim() === expected : expected.test(stdout));
      },
      { timeoutMs: 180_000 },
    );
  }

  /** Runs `apt-get -y` with these words, after downloading what it needs. Returns all its output. */
  async apt(words: string): Promise<string> {
    // A prefetch costs seconds, also if earlier hosts have downloaded everything.
    sharePackages(this.#keptPackages(), this.path(aptArchives));
    const attempt = await this.run(`apt-get -y ${withoutDownloads} ${words} 2>&1`);
    if (!refusedDownload.test(attempt.output)) return await succeeds(`apt-get ${words}`, async () => attempt);

    await this.prefetch(words);
    return await this.ok(`apt-get -y ${words} 2>&1`);
  }

  /** Downloads the packages for an `apt-get` command. They are kept for other hosts of the suite. */
  async prefetch(words: string): Promise<void> {
    const [kept, archives] = [this.#keptPackages(), this.path(aptArchives)];
    sharePackages(kept, archives);
    // The package lists are as old as the suite's archive.
    await this.download(`apt-get -qy -d ${words} || { apt-get -q update; apt-get -qy -d ${words}; }`);
    sharePackages(archives, kept);
  }

  #keptPackages(): string {
    const directory = join(cache, this.#options.suite);
    mkdirSync(directory, { recursive: true });
    return directory;
  }

  /** The path of one of its files on this machine. /run is not there. */
  path(inside: string): string {
    return join(this.#options.root, inside);
  }

  write(inside: string, text: string): void {
    mkdirSync(dirname(this.path(inside)), { recursive: true });
    writeFileSync(this.path(inside), text);
  }

  /** Copies a file into a directory of the host. Returns its path there. */
  copyIn(file: string, directory = "/opt"): string {
    const inside = join(directory, basename(file));
    mkdirSync(this.path(directory), { recursive: true });
    copyFileSync(file, this.path(inside));
    return inside;
  }

  /** The id of its systemd, as this machine sees it. */
  async pid(): Promise<number> {
    return Number(await succeeds("pid", () => this.#options.tool("pid")));
  }

  /** The name of the network namespace with its gateway, which all hosts of the group share. */
  router(): Promise<string> {
    return succeeds("router", () => this.#options.tool("router"));
  }

  async reboot(): Promise<void> {
    await succeeds("reboot", () => this.#options.tool("reboot"));
  }

  /** Ends it without a shutdown, and deletes its files. */
  async destroy(): Promise<void> {
    await succeeds("destroy", () => this.#options.tool("destroy"));
  }
}

function shell(script: string): readonly string[] {
  return ["env", "DEBIAN_FRONTEND=noninteractive", "bash", "-ec", `cd /root\n${script}`];
}

function sharePackages(from: string, to: string): void {
  for (const name of readdirSync(from).filter((one) => one.endsWith(".deb") && !existsSync(join(to, one)))) {
    try {
      linkSync(join(from, name), join(to, name));
    } catch (error) {
      // Another test was faster, or the directories are on two disks. apt then downloads the package.
      if (!["EEXIST", "EXDEV"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    }
  }
}
