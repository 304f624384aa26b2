// Tests what users who know Docker try with services in the first hour, and where they would have stumbled.

import assert from "node:assert/strict";
import { readFile, readlink } from "node:fs/promises";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { command, eventually, type Result, type TestLab, withLab } from "../../../support/lab.ts";

const create = ["service", "create", "--no-resolve-image", "--stop-grace-period", "1s"];
const idle = ["toolbox:latest", "sleep", "100000"];

test("a first hour with services", { timeout: 1_800_000 }, async (t) => {
  await withLab("wuser", 2, async (lab) => {
    await formSwarm(lab);
    await t.test("a service without any network is on the default bridge; none is no network of services", async () => {
      await lab.ok(1, ...create, "-d", "--name", "bare", "--constraint", "node.hostname==host1", ...idle);
      const container = await containerOf(lab, 1, "bare");
      const format = "{{.HostConfig.NetworkMode}} {{.NetworkSettings.Networks.bridge.IPAddress}}";
      assert.match(await lab.ok(1, "inspect", "-f", format, container), /^bridge 172\.17\.0\.\d+$/);
      const refused = await lab.docker(1, ...create, "-d", "--network", "none", ...idle);
      assert.match(refused.output, /network none not found/);
    });

    await t.test("a service on the host's network runs in the host's namespace", async () => {
      await lab.ok(1, ...create, "-d", "--name", "raw", "--network", "host", "--mode", "global", ...idle);
      const container = await containerOf(lab, 2, "raw");
      const pid = await lab.ok(2, "inspect", "-f", "{{.State.Pid}}", container);
      const weftd = (await readFile(lab.host(2).pidFile, "utf8")).trim();
      assert.equal(await readlink(`/proc/${pid}/ns/net`), await readlink(`/proc/${weftd}/ns/net`));
      assert.equal(await lab.ok(2, "inspect", "-f", "{{.HostConfig.NetworkMode}}", container), "host");
      assert.match(await lab.ok(1, "service", "inspect", "--pretty", "raw"), /^Networks: host/m);
      // Two networks have this name. Without a scope it means the host's own, which is the only one in lists.
      assert.equal(await lab.ok(1, "network", "inspect", "-f", "{{.Scope}}", "host"), "local");
      assert.equal((await lab.ok(1, "network", "ls", "-q", "-f", "name=host")).split("\n").length, 1);
      await lab.ok(1, "service", "rm", "raw");
    });

    await t.test("an update that lets tasks stay where they are returns", async () => {
      const where = ["--replicas", "2", "--constraint", "node.role==manager"];
      await lab.ok(1, ...create, "-d", "--name", "moved", "--update-monitor", "1s", ...where, ...idle);
      await eventually("2 run", async () => (await replicas(lab, "moved")) === "2/2");
      const update = ["--constraint-rm", "node.role==manager", "--replicas", "4"];
      assert.equal((await waiting(lab, "service", "update", "-q", ...update, "moved")).code, 0);
      const tasks = await lab.ok(1, "service", "ps", "-q", "moved");
      assert.equal(tasks.split("\n").length, 4, "those that run were not replaced");
    });

    await t.test("variables' values are templates, names are not", async () => {
      const env = ["--env", "WHERE={{.Node.Hostname}}", "--env", "{{.Odd=1"];
      const there = ["--constraint", "node.hostname==host1"];
      await lab.ok(1, ...create, "-d", "--name", "env", ...env, ...there, ...idle);
      const shown = await lab.ok(1, "inspect", "-f", "{{json .Config.Env}}", await containerOf(lab, 1, "env"));
      assert.deepEqual(JSON.parse(shown), ["WHERE=host1", "{{.Odd=1"]);
    });

    await t.test("a task on a swarm's network looks as a container does on Docker", async () => {
      const since = String(Math.floor(Date.now() / 1000));
      await lab.ok(1, "network", "create", "-d", "overlay", "cloth");
      const there = ["--constraint", "node.hostname==host1", "--network", "cloth"];
      await lab.ok(1, ...create, "-d", "--name", "clad", ...there, ...idle);
      const container = await containerOf(lab, 1, "clad");
      const format = "{{.HostConfig.NetworkMode}} {{range $name, $_ := .NetworkSettings.Networks}}{{$name}} {{end}}";
      assert.equal(await lab.ok(1, "inspect", "-f", format, container), "bridge cloth");
      const until = String(Math.ceil(Date.now() / 1000));
      const filters = ["--filter", "type=network", "--format", "{{.Action}} {{.Scope}} {{.Actor.Attributes.name}}"];
      const events = (await lab.ok(1, "events", "--since", since, "--until", until, ...filters)).split("\n");
      assert.ok(events.includes("create swarm cloth") && events.includes("connect local cloth"), events.join("; "));
      await lab.ok(1, "service", "rm", "clad");
    });

    await t.test("pruning takes nothing that services need", async () => {
      await lab.ok(1, "network", "create", "-d", "overlay", "idle");
      await lab.ok(1, "network", "create", "-d", "overlay", "used");
      await lab.ok(1, ...create, "-d", "--name", "user", "--network", "used", ...idle);
      await eventually("it runs", async () => (await replicas(lab, "user")) === "1/1");
      for (const host of [1, 2]) await lab.ok(host, "system", "prune", "-af", "--volumes");
      assert.match(await lab.ok(1, "network", "ls"), / used /);
      assert.equal(await replicas(lab, "user"), "1/1");
    });

    await t.test("what a node that is down said last is not counted", async () => {
      await lab.ok(1, "service", "rm", "bare", "env", "user");
      await lab.ok(1, ...create, "-d", "--name", "spread", "--replicas", "3", ...idle);
      await eventually("3 run", async () => (await replicas(lab, "spread")) === "3/3");
      assert.match(await lab.ok(1, "node", "ps", "-f", "desired-state=running", "host2"), / spread\.\d /);
      await command(["kill", "-9", (await readFile(lab.host(2).pidFile, "utf8")).trim()]);
      const state = () => lab.ok(1, "node", "inspect", "-f", "{{.Status.State}}", "host2");
      await eventually("it is down", async () => (await state()) === "down");
      await eventually("all run elsewhere", async () => {
        const count = await replicas(lab, "spread");
        assert.match(count, /^[0-3]\/3$/);
        return count === "3/3";
      });
    });
  });
});

/** Runs a command that waits by itself, and gives it up after a while. */
function waiting(lab: TestLab, ...words: readonly string[]): Promise<Result> {
  return command(["docker", "-H", `unix://${lab.host(1).socket}`, ...words], { timeoutMs: 60_000 });
}

function containerOf(lab: TestLab, host: number, service: string): Promise<string> {
  return eventually(`${service} runs on host ${host}`, async () => {
    const ids = await lab.ok(host, "ps", "-q", "--filter", `label=com.docker.swarm.service.name=${service}`);
    return ids === "" ? undefined : ids.split("\n")[0];
  });
}

/** The replicas as `docker service ls` shows them. */
async function replicas(lab: TestLab, service: string): Promise<string> {
  const lines = await lab.ok(1, "service", "ls", "--format", "{{.Name}} {{.Replicas}}");
  return (
    lines
      .split("\n")
      .find((line) => line.startsWith(`${service} `))
      ?.split(" ")[1] ?? ""
  );
}
