// Builds the packages that hosts need and a checkout does not have yet.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join, matchesGlob } from "node:path";
import { isUbuntu } from "../../lib/base/distribution.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { shell } from "../../lib/base/foreign-text.ts";
import { cacheDirectory, home } from "../../lib/base/installation.ts";
import { pathExists } from "../../lib/base/missing.ts";
import { isDenied } from "../../lib/base/paths.ts";
import { findProgram } from "../../lib/base/programs.ts";
import type { Remote } from "./model.ts";

export interface Build {
  readonly architecture: "amd64" | "arm64";
  readonly format: "deb" | "rpm" | "tar";
  readonly directory: string;
}

const platformScript = "uname -m; command -v apt-get || command -v dnf || :";

/** A checkout's `weft` also runs in a project's folder, whose own `dist` must get no packages. */
export function packagesOfCheckout(workingDirectory: string): string {
  const isOurs = workingDirectory === home || listFinished(join(workingDirectory, "dist")).length > 0;
  return isOurs ? "dist" : `${home}/dist`;
}

/** A build writes the checksums last, so a package that they do not list may be incomplete. */
function listFinished(directory: string): readonly string[] {
  const checksums = join(directory, "SHA256SUMS");
  if (!pathExists(checksums)) return [];
  const names = readFileSync(checksums, "utf8").match(/(?<= )weft[-_]\S+$/gm) ?? [];
  return names.filter((name) => pathExists(join(directory, name)));
}

/** A host with another processor gets no build. The install script refuses it later, with the reason. */
export async function findMissingBuilds(
  remotes: readonly Pick<Remote, "run">[],
  directory: string,
): Promise<readonly Build[]> {
  const finished = listFinished(directory);
  const missing = new Map<string, Build>();
  for (const remote of remotes) {
    const [machine = "", packageManager = ""] = (await remote.run(platformScript)).split("\n");
    if (machine !== "x86_64" && machine !== "aarch64") continue;
    const architecture = machine === "x86_64" ? "amd64" : "arm64";
    const format = formatFor(packageManager);
    const pattern = `weft[-_]*{${architecture},${machine}}.${format}*`;
    if (!finished.some((name) => matchesGlob(name, pattern))) missing.set(pattern, { architecture, format, directory });
  }
  return [...missing.values()];
}

function formatFor(packageManager: string): Build["format"] {
  if (packageManager.endsWith("/apt-get")) return "deb";
  return packageManager.endsWith("/dnf") ? "rpm" : "tar";
}

const means = { direct: "", sudo: ", with sudo", container: ", using a Docker container" } as const;

export function describeBuild({ architecture, format, directory }: Build): string {
  return `build the ${format} package for ${architecture} in ${directory}${means[chooseMeans(directory)]}`;
}

function chooseMeans(directory: string): keyof typeof means {
  // The packages bundle programs from Debian's archive. The HAProxy of Ubuntu 22.04 and 24.04 is too old.
  if (findProgram("apt-get") === undefined || isUbuntu()) return "container";
  // After `sudo ./weft demo` or `sudo ./weft package`, only root can write to these folders.
  return [cacheDirectory, directory].some(isDenied) ? "sudo" : "direct";
}

/** The command that makes a build on this computer. */
function buildCommand({ architecture, format, directory }: Build): readonly string[] {
  const command = [`${home}/weft`, "package", directory, "--only", architecture, "--format", format];
  const commands = { direct: command, sudo: ["sudo", ...command], container: [...command, "--container"] };
  return commands[chooseMeans(directory)];
}

/** Runs a build at the user's terminal, where it may ask for sudo's password. @throws {EngineError} if it fails. */
export async function runBuild(build: Build, signal: AbortSignal): Promise<void> {
  const command = buildCommand(build);
  const [program = "", ...args] = command;
  const [code] = await once(spawn(program, args, { stdio: "inherit", signal }), "close");
  if (code === 0) return;
  const line = command.map((word) => shell`${word}`).join(" ");
  const advice = "remove the cause above, or name the files of a release with --packages";
  throw new EngineError("unavailable", `no host was changed, because '${line}' has failed: ${advice}`);
}
