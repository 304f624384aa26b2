// Makes the files of an installation. Apart from the checkout, nothing of this machine gets into them.
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { home } from "../../src/base/installation.ts";
import { completionOf } from "./completion.ts";
import { addProgram, debianPrograms } from "./debian-programs.ts";
import { addHaproxy } from "./haproxy.ts";
import type { Architecture, Tree } from "./model.ts";
import { addNativeModules, libraryLicences } from "./npm-modules.ts";
import { run } from "./run.ts";
import { fillTemplate } from "./templates.ts";

const commands = [
  { name: "weft", section: 1, about: "one network for containers on many Linux hosts" },
  { name: "weftd", section: 8, about: "the daemon of Weft, which takes dockerd's options" },
] as const;

/** The files of the checkout that have the same path below /usr/lib/weft. */
const libraryFiles = [
  ...["weft", "weftd", "node.sh", "environment.sh"].map((name) => `tools/package/${name}`),
  "tools/rootfs",
  "package.json",
];

/** The other files of this folder, with their places. */
const placedFiles = [
  ["dpkg-hook", "usr/lib/weft/tools/package/dpkg-hook"],
  ["check-successor", "usr/lib/weft/tools/package/check-successor"],
  ["uninstall", "usr/lib/weft/uninstall"],
  ["systemd/weftd.service", "usr/lib/systemd/system/weftd.service"],
  ["systemd/weftd.socket", "usr/lib/systemd/system/weftd.socket"],
  ["systemd/weftd-docker.socket", "usr/lib/systemd/system/weftd-docker.socket"],
  ["systemd/weft-generator", "usr/lib/systemd/system-generators/weft-generator"],
  ["systemd/weft.default", "etc/default/weft"],
  ["debian/dpkg.cfg", "etc/dpkg/dpkg.cfg.d/weft"],
  ["needrestart/weft.conf", "etc/needrestart/conf.d/weft.conf"],
  ["needrestart/weftd.service", "etc/needrestart/restart.d/weftd.service"],
] as const;

/** @param work an empty directory, which gets the tree. */
export async function buildTree(architecture: Architecture, work: string): Promise<Tree> {
  const tree = { root: join(work, "root"), architecture };
  addScripts(tree.root);
  // All steps end before a failure is reported, because the caller then deletes their directory.
  const steps = await Promise.allSettled([
    addBuiltPrograms(tree.root, join(work, "built")),
    addNativeModules(tree, join(work, "npm")),
    ...debianPrograms.map((program) => addProgram(program, { tree, work })),
    addHaproxy(join(tree.root, "usr/lib/weft/haproxy"), { architecture, work }),
  ]);
  for (const step of steps) if (step.status === "rejected") throw step.reason;
  await run(tree.root, "chmod", "-R", "go=rX", ".");
  return tree;
}

function addScripts(root: string): void {
  for (const name of libraryFiles) cpSync(join(home, name), join(root, "usr/lib/weft", name));
  for (const [name, place] of placedFiles) fillTemplate(name, { to: join(root, place) });
  mkdirSync(join(root, "etc/docker"));
  mkdirSync(join(root, "usr/bin"));
  // These are no links, because SELinux chooses a service's domain by the place of its program.
  for (const { name } of commands) {
    const script = `#!/bin/sh\nexec /usr/lib/weft/tools/package/${name} "$@"\n`;
    writeFileSync(join(root, "usr/bin", name), script, { mode: 0o755 });
  }
  cpSync(join(home, "LICENSE"), join(root, "usr/share/doc/weft/copyright"));
  writeFileSync(join(root, "usr/share/doc/weft/copyright.libraries"), libraryLicences());
}

/** Adds the programs, each built into one file, and the manuals and completions that their help texts give. */
async function addBuiltPrograms(root: string, work: string): Promise<void> {
  await run(home, process.execPath, "tools/bundle.ts", "--programs", join(work, "lib"));
  cpSync(join(work, "lib"), join(root, "usr/lib/weft/lib"), { recursive: true });
  // To print their help here, the programs need the modules of this machine's processor.
  for (const name of ["node_modules", "package.json"]) symlinkSync(join(home, name), join(work, name));
  const completions = join(root, "usr/share/bash-completion/completions");
  mkdirSync(completions, { recursive: true });
  for (const { name, section, about } of commands) {
    const program = join(work, "lib", `${name}.mjs`);
    const help = name === "weft" ? ["--help", "--all"] : ["--help"];
    writeFileSync(join(completions, name), completionOf(name, await run(work, process.execPath, program, ...help)));
    const pages = join(root, "usr/share/man", `man${section}`);
    mkdirSync(pages, { recursive: true });
    const words = ["--no-info", `--name=${about}`, `--section=${section}`, `--output=${name}.${section}`];
    await run(pages, "help2man", ...words, `--help-option=${help.join(" ")}`, `${process.execPath} ${program}`);
  }
  await run(root, "gzip", "-9nr", "usr/share/man");
}
