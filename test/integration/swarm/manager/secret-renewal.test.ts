// Tests renewing registry credentials, secrets and configs while services run.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { weft } from "../../../support/doctor.ts";
import { command, eventually, withLab } from "../../../support/lab.ts";
import { withLabRegistry } from "../../../support/lab-registry.ts";

const rowsOf = (text: string) => text.split("\n").filter((row) => row !== "");

test("logins, secrets and configs are renewed under running services", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "weft-renewed-"));
  try {
    await withLab("wrenew", 1, async (lab) => {
      await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
      const run = (args: readonly string[], input = "") =>
        command(["env", `DOCKER_HOST=unix://${lab.host(1).socket}`, ...weft, ...args], { input });
      const create = ["service", "create", "-d", "--no-resolve-image", "--stop-grace-period", "1s"];
      /** The content of a file in the only running task of a service. */
      const file = async (service: string, path: string) => {
        const id = rowsOf(await lab.ok(1, "ps", "-q", "-f", `label=com.docker.swarm.service.name=${service}`))[0];
        return id === undefined ? "" : (await lab.docker(1, "exec", id, "cat", path)).stdout;
      };

      await t.test("the swarm's login serves tasks that have none, or an old one", async () => {
        await withLabRegistry(lab, { port: 5057, users: { me: "right" } }, async ({ host }) => {
          const image = `${host}/team/web:1`;
          const docker = (...args: readonly string[]) => lab.ok(1, "--config", directory, ...args);
          await docker("tag", "toolbox", image);
          await docker("login", "-u", "me", "-p", "right", host);
          await docker("push", image);
          await docker("rmi", image);
          await docker("logout", host);
          await lab.ok(1, ...create, "--name", "pulls", image, "sleep", "1000");
          await eventually("the pull is refused", async () =>
            /No such image/.test(await lab.ok(1, "service", "ps", "--no-trunc", "--format", "{{.Error}}", "pulls")),
          );
          const wrong = await run(["registry", "login", "-u", "me", "--password-stdin", host], "wrong\n");
          assert.notEqual(wrong.code, 0);
          assert.match(wrong.stderr, /unauthorized|authentication/i);
          assert.equal((await run(["registry", "ls"])).stdout, "No logins are stored.\n");
          const right = await run(["registry", "login", "-u", "me", "--password-stdin", `${host}/team`], "right\n");
          assert.equal(right.code, 0, right.output);
          await eventually("a task runs", async () =>
            (await lab.ok(1, "service", "ps", "--format", "{{.CurrentState}}", "pulls")).includes("Running"),
          );
          const listed = await run(["registry", "ls"]);
          assert.match(listed.stdout, new RegExp(`^${host}/team +me +2`, "m"));
          const id = await lab.ok(1, "secret", "ls", "-q", "-f", "label=weft.registry");
          assert.doesNotMatch(await lab.ok(1, "secret", "inspect", id), /right|Data/);
          const out = await run(["registry", "logout", `${host}/team`]);
          assert.equal(out.code, 0, out.output);
          assert.match((await run(["registry", "logout", `${host}/team`])).stderr, /no login is stored for registry/);
          await lab.ok(1, "service", "rm", "pulls");
        });
      });

      await t.test("weft secret update rolls its services on, and a rollback brings the old one back", async () => {
        const path = join(directory, "key");
        await writeFile(path, "one");
        await lab.ok(1, "secret", "create", "key", path);
        await lab.ok(1, ...create, "--name", "reads", "--secret", "key", "toolbox", "sleep", "1000");
        await eventually("one", async () => (await file("reads", "/run/secrets/key")) === "one");
        const updated = await run(["secret", "update", "key", "-"], "two");
        assert.equal(updated.stdout, "key is at version 2; updating reads\n", updated.stderr);
        await eventually("two", async () => (await file("reads", "/run/secrets/key")) === "two");
        assert.deepEqual(rowsOf(await lab.ok(1, "secret", "ls", "--format", "{{.Name}}")).sort(), ["key", "key.v1"]);
        await lab.ok(1, "service", "rollback", "-d", "reads");
        await eventually("one again", async () => (await file("reads", "/run/secrets/key")) === "one");
        assert.match((await lab.docker(1, "secret", "rm", "key.v1")).stderr, /in use by the following service: reads/);
        assert.match((await run(["secret", "update", "nokey", path])).stderr, /secret nokey not found/);
      });

      await t.test("a stack's config with the label weft.versioned changes with its file", async () => {
        const site = join(directory, "site");
        const stack = join(directory, "stack.yml");
        const write = (text: string, label: string) =>
          Promise.all([
            writeFile(site, text),
            writeFile(
              stack,
              `version: "3.8"
services:
  web: {image: toolbox, command: sleep 1000, stop_grace_period: 1s, configs: [{source: site, target: /site}]}
configs:
  site: {file: ./site${label}}
`,
            ),
          ]);
        const deploy = () => lab.docker(1, "stack", "deploy", "--resolve-image", "never", "-c", stack, "shop");
        await write("first", "");
        assert.equal((await deploy()).code, 0);
        await write("second", "");
        assert.match((await deploy()).stderr, /only updates to Labels are allowed/);
        await write("third", ', labels: {weft.versioned: "yes"}');
        const third = await deploy();
        assert.equal(third.code, 0, third.output);
        await eventually("third", async () => (await file("shop_web", "/site")) === "third");
        assert.equal((await deploy()).code, 0, "again, with nothing new");
        assert.equal(rowsOf(await lab.ok(1, "config", "ls", "-q")).length, 2);
        await lab.ok(1, "stack", "rm", "shop");
        assert.equal(await lab.ok(1, "config", "ls", "-q"), "");
      });
    });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});
