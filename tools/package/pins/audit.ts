// `audit.ts [DEBSECAN-OPTION...]` lists the vulnerabilities of the pins that Debian has fixed in their suite. Those of Go
// libraries do not fail it, because no pin can have the fix until Debian builds the program again.
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../run.ts";
import { parseSource, readPins, sourcesOf } from "./model.ts";

async function findVulnerabilities(suite: string, sources: readonly string[]): Promise<string> {
  using work = mkdtempDisposableSync(join(tmpdir(), "weft-audit-"));
  const records = Array.from(new Set(sources), parseSource).map(
    ({ name, version }) => `Package: ${name}\nStatus: install ok installed\nVersion: ${version}\n\n`,
  );
  writeFileSync(join(work.path, "status"), records.join(""));
  const options = ["--status=status", `--suite=${suite}`, "--only-fixed", "--format=simple"];
  return await run(work.path, "debsecan", ...options, ...process.argv.slice(2));
}

for (const [suite, pins] of Map.groupBy(readPins(), (pin) => pin.suite)) {
  const libraries = pins.flatMap(({ packages }) => packages[0].builtUsing);
  const inLibraries = await findVulnerabilities(suite, libraries);
  const inPackages = await findVulnerabilities(suite, pins.flatMap(sourcesOf));
  process.stdout.write(`Go libraries from ${suite}:\n${inLibraries || "none\n"}\n`);
  process.stdout.write(`Packages from ${suite}:\n${inPackages || "none\n"}\n`);
  if (inPackages !== "") process.exitCode = 1;
}
if (process.exitCode === 1) process.stdout.write("To get the packages' fixes, run: weft package --update-pins\n");
