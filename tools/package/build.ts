// `build.ts [DIRECTORY [ONLY [FORMAT [source]]]]` makes the packages of this checkout: a deb, an RPM and a tarball for each
// processor, the script that installs them, archives for npm, and the checksums of all these.
import { hash } from "node:crypto";
import { globSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { messageOf } from "../../src/base/errors.ts";
import { home, packageVersion } from "../../src/base/installation.ts";
import { buildClient } from "./client/build.ts";
import { formats } from "./formats.ts";
import { downloadHaproxySources } from "./haproxy.ts";
import { type Architecture, architectures } from "./model.ts";
import { run } from "./run.ts";
import { fillTemplate } from "./templates.ts";
import { buildTree } from "./tree.ts";

const [directory = "", only = "", onlyFormat = "", withSource = ""] = process.argv.slice(2);
const output = resolve(directory || "dist");
const say = (line: string) => process.stdout.write(`${line}\n`);

async function buildFor(architecture: Architecture): Promise<void> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), "weft-package-"));
  const tree = await buildTree(architecture, temporary.path);
  for (const [format, pack] of Object.entries(formats)) {
    if (onlyFormat !== "" && onlyFormat !== format) continue;
    const work = join(temporary.path, format);
    mkdirSync(work);
    say(await pack(tree, { work, output }));
  }
  if (withSource !== "") await downloadHaproxySources(join(tree.root, "usr/lib/weft/haproxy"), join(output, "source"));
}

/** Makes an archive for `npm install --global`, which also installs the packages that it depends on. */
async function buildForNpm(): Promise<void> {
  await run(home, process.execPath, "tools/bundle.ts", "--programs", join(home, "lib"));
  await run(home, "npm", "pack", "--silent", `--pack-destination=${output}`);
  say(join(output, `weft-${packageVersion()}.tgz`));
}

/** The checksums also cover the packages that earlier runs have written to the directory. */
function addInstaller(): void {
  fillTemplate("install.sh", { to: join(output, "install.sh") });
  const files = globSync("weft[-_]*.{deb,rpm,tar.gz,tgz}", { cwd: output }).toSorted();
  const lines = ["install.sh", ...files].map(
    (name) => `${hash("sha256", readFileSync(join(output, name)))}  ${name}\n`,
  );
  writeFileSync(join(output, "SHA256SUMS"), lines.join(""));
  for (const name of ["install.sh", "SHA256SUMS"]) say(join(output, name));
}

try {
  mkdirSync(output, { recursive: true });
  for (const one of architectures) if (only === "" || only === one.debian) await buildFor(one);
  const isWanted = (kind: string) => only === kind || (only === "" && onlyFormat === "");
  if (isWanted("npm")) await buildForNpm();
  if (isWanted("client")) say(buildClient(output));
  addInstaller();
} catch (error) {
  process.stderr.write(`weft: cannot build the packages: ${messageOf(error).trim()}\n`);
  process.exitCode = 1;
}
