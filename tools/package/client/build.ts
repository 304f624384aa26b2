// Makes the npm package of the client: `weft` for macOS, Windows and Linux, in plain JavaScript and without dependencies.
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { home, packageVersion } from "../../../src/lib/base/installation.ts";
import { runtimeModules } from "../npm-modules.ts";
import { normalize } from "../reproducible.ts";
import { billOfMaterials } from "../sbom.ts";

const name = "weft-client";
/** The npm packages whose code is in the program or in the dashboard's page. */
export const bundledPackages = [
  "b4a",
  "events-universal",
  "fast-fifo",
  "preact",
  "streamx",
  "tar-stream",
  "text-decoder",
  "yaml",
  "zod",
];

/** @returns the path of the archive. */
export function buildClient(output: string): string {
  const root = mkdtempSync(join(tmpdir(), `${name}-`));
  const run = (program: string, ...args: readonly string[]) =>
    execFileSync(program, args, { cwd: root, stdio: ["ignore", "ignore", "inherit"] });
  try {
    run(process.execPath, join(home, "tools/bundle.ts"), "--client", join(root, "lib"));
    cpSync(join(import.meta.dirname, "weft.cjs"), join(root, "weft.cjs"));
    cpSync(join(home, "LICENSE"), join(root, "LICENSE"));
    const licences = bundledPackages.map(
      (one) => `${one}\n\n${readFileSync(join(home, "node_modules", one, "LICENSE"))}`,
    );
    writeFileSync(join(root, "THIRD-PARTY-LICENSES"), licences.join("\n\n"));
    const manifest = {
      name,
      version: packageVersion(),
      description: "The weft command for laptops: it manages Weft hosts through the Docker API",
      license: "Apache-2.0",
      engines: { node: ">=26" },
      bin: { weft: "weft.cjs" },
    };
    writeFileSync(join(root, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
    const modules = runtimeModules().filter(({ path }) => bundledPackages.includes(path.replace("node_modules/", "")));
    writeFileSync(join(root, "sbom.cdx.json"), billOfMaterials(name, { modules, pins: [] }));
    normalize(root);
    run("npm", "pack", "--silent", `--pack-destination=${output}`);
    return join(output, `${name}-${manifest.version}.tgz`);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}
