// Stands in for node:26-slim after `npm install`, because a lab has no internet.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { cacheDirectory, home } from "../../src/lib/base/installation.ts";
import { command, succeeds, type TestLab } from "../support/lab.ts";

export async function loadNodeImage(lab: TestLab): Promise<void> {
  const installed = `${cacheDirectory}/tools/node-app`;
  const dependenciesOf = (folder: string) => JSON.parse(readFileSync(`${folder}/package.json`, "utf8")).dependencies;
  assert.partialDeepStrictEqual(dependenciesOf(installed), dependenciesOf(`${home}/examples/node-app`));
  const archive = `${lab.lab.dataDirectory}/node.tar`;
  await succeeds("rootfs", () => command([`${home}/tools/rootfs`, archive, process.execPath, "env"]));
  await succeeds("tar", () => command(["tar", "-C", installed, "-rf", archive, "./node_modules"]));
  const variables = "ENV PATH=/node_modules/.bin:/usr/bin:/bin npm_config_update_notifier=false";
  await lab.ok(1, "import", "-c", variables, archive, "node:26-slim");
}
