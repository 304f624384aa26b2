// A compose project in a folder, for `weft deploy` and `docker compose`.
import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { openPlugins } from "./buildx.ts";
import { weft } from "./doctor.ts";
import { command, type TestLab } from "./lab.ts";

export function healthcheck(test: string) {
  return { test, interval: "1m", start_period: "5m", start_interval: "300ms" };
}

/** A service that is healthy and stops at once. */
export const idle = {
  image: "toolbox",
  command: "sleep 10000",
  stop_signal: "SIGKILL",
  healthcheck: healthcheck("true"),
};
export const crashing = { ...idle, command: "false", restart: "no", healthcheck: healthcheck("false") };

/** The watch for crashes would add 15 seconds to each deployment of an idle service. */
function withShortWatch(service: { readonly healthcheck?: { readonly test?: unknown }; readonly deploy?: object }) {
  if (service.healthcheck?.test !== idle.healthcheck.test) return service;
  return { ...service, deploy: { update_config: { monitor: "100ms" }, ...service.deploy } };
}

/** The commands go to host 1. The folder is removed with the lab. */
export async function openProject(lab: TestLab, name: string) {
  const plugins = await openPlugins();
  const other = process.env["WEFT_COMPOSE_DIR"];
  if (other) await writeFile(`${plugins.path}/config.json`, JSON.stringify({ cliPluginsExtraDirs: [other] }));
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
    /** Expects the exit status 1. */
    async fails(message: RegExp, ...args: readonly string[]): Promise<void> {
      const { code, output } = await tryDeploy(...args);
      assert.match(output, message);
      assert.equal(code, 1, output);
    },
    /** Runs a script in a task, such as `db` or `web.2`. */
    async exec(task: string, script: string): Promise<string> {
      for (const { number } of lab.hosts) {
        const id = await lab.ok(number, "ps", "-q", "--filter", `name=${name}_${task}[.]`);
        if (id !== "") return await lab.ok(number, "exec", id, "sh", "-c", script);
      }
      assert.fail(`${task} does not run`);
    },
    /** Writes the compose file. */
    async define(services: object, more: object = {}): Promise<void> {
      const quick = Object.entries(services).map(([name, service]) => [name, withShortWatch(service)]);
      await this.write({ "compose.yaml": JSON.stringify({ services: Object.fromEntries(quick), ...more }) });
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
