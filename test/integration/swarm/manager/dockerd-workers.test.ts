// Tests what dockerd 20.10, 26 and 28 run for a Weft manager: tasks with all that belongs to them, on shared networks.
// Then they go on through all that changes in a swarm's life.
// docs/docker-differences.md has the result as a table. Virtual IPs and published ports of dockerd's own nodes need
// IPVS: see test/full-kernel.

import assert from "node:assert/strict";
import {
  addressesOf,
  allReachAll,
  answeredByAll,
  createEverywhere,
  give,
  image,
  inClient,
  runs,
  startClients,
  taskOn,
  testWithWorkers,
} from "../../../support/dockerd-workers.ts";
import { weftOk } from "../../../support/edge.ts";
import { eventually } from "../../../support/lab.ts";

testWithWorkers("services on dockerd 20.10, 26 and 28 under a Weft manager", "wmatrix", async (t, world) => {
  const { lab, manager, workers, all } = world;

  await t.test("tasks with secrets and configs", async () => {
    await give(world, "secret", "word", "s3cret");
    await give(world, "config", "settings", "colour=red");
    const files = ["--secret", "word", "--config", "source=settings,target=/etc/settings"];
    await createEverywhere(world, "web", "--network", "cloth", "-p", "8080:80", ...files);
    for (const { ok } of workers) {
      const read = ["exec", await taskOn(ok, "web"), "cat", "/run/secrets/word", "/etc/settings"];
      assert.equal(await ok(...read), "s3cretcolour=red");
    }
  });

  await t.test("overlays: names, and every container reaches every task", async () => {
    await startClients(world);
    await allReachAll(world, "web");
  });

  await t.test("a virtual IP and a published port of our node lead to all tasks", async () => {
    await answeredByAll(world, inClient(world), "http://web/");
    const outside = ["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`];
    await answeredByAll(world, outside, `http://${lab.host(1).address}:8080/`);
  });

  await t.test("logs of all tasks", async () => {
    await eventually("a line of each", async () => {
      return (await manager("service", "logs", "--raw", "web")).split("told").length === all.length + 1;
    });
  });

  await t.test("health: an unhealthy task is replaced, with the reason", async () => {
    const probe = ["--health-cmd", "test ! -e /ill", "--health-interval", "500ms", "--health-retries", "1"];
    await createEverywhere(world, "probed", ...probe, "--restart-delay", "100ms");
    const before = await Promise.all(workers.map(({ ok }) => taskOn(ok, "probed")));
    for (const [at, { ok }] of workers.entries()) await ok("exec", before[at] as string, "touch", "/ill");
    for (const [at, { ok }] of workers.entries()) {
      await eventually("another task runs", async () => !["", before[at]].includes(await taskOn(ok, "probed")));
    }
    const errors = await manager("service", "ps", "--no-trunc", "--format", "{{.Error}}", "probed");
    assert.equal(errors.split("unhealthy container").length, workers.length + 1, errors);
    await manager("service", "rm", "probed");
  });

  await t.test("a rolling update, and one that is rolled back", async () => {
    const updated = (state: string) =>
      eventually(state, async () => {
        return (await manager("service", "inspect", "-f", "{{.UpdateStatus.State}}", "web")) === state;
      });
    const quick = ["--update-monitor", "1s", "--rollback-monitor", "1s", "--update-failure-action", "rollback"];
    await manager("service", "update", "-d", "--no-resolve-image", ...quick, "--env-add", "TURN=2", "web");
    await updated("completed");
    for (const { ok } of workers) {
      assert.equal(await ok("exec", await taskOn(ok, "web"), "sh", "-c", "echo $TURN"), "2");
    }
    await manager("service", "update", "-d", "--no-resolve-image", "--args", "false", "web");
    await updated("rollback_completed");
    await runs(manager, "web", all.length);
  });

  await t.test("new network keys: names and packets go on", async () => {
    for (let turn = 0; turn < 3; turn++) {
      await weftOk(lab, "rotate-keys");
    }
    for (const [at, docker] of all.entries()) {
      await docker("run", "-d", "--name", `late${at}`, "--network", "cloth", image, "sleep", "9999");
    }
    const hear = async (docker: (typeof all)[number]) => {
      for (const at of all.keys()) {
        await eventually(`late${at} is known`, async () => (await addressesOf(docker, `late${at}`)).length === 1);
      }
      await docker("exec", "client", "sh", "-c", "for i in 0 1 2 3; do ping -c 1 -W 10 late$i || exit 1; done");
    };
    await Promise.all(all.map(hear));
  });

  await t.test("a new root certificate", async () => {
    await manager("swarm", "ca", "--rotate", "--detach");
    await eventually("every node has a new certificate", async () => {
      const states = (await manager("node", "ls", "--format", "{{.Status}} {{.TLSStatus}}")).split("\n");
      return states.length === all.length && states.every((state) => state === "Ready Ready");
    });
    await createEverywhere(world, "after");
    await manager("service", "rm", "after");
  });

  await t.test("drained, and back", async () => {
    const nodes = await Promise.all(workers.map(({ ok }) => ok("info", "-f", "{{.Swarm.NodeID}}")));
    for (const node of nodes) await manager("node", "update", "--availability", "drain", node);
    for (const { ok } of workers) {
      await eventually("no task is left", async () => (await taskOn(ok, "web")) === "");
    }
    for (const node of nodes) await manager("node", "update", "--availability", "active", node);
    await runs(manager, "web", all.length);
    await allReachAll(world, "web");
  });

  await t.test("a restart of each dockerd", async () => {
    const before = await Promise.all(workers.map(({ ok }) => taskOn(ok, "web")));
    await Promise.all(workers.map(async ({ stop, start }) => stop().then(start)));
    for (const [at, { ok }] of workers.entries()) {
      await eventually("a new task runs", async () => !["", before[at]].includes(await taskOn(ok, "web")));
    }
    await runs(manager, "web", all.length);
  });
});
