// The programs that the packages take from Debian, or from Ubuntu if they are built there.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { messageOf } from "../../src/base/errors.ts";
import { home } from "../../src/base/installation.ts";
import { type Architecture, glibcMinor, type Tree } from "./model.ts";
import { run } from "./run.ts";

export interface Source {
  readonly suite: string;
  readonly package: string;
}

export interface Program {
  readonly name: string;
  /** The first one that fits is taken. */
  readonly debian: readonly Source[];
  readonly ubuntu: Source;
  readonly versions: RegExp;
}

export const debianPrograms: readonly Program[] = [
  {
    name: "docker",
    debian: [{ suite: "trixie", package: "docker-cli" }],
    ubuntu: { suite: "here", package: "docker.io" },
    versions: /^/,
  },
  {
    name: "etcd",
    // Only data of the last versions of 3.5, which sid has, can go on to 3.6 (src/store/etcd/upgrade.ts).
    debian: ["sid", "trixie"].map((suite) => ({ suite, package: "etcd-server" })),
    ubuntu: { suite: "here", package: "etcd-server" },
    versions: /^3\.[45]\./,
  },
  {
    name: "restic",
    debian: [{ suite: "trixie", package: "restic" }],
    ubuntu: { suite: "here", package: "restic" },
    // Backups need 0.14 or newer. Ubuntu 22.04 has 0.12.
    versions: /^(0\.(1[4-9]|[2-9]\d)|[1-9]\d*)\./,
  },
];

/** Adds a program and its licence to the tree. */
export async function addProgram(program: Program, { tree, work }: { readonly tree: Tree; readonly work: string }) {
  await takeFirstThatFits(program, tree.architecture, (source) =>
    takeFrom(source, { program, tree, unpacked: join(work, `${program.name}-${source.suite}`) }),
  );
}

export function isUbuntu(): boolean {
  return /^UBUNTU_CODENAME=/m.test(readFileSync(process.env["OS_RELEASE"] ?? "/etc/os-release", "utf8"));
}

/**
 * Calls `take` with each source of a program until it succeeds.
 * @throws {Error} if none fits. An upgrade to a package without the program would remove it from the host.
 */
export async function takeFirstThatFits<T>(
  program: Program,
  architecture: Architecture,
  take: (source: Source) => Promise<T>,
): Promise<T> {
  const problems: string[] = [];
  for (const source of isUbuntu() ? [program.ubuntu] : program.debian) {
    try {
      return await take(source);
    } catch (error) {
      problems.push(`${source.suite}: ${messageOf(error).trim()}`);
    }
  }
  const missing = `found no ${program.name} for ${architecture.debian}: ${problems.join("; ")}`;
  throw new Error(isUbuntu() ? `${missing}. To use Debian's, run: weft package --container` : missing);
}

async function takeFrom(
  source: Source,
  { program, tree, unpacked }: { readonly program: Program; readonly tree: Tree; readonly unpacked: string },
): Promise<void> {
  const unpack = [join(home, "tools/debian-suite"), source.suite, unpacked, source.package];
  await run(home, "env", `ARCH=${tree.architecture.debian}`, ...unpack);
  const [file, manual] = [join(unpacked, "usr/bin", program.name), join(unpacked, "usr/share/doc", source.package)];
  const changelog = gunzipSync(readFileSync(join(manual, "changelog.Debian.gz"))).toString();
  const [, sourcePackage = "", version = ""] = /^(\S+) \((.+?)\)/.exec(changelog) ?? [];
  if (!program.versions.test(version)) throw new Error(`found version ${version}, expected ${program.versions}`);
  const needed = await neededGlibcMinor(file);
  if (needed > glibcMinor) throw new Error(`it needs glibc 2.${needed}, expected at most 2.${glibcMinor}`);
  cpSync(file, join(tree.root, "usr/lib/weft", program.name));
  const origin = `This is the distribution's build of its source package ${sourcePackage} ${version}, unchanged.`;
  const licence = readFileSync(join(manual, "copyright"), "utf8");
  writeFileSync(join(tree.root, `usr/share/doc/weft/copyright.${program.name}`), `${origin}\n\n${licence}`);
}

/** The N of the newest glibc 2.N whose symbols a program or library uses. */
export async function neededGlibcMinor(file: string): Promise<number> {
  const symbols = await run("/", "readelf", "--version-info", file);
  return Math.max(0, ...Array.from(symbols.matchAll(/Name: GLIBC_2\.(\d+)/g), ([, minor]) => Number(minor)));
}
