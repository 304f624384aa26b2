// Makes the copy of the sources that counts what runs.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { home } from "../../src/lib/base/installation.ts";
import { type CounterLayout, sizeOf } from "./counters.ts";
import { type FileCoverageData, instrumentModule } from "./istanbul.ts";
import { coveragePaths } from "./paths.ts";

export interface MeasuredFile {
  /** The source that was measured. The file may have changed or gone by the time of the report. */
  readonly text: string;
  /** The positions of statements, functions and branches. */
  readonly positions: FileCoverageData;
  readonly layout: CounterLayout;
}

/** Tests, their helpers, generated code, and what runs in a browser. */
const unmeasured =
  /\.test\.ts$|\.d\.ts$|\/(testing|fake)[^/]*\.ts$|\/(testing|testdata)\/|^lib\/wire\/gen\/|^clients\/ui\/page\//;
const runtime = fileURLToPath(new URL("counters.ts", import.meta.url));
/** The function with a file's positions and counters, which Istanbul puts before its code. */
const preamble = /^function (cov_\w+)\(\) \{\n[\s\S]*?\n\}\n/m;

/**
 * Adds counters to one TypeScript file. Pure.
 * @param counters the file with the counters, and the index of the first one that is free.
 */
export function instrument(
  path: string,
  text: string,
  counters: { readonly path: string; readonly first: number },
): MeasuredFile & { readonly code: string } {
  const { code, positions } = instrumentModule(path, text);
  const layout = {
    first: counters.first,
    statements: Object.keys(positions.s).length,
    functions: Object.keys(positions.f).length,
    branches: Object.values(positions.b).map((arms) => arms.length),
  };
  const shared = (_all: string, name: string) =>
    `import { openCounters as ${name}_open } from ${JSON.stringify(runtime)};
const ${name} = ${name}_open(${JSON.stringify(counters.path)}, ${JSON.stringify(layout)});\n`;
  return { text, positions, layout, code: code.replace(preamble, shared) };
}

/**
 * Instruments the sources, unless they are the same as in the last run, whose counts are then kept.
 * @returns the variables with which processes count.
 */
export function prepareCoverage(): Readonly<Record<string, string>> {
  const names = globSync("**/*.ts", { cwd: `${home}/src` }).filter((name) => !unmeasured.test(name));
  const sources = new Map(names.sort().map((name) => [name, readFileSync(`${home}/src/${name}`, "utf8")]));
  const tools = [`${home}/package-lock.json`, `${home}/tools/bundle.ts`, runtime, import.meta.filename];
  const madeOf = [home, ...tools.map((path) => readFileSync(path, "utf8")), ...sources];
  const digest = createHash("sha256").update(JSON.stringify(madeOf)).digest("hex");
  if (!existsSync(coveragePaths.digest) || readFileSync(coveragePaths.digest, "utf8") !== digest) {
    rmSync(coveragePaths.directory, { recursive: true, force: true });
    writeCopy(sources);
    execFileSync(process.execPath, [`${home}/tools/bundle.ts`, coveragePaths.weftd, digest, coveragePaths.sources]);
    writeFileSync(coveragePaths.digest, digest);
  }
  return {
    WEFT_COVERAGE: coveragePaths.directory,
    // npm gets the option too, and the machine's Node may be too old for it.
    PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`,
    NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import=${new URL("register.ts", import.meta.url)}`,
  };
}

function writeCopy(sources: ReadonlyMap<string, string>): void {
  const files: MeasuredFile[] = [];
  let first = 0;
  for (const [name, text] of sources) {
    const { code, ...file } = instrument(`${home}/src/${name}`, text, { path: coveragePaths.counters, first });
    mkdirSync(dirname(`${coveragePaths.sources}/${name}`), { recursive: true });
    writeFileSync(`${coveragePaths.sources}/${name}`, code);
    files.push(file);
    first += sizeOf(file.layout);
  }
  writeFileSync(coveragePaths.layout, JSON.stringify(files));
  writeFileSync(coveragePaths.counters, new Float64Array(first));
}
