// Makes a directory with Debian's HAProxy and all its libraries, which runs on any Linux. Packages have it, and run as a
// program this file makes a checkout's.
//
//   bin/haproxy   the command        libexec/haproxy   the program      lib/   its libraries and the dynamic loader
//   copyright     all licences       sources           the suite, then each source package as NAME=VERSION
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  realpathSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { messageOf } from "../../src/base/errors.ts";
import { haproxyDirectory, home } from "../../src/base/installation.ts";
import { isUbuntu, type Program, takeFirstThatFits } from "./debian-programs.ts";
import { type Architecture, architectures } from "./model.ts";
import { run } from "./run.ts";

const debianSuite = join(home, "tools/debian-suite");

const haproxy: Program = {
  name: "haproxy",
  // No stable release of Debian has 3.2. Fixes reach sid first.
  debian: ["sid", "forky"].map((suite) => ({ suite, package: "haproxy" })),
  ubuntu: { suite: "here", package: "haproxy" },
  // The releases with an even minor number have long-term support.
  versions: /^(3\.[2468]|[4-9]\.[02468])\./,
};

/** @param work a directory for temporary files. */
export async function addHaproxy(
  target: string,
  { architecture, work }: { readonly architecture: Architecture; readonly work: string },
): Promise<void> {
  const { suite, unpacked, sources } = await takeFirstThatFits(
    haproxy,
    architecture,
    async ({ suite, package: name }) => {
      const unpacked = join(work, `haproxy-${suite}`);
      await run(home, "env", `ARCH=${architecture.debian}`, debianSuite, suite, unpacked, `+${name}`);
      const sources = readFileSync(join(unpacked, ".sources"), "utf8");
      const [, version = ""] = /^haproxy=(.*)$/m.exec(sources) ?? [];
      if (!haproxy.versions.test(version)) throw new Error(`found version ${version}, expected ${haproxy.versions}`);
      return { suite, unpacked, sources };
    },
  );
  const program = join(unpacked, "usr/sbin/haproxy");
  const libraries = await neededLibraries(program, unpacked);
  const loader = [...libraries.keys()].find((name) => name.startsWith("ld-linux"));
  if (loader === undefined) throw new Error(`the libraries of ${program} include no dynamic loader`);
  for (const [name, file] of libraries) cpSync(file, join(target, "lib", name));
  symlinkSync(loader, join(target, "lib/haproxy"));
  cpSync(program, join(target, "libexec/haproxy"));
  cpSync(join(import.meta.dirname, "haproxy.sh"), join(target, "bin/haproxy"));
  writeFileSync(join(target, "sources"), `${suite}\n${sources}`);
  writeFileSync(join(target, "copyright"), copyrightText(unpacked, sources));
}

/** The files of the libraries that a program loads, directly or not, by the names under which it loads them. */
async function neededLibraries(program: string, root: string): Promise<ReadonlyMap<string, string>> {
  const libraries = new Map<string, string>();
  const files = [program];
  for (const file of files) {
    const dynamic = await run("/", "env", "LC_ALL=C", "readelf", "--dynamic", file);
    for (const [, name = ""] of dynamic.matchAll(/\(NEEDED\).*\[(.+)\]/g)) {
      if (libraries.has(name)) continue;
      const [path] = globSync(`usr/lib/*-linux-gnu/${name}`, { cwd: root });
      if (path === undefined) throw new Error(`${file} needs ${name}, which none of its packages has`);
      const library = realpathSync(join(root, path));
      libraries.set(name, library);
      files.push(library);
    }
  }
  return libraries;
}

function copyrightText(root: string, sources: string): string {
  const read = (path: string) => readFileSync(path, "utf8");
  const notices = new Set(globSync(join(root, "usr/share/doc/*/copyright")).toSorted().map(read));
  // Debian's notices only name the common licences, and other systems do not have these files.
  const common = new Set([...notices].join().match(/\/usr\/share\/common-licenses\/[\w.-]*\w/g));
  const origin = `HAProxy and its libraries are the distribution's builds of these source packages, unchanged:

${sources}
Whoever gave you Weft's packages has these source packages in the directory "source" beside them
(weft package --source). Debian's snapshot archive also keeps every version.
`;
  const texts = [...common].filter(existsSync).map((path) => `${path}:\n\n${read(path)}`);
  return [origin, ...notices, ...texts].join(`\n${"=".repeat(79)}\n\n`);
}

/** Downloads the exact source packages of what `addHaproxy` has put into `target`. */
export async function downloadHaproxySources(target: string, output: string): Promise<void> {
  const [suite = "", ...sources] = readFileSync(join(target, "sources"), "utf8").trim().split("\n");
  await run(home, debianSuite, suite, output, "--source", ...sources);
}

/** The directory appears complete or not at all. */
async function addToCheckout(): Promise<void> {
  const architecture = architectures.find(({ node }) => node === process.arch);
  if (architecture === undefined) throw new Error(`there is no HAProxy for the processor ${process.arch}`);
  mkdirSync(dirname(haproxyDirectory), { recursive: true });
  using work = mkdtempDisposableSync(`${haproxyDirectory}-`);
  const target = join(work.path, "new");
  mkdirSync(target);
  await addHaproxy(target, { architecture, work: work.path }).catch((error: unknown) => {
    if (!isUbuntu()) throw error;
    process.stderr.write("weft: found no HAProxy 3.2 for this Ubuntu, so proxies run the host's\n");
  });
  // Another run may have been faster.
  if (!existsSync(haproxyDirectory)) renameSync(target, haproxyDirectory);
}

if (import.meta.main) {
  await addToCheckout().catch((error: unknown) => {
    process.stderr.write(`weft: ${messageOf(error)}\n`);
    process.exitCode = 1;
  });
}
