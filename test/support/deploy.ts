// A compose project in a folder, for `weft deploy` and `docker compose`.
import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { openPlugins } from "./buildx.ts";
import { weft } from "./doctor.ts";
import { command, type TestLab } from "./lab.ts";

/** The commands go to host 1. The folder is removed with the lab. */
export async function openProject(lab: TestLab, name: string) {
  const plugins = await openPlugins();
  const directory = `${lab.lab.dataDirectory}/${name}`;
  const variables = [`DOCKER_CONFIG=${plugins.path}`, `DOCKER_HOST=unix://${lab.host(1).socket}`];
  const run = (...words: readonly string[]) =>
    command(["env", `--chdir=${directory}`, ...variables, ...words], { timeoutMs: 900_000 });
  const tryDeploy = (...args: readonly string[]) => run(...weft, "deploy", ...args);
  return {
    run,
    tryDeploy,
    async deploy(...args: readonly string[]): Promise<string> {
      const { code, output, stdout } = await tryDeploy(...args);
      assert.equal(code, 0, output);
      return stdout;
    },
    async write(files: Readonly<Record<string, string>>): Promise<void> {
      for (const [path, text] of Object.entries(files)) {
        await mkdir(dirname(`${directory}/${path}`), { recursive: true });
        await writeFile(`${directory}/${path}`, text, { mode: text.startsWith("#!") ? 0o755 : 0o644 });
      }
    },
    [Symbol.asyncDispose]: () => plugins[Symbol.asyncDispose](),
  };
}
