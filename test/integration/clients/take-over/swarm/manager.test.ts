// Tests a dockerd manager whose host is taken over: its dockerd workers find weftd in its place and keep their
// containers.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { type Dockerd, plugIn, withDockerd } from "../../../../support/dockerd.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { underLoad } from "../../../../support/requests.ts";
import { leave, rest, takeOver } from "../../../../support/take-over.ts";

const tools = fileURLToPath(new URL("../../../../../.weft/tools", import.meta.url));
const lacks = ["20", "28"].filter((version) => !existsSync(`${tools}/docker-${version}/usr/sbin/dockerd`));
const skip = lacks.length === 0 ? false : `no dockerd ${lacks.join(" and ")} in .weft/tools`;
/** An image from a registry that refuses at once: dockerd asks each time, and waits long for a silent one. */
const image = "localhost:1/toolbox:latest";
const page = "mkdir -p /www; hostname >/www/index.html; exec httpd -f -p 80 -h /www";

type Docker = (...args: readonly string[]) => Promise<string>;

const create = (docker: Docker, name: string, ...words: readonly string[]) =>
  docker("service", "create", "-d", "-q", "--no-resolve-image", "--name", name, "--stop-signal", "KILL", ...words);

const runs = (docker: Docker, name: string, count: number) =>
  eventually(`${name} runs ${count} times`, async () => {
    const shown = await docker("service", "ls", "--filter", `name=${name}`, "--format", "{{.Replicas}}");
    return shown.startsWith(`${count}/${count}`);
  });

const addressOf = (docker: Docker, container: string, network: string) =>
  docker("inspect", "-f", `{{(index .NetworkSettings.Networks "${network}").IPAddress}}`, container);

const allReady = (docker: Docker, count: number) =>
  eventually("all nodes are ready", async () => {
    const states = (await docker("node", "ls", "--format", "{{.Status}}")).split("\n");
    return states.length === count && states.every((state) => state === "Ready");
  });

/** The addresses of a name, as the container `client` learns them. */
const namesOf = async (docker: Docker, name: string): Promise<readonly string[]> => {
  const output = await docker("exec", "client", "nslookup", `${name}.`).catch(() => "");
  return [...output.matchAll(/^Address(?: \d+)?: (10\.\d+\.\d+\.\d+)/gm)].map(([, address]) => address ?? "");
};

async function give(socket: string, kind: "secret" | "config", name: string, text: string): Promise<void> {
  const words = ["docker", "-H", `unix://${socket}`, kind, "create", name, "-"];
  assert.equal((await command(words, { input: text })).code, 0);
}

const containersOf = async ({ ok }: Dockerd) => {
  const ids = (await ok("ps", "-q", "--no-trunc")).split("\n").sort();
  return ok("inspect", "-f", "{{.Id}} {{.State.StartedAt}} {{.RestartCount}}", ...ids);
};

test("a swarm's manager is taken over, and its dockerd workers go on", { skip, timeout: 900_000 }, async (t) => {
  await withLab("wtake", 1, async (lab) => {
    await withDockerd({ name: "wtakem", version: "28" }, async (manager) => {
      await withDockerd({ name: "wtake28", version: "28" }, async (newer) => {
        await withDockerd({ name: "wtake20", version: "20" }, async (older) => {
          await goOn(t, lab, manager, [newer, older]);
        });
      });
    });
  });
});

async function goOn(t: import("node:test").TestContext, lab: TestLab, manager: Dockerd, workers: readonly Dockerd[]) {
  const address = await plugIn(lab, manager, 1);
  for (const [at, worker] of workers.entries()) await plugIn(lab, worker, 2 + at);
  const [newer, older] = workers as [Dockerd, Dockerd];
  const ours: Docker = (...args) => lab.ok(1, ...args);
  for (const docker of [ours, manager.ok, newer.ok, older.ok]) await docker("tag", "toolbox:latest", image);
  await rest(lab, 1);

  await manager.ok("swarm", "init", "--advertise-addr", address);
  const tokens = [
    await manager.ok("swarm", "join-token", "-q", "worker"),
    await manager.ok("swarm", "join-token", "-q", "manager"),
  ];
  for (const { ok } of workers) await ok("swarm", "join", "--token", tokens[0] as string, `${address}:2377`);
  await manager.ok("network", "create", "-d", "overlay", "--attachable", "cloth");
  await give(manager.socket, "secret", "word", "s3cret");
  await give(manager.socket, "config", "settings", "colour=red");
  const away = ["--constraint", "node.role==worker"];
  const files = ["--secret", "word", "--config", "settings", "--publish", "8080:80"];
  await create(manager.ok, "web", "--mode", "global", "--network", "cloth", ...away, ...files, image, "sh", "-c", page);
  const here = ["--constraint", "node.role==manager", "--publish", "mode=host,target=80,published=8081"];
  await create(manager.ok, "own", ...here, "--network", "cloth", image, "sh", "-c", page);
  await runs(manager.ok, "web", 2);
  await runs(manager.ok, "own", 1);
  for (const { ok } of workers) await ok("run", "-d", "--name", "client", "--network", "cloth", image, "sleep", "9999");
  const before = {
    containers: await Promise.all(workers.map(containersOf)),
    services: await manager.ok("service", "inspect", "web", "own"),
    nodes: await manager.ok("node", "ls", "-q"),
    networks: await manager.ok("network", "inspect", "-f", "{{.Id}} {{json .IPAM.Config}}", "cloth", "ingress"),
  };

  const client = await newer.ok("inspect", "-f", "{{.State.Pid}}", "client");
  const other = await addressOf(older.ok, await older.ok("ps", "-q", "--filter", "name=web"), "cloth");
  let isOver = false;
  const onManager = underLoad(
    `/run/netns/${lab.lab.switchNamespace}`,
    [`http://${address}:8081/`],
    async (more) => {
      await eventually("the take-over is over", async () => isOver, { timeoutMs: 600_000 });
      await more(20);
    },
    1,
  );
  const between = await underLoad(`/proc/${client}/ns/net`, [`http://${other}/`], async (more) => {
    await more(20);
    const steps = await takeOver(lab, 1, manager);
    t.diagnostic(`dockerd's stop ${steps.stop} ms, its records ${steps.take} ms, weftd's start ${steps.start} ms`);
    await allReady(ours, 3);
    await runs(ours, "own", 1);
    await more(20);
    isOver = true;
  });
  const { failed, answered, firstFailedSentAt, lastFailedSentAt } = await onManager;
  t.diagnostic(`the manager's own task did not answer for ${lastFailedSentAt - firstFailedSentAt} ms`);
  assert.ok(answered > 20 && failed > 0);

  await t.test("containers on the workers were not touched, and reached each other all the time", async () => {
    assert.deepEqual(await Promise.all(workers.map(containersOf)), before.containers);
    assert.equal(between.failed, 0, between.failures.join("\n"));
  });

  await t.test("tokens, nodes, services and networks are the same", async () => {
    const now = [await ours("swarm", "join-token", "-q", "worker"), await ours("swarm", "join-token", "-q", "manager")];
    assert.deepEqual(now, tokens);
    assert.deepEqual((await ours("node", "ls", "-q")).split("\n").sort(), before.nodes.split("\n").sort());
    const networks = ["network", "inspect", "-f", "{{.Id}} {{json .IPAM.Config}}", "cloth", "ingress"];
    assert.equal(await ours(...networks), before.networks);
    // The leader notes in each service that its version works, which counts as a write.
    const withoutLastWrite = (json: string) =>
      JSON.parse(json, (key, value) => (key === "Version" || key === "UpdatedAt" ? undefined : value));
    const services = await ours("service", "inspect", "web", "own");
    assert.deepEqual(withoutLastWrite(services), withoutLastWrite(before.services));
  });

  await t.test("workers get new tasks with their secrets, which all reach by name and by the mesh", async () => {
    const files = ["--secret", "word", "--publish", "8090:80"];
    const secret = "mkdir /www; (cat /run/secrets/word; hostname) >/www/index.html; exec httpd -f -p 80 -h /www";
    await create(ours, "late", "--mode", "global", "--network", "cloth", ...files, image, "sh", "-c", secret);
    await runs(ours, "late", 3);
    await ours("run", "-d", "--name", "client", "--network", "cloth", image, "sleep", "9999");
    const outside = ["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`, "curl", "-sS", "-m", "5"];
    for (const [port, count] of [
      [8080, 2],
      [8090, 3],
    ]) {
      const answers = new Set<string>();
      await eventually(`the mesh leads from port ${port} to ${count} tasks`, async () => {
        const { code, stdout } = await command([...outside, `http://${address}:${port}/`]);
        if (code === 0) answers.add(stdout);
        return answers.size === count;
      });
    }
    for (const docker of [ours, newer.ok, older.ok]) {
      const found = await eventually("the names of old and new tasks", async () => {
        const [old, late] = [await namesOf(docker, "tasks.web"), await namesOf(docker, "tasks.late")];
        return old.length === 2 && late.length === 3 && [...old, ...late];
      });
      for (const ip of found) await docker("exec", "client", "curl", "-sS", "-m", "5", `http://${ip}/`);
    }
  });

  await t.test("dockerd goes on with its state when it is started again", async () => {
    await leave(lab, 1, manager);
    await manager.start();
    await allReady(manager.ok, 3);
    await runs(manager.ok, "own", 1);
    assert.match((await manager.docker("service", "inspect", "late")).output, /no such service/i);
    await eventually("tasks that dockerd does not know are gone", async () => {
      const left = await Promise.all(workers.map(({ ok }) => ok("ps", "-q", "--filter", "name=late")));
      return left.every((ids) => ids === "");
    });
    assert.deepEqual(await Promise.all(workers.map(containersOf)), before.containers);
  });
}
