// Bundles each program into one file, because most of a start is needed to find, open and link a thousand modules, and
// until weftd has started, nobody answers containers that request names. The path of each source stands above its
// lines. (There is no source map, because it would cost a quarter of a second at every start: the library for the log
// requests its callers.)
//   bundle.ts OUTFILE MADE_OF       weftd for a checkout; the first line of the file is MADE_OF
//   bundle.ts --programs DIRECTORY  all programs and the dashboard's page, for a package that may be installed anywhere
import { mkdir, open, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type BuildOptions, build, type Plugin } from "esbuild";
import { programs, sourceCommit } from "../src/base/installation.ts";

const home = fileURLToPath(new URL("..", import.meta.url));

/**
 * Keeps the address of each source in a bundle for a checkout. The programs that weftd starts there are sources, and
 * base/installation.ts finds them from its own address.
 */
const ownAddress: Plugin = {
  name: "own-address",
  setup(plugins) {
    plugins.onLoad({ filter: /\/src\/.*\.ts$/ }, async ({ path }) => {
      const text = await readFile(path, "utf8");
      return { contents: text.replaceAll("import.meta.url", JSON.stringify(pathToFileURL(path).href)), loader: "ts" };
    });
  },
};

const shared: BuildOptions = {
  bundle: true,
  platform: "node",
  target: "node24",
  // Node runs `using` itself. esbuild's replacement keeps an error of one round of a loop, and throws it in the next.
  supported: { using: true },
  format: "esm",
  // koffi is a native library that must be found by its own path, and only checkouts use esbuild.
  external: ["koffi", "esbuild"],
  logLevel: "error",
};
/** CommonJS packages need `require`, which does not exist in an ES module. */
const requireLine =
  'import { createRequire as _createRequire } from "node:module"; const require = _createRequire(import.meta.url);';

/**
 * Writes a bundle in ASCII. With a single other letter, V8 would keep two bytes for each letter of the file, which is 6
 * MB for weftd.
 */
async function bundle(options: BuildOptions): Promise<void> {
  const { outputFiles = [] } = await build({ ...shared, ...options, write: false });
  for (const { path, text } of outputFiles) {
    await mkdir(dirname(path), { recursive: true });
    // In strings and regular expressions this means the same letter. In comments it does not matter.
    const asAscii = (letter: string) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`;
    await writeFile(path, text.replace(/[^\0-\x7f]/g, asAscii));
  }
}

async function bundleForCheckout(outfile: string, madeOf: string): Promise<void> {
  // Several processes may build the file at the same time, while others start from it. So each writes a file of its own
  // and moves the complete one into place.
  const fresh = `${outfile}.${process.pid}`;
  try {
    await bundle({
      entryPoints: [`${home}src/${programs.weftd}`],
      outfile: fresh,
      banner: { js: `// ${madeOf}\n${requireLine}` },
      plugins: [ownAddress],
    });
    // The file is synced first, because after a power cut an incomplete one would keep weftd from starting.
    await using file = await open(fresh, "r+");
    await file.sync();
    await rename(fresh, outfile);
  } finally {
    await rm(fresh, { force: true });
  }
}

async function bundlePrograms(directory: string): Promise<void> {
  await bundle({
    entryPoints: Object.entries(programs).map(([out, source]) => ({ out, in: `${home}src/${source}` })),
    outdir: directory,
    outExtension: { ".js": ".mjs" },
    banner: { js: requireLine },
  });
  await mkdir(`${directory}/page`, { recursive: true });
  // This is imported only here, so that the start of a checkout does not have to wait for it.
  const { buildPage } = await import("../src/ui/mod.ts");
  for (const [name, content] of await buildPage()) await writeFile(`${directory}/page/${name}`, content);
  await writeFile(`${directory}/commit`, sourceCommit());
}

const [first = "", second = ""] = process.argv.slice(2);
await (first === "--programs" ? bundlePrograms(second) : bundleForCheckout(first, second));
