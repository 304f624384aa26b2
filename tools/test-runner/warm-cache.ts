// Fills Node's compile cache (NODE_COMPILE_CACHE) with the sources without their types. Node removes types by a
// WebAssembly program, whose optimised code V8 sometimes compiles wrongly on an emulated processor ("Check failed:
// it->second.Size() > offset"). Sources that are in the cache do not need it.
import { globSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { fileURLToPath } from "node:url";

const home = fileURLToPath(new URL("../..", import.meta.url));
// transfer-main.ts would end this process when it finds no input.
const isProgram = (file: string) => /(^|\/)(transfer-)?main\.ts$|\.test\.ts$/.test(file);

for (const file of globSync("src/**/*.ts", { cwd: home }).sort()) {
  if (isProgram(file)) continue;
  // Programs for worker threads refuse to run here, but they are in the cache all the same.
  await import(`${home}${file}`).catch(() => {});
}
flushCompileCache();
// The process must end even if a module has started something.
process.exit(0);
