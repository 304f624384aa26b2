// `build.ts [DIRECTORY [ONLY]]` makes Debian packages of this checkout for amd64 and arm64, and an archive for npm. Each
// Debian package contains all programs, each built into one file, a Node of its own, and a docker command for hosts
// that have none. Apart from the checkout, nothing of this machine gets into the packages.
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import * as z from "zod";
import { home, packageVersion } from "../../src/base/installation.ts";
import { buildClient } from "./client/build.ts";
import { completionOf } from "./completion.ts";

const architectures = [
  { debian: "amd64", node: "x64" },
  { debian: "arm64", node: "arm64" },
] as const;
/** The directories of node_modules that a package needs. Everything else is in the built files. */
const modules = (cpu: string) => ["koffi", `@koromix/koffi-linux-${cpu}`, `node-linux-${cpu}`];

const manuals = [
  { name: "weft", section: 1, about: "one network for containers on many Linux hosts" },
  { name: "weftd", section: 8, about: "the daemon of Weft, which takes dockerd's options" },
] as const;

const here = join(home, "tools/package");
const say = (line: string) => process.stdout.write(`${line}\n`);
const run = (directory: string, command: string, ...args: readonly string[]) =>
  execFileSync(command, args, { cwd: directory, stdio: ["ignore", "ignore", "inherit"] });

/** Makes the files that are the same for every processor: the programs, their manuals, units and scripts. */
function buildCommon(root: string): void {
  const library = join(root, "usr/lib/weft");
  run(home, process.execPath, join(home, "tools/bundle.ts"), "--programs", join(library, "lib"));
  const files = [
    "tools/package/weft",
    "tools/package/weftd",
    "tools/package/node.sh",
    "tools/package/environment.sh",
    "tools/package/dpkg-hook",
    "tools/rootfs",
    "package.json",
  ];
  for (const name of files) cpSync(join(home, name), join(library, name));
  for (const unit of ["weftd.service", "weftd.socket", "weftd-docker.socket"]) {
    cpSync(join(here, "systemd", unit), join(root, "usr/lib/systemd/system", unit));
  }
  cpSync(join(here, "systemd/weft-generator"), join(root, "usr/lib/systemd/system-generators/weft-generator"));
  cpSync(join(here, "debian/dpkg.cfg"), join(root, "etc/dpkg/dpkg.cfg.d/weft"));
  cpSync(join(here, "needrestart/weft.conf"), join(root, "etc/needrestart/conf.d/weft.conf"));
  cpSync(join(here, "needrestart/weftd.service"), join(root, "etc/needrestart/restart.d/weftd.service"));
  mkdirSync(join(root, "etc/docker"));
  cpSync(join(here, "systemd/weft.default"), join(root, "etc/default/weft"));
  cpSync(join(home, "LICENSE"), join(root, "usr/share/doc/weft/copyright"));
  mkdirSync(join(root, "usr/bin"), { recursive: true });
  for (const name of ["weft", "weftd"]) symlinkSync(`../lib/weft/tools/package/${name}`, join(root, "usr/bin", name));
  // The programs need these modules to print their help texts here. Later each package gets those of its own processor.
  symlinkSync(join(home, "node_modules"), join(library, "node_modules"));
  const completions = join(root, "usr/share/bash-completion/completions");
  mkdirSync(completions, { recursive: true });
  for (const { name, section, about } of manuals) {
    const program = join(library, "lib", `${name}.mjs`);
    const help = execFileSync(process.execPath, [program, "--help"], { encoding: "utf8" });
    writeFileSync(join(completions, name), completionOf(name, help));
    const pages = join(root, "usr/share/man", `man${section}`);
    mkdirSync(pages, { recursive: true });
    const words = [
      "--no-info",
      `--name=${about}`,
      `--section=${section}`,
      `--output=${join(pages, `${name}.${section}`)}`,
    ];
    run(root, "help2man", ...words, `${process.execPath} ${program}`);
  }
  rmSync(join(library, "node_modules"));
  run(root, "gzip", "-9nr", "usr/share/man");
}

function buildFor({ debian, node }: (typeof architectures)[number], common: string, output: string): void {
  const work = mkdtempSync(join(tmpdir(), `weft-package-${debian}-`));
  try {
    const root = join(work, "root");
    cpSync(common, root, { recursive: true, verbatimSymlinks: true });
    installModules(modules(node), join(work, "npm"), join(root, "usr/lib/weft/node_modules"));
    // Node's headers and manuals are not needed.
    for (const part of ["include", "share", "CHANGELOG.md"])
      rmSync(join(root, `usr/lib/weft/node_modules/node-linux-${node}`, part), { recursive: true });

    addDocker(debian, join(work, "docker"), root);

    const control = join(root, "DEBIAN");
    mkdirSync(control);
    const kibibytes = execFileSync("du", ["-sk", "--exclude=DEBIAN", root], { encoding: "utf8" }).split("\t")[0] ?? "0";
    const fields = { VERSION: packageVersion(), ARCH: debian, SIZE: kibibytes };
    const template = readFileSync(join(here, "debian/control"), "utf8");
    const text = template.replace(/@(VERSION|ARCH|SIZE)@/g, (_, name: keyof typeof fields) => fields[name]);
    writeFileSync(join(control, "control"), text);
    for (const name of ["conffiles", "triggers"]) cpSync(join(here, "debian", name), join(control, name));
    for (const script of ["preinst", "postinst", "prerm", "postrm"]) {
      cpSync(join(here, "debian", script), join(control, script));
      chmodSync(join(control, script), 0o755);
    }
    run(root, "chmod", "-R", "go=rX", ".");
    const file = join(output, `weft_${packageVersion()}_${debian}.deb`);
    run(work, "dpkg-deb", "--root-owner-group", "-Zzstd", "-z9", "--build", root, file);
    say(file);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

const lockfile = z.object({ packages: z.record(z.string(), z.looseObject({ version: z.string() })) });

/**
 * Installs modules with the versions and checksums of the lockfile, whatever processor they are for. The processor is
 * left out of their entries, because the npm of Debian 13 does not know the option `--cpu`.
 */
function installModules(names: readonly string[], work: string, target: string): void {
  const locked = lockfile.parse(JSON.parse(readFileSync(join(home, "package-lock.json"), "utf8"))).packages;
  const entries = names.map((name) => {
    const entry = locked[`node_modules/${name}`];
    if (entry === undefined) throw new Error(`package-lock.json has no ${name}`);
    return { name, version: entry.version, integrity: entry["integrity"] };
  });
  const manifest = { dependencies: Object.fromEntries(entries.map(({ name, version }) => [name, version])) };
  const packages = Object.fromEntries(entries.map(({ name, ...entry }) => [`node_modules/${name}`, entry]));
  mkdirSync(work);
  cpSync(join(home, ".npmrc"), join(work, ".npmrc"));
  writeFileSync(join(work, "package.json"), JSON.stringify(manifest));
  writeFileSync(
    join(work, "package-lock.json"),
    JSON.stringify({ lockfileVersion: 3, packages: { "": manifest, ...packages } }),
  );
  run(work, "npm", "ci", "--no-audit", "--no-fund", "--loglevel=error");
  for (const name of names) cpSync(join(work, "node_modules", name), join(target, name), { recursive: true });
}

/**
 * Adds the docker command, from Debian or, on Ubuntu, from the engine's package. An Ubuntu's mirror often has the
 * packages of its own processor only.
 */
function addDocker(architecture: string, unpacked: string, root: string): void {
  const isUbuntu = /^UBUNTU_CODENAME=/m.test(readFileSync("/etc/os-release", "utf8"));
  const [suite, name] = isUbuntu ? ["here", "docker.io"] : ["trixie", "docker-cli"];
  const done = spawnSync(join(home, "tools/debian-suite"), [suite, unpacked, name], {
    env: { ...process.env, ARCH: architecture },
    stdio: ["ignore", "ignore", "inherit"],
  });
  if (done.status !== 0 && !isUbuntu) throw new Error(`cannot unpack the docker command for ${architecture}`);
  if (done.status !== 0) {
    say(`the package for ${architecture} has no docker command: its hosts need one of their own`);
    return;
  }
  cpSync(join(unpacked, "usr/bin/docker"), join(root, "usr/lib/weft/docker"));
  cpSync(join(unpacked, `usr/share/doc/${name}/copyright`), join(root, "usr/share/doc/weft/copyright.docker"));
}

/** Makes an archive for `npm install --global`, which also installs the packages that it depends on. */
function buildForNpm(output: string): void {
  run(home, process.execPath, join(home, "tools/bundle.ts"), "--programs", join(home, "lib"));
  run(home, "npm", "pack", "--silent", `--pack-destination=${output}`);
  say(join(output, `weft-${packageVersion()}.tgz`));
}

const [directory = "", only = ""] = process.argv.slice(2);
const output = resolve(directory || "dist");
mkdirSync(output, { recursive: true });
const common = mkdtempSync(join(tmpdir(), "weft-package-"));
try {
  buildCommon(common);
  for (const one of architectures) if (only === "" || only === one.debian) buildFor(one, common, output);
  if (only === "" || only === "npm") buildForNpm(output);
  if (only === "" || only === "client") say(buildClient(output));
} finally {
  rmSync(common, { recursive: true, force: true });
}
