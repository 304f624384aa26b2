import { hash } from "node:crypto";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Writes SHA256SUMS. It also covers the packages that earlier builds have written to the directory. */
export function writeChecksums(directory: string): void {
  const files = globSync("weft[-_]*.{deb,rpm,tar.gz,tgz,cdx.json}", { cwd: directory }).toSorted();
  const lines = ["install.sh", ...files].map(
    (name) => `${hash("sha256", readFileSync(join(directory, name)))}  ${name}\n`,
  );
  writeFileSync(join(directory, "SHA256SUMS"), lines.join(""));
}
