// Tests what becomes of tasks that keep running while their manager cannot reach them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { command, eventually, succeeds, withLab } from "../../../../support/lab.ts";

test("tasks and their data outlast an outage of the network", async (t) => {
  await withLab("wswitch", 3, async (lab) => {
    const docker = (host: number, words: string) => lab.ok(host, ...words.split(" "));
    const setLink = (name: string, state: "up" | "down") =>
      succeeds(name, () => command(["ip", "-n", lab.lab.switchNamespace, "link", "set", name, state]));
    const untilNodesAre = (...states: readonly string[]) =>
      eventually(states.join(), async () => (await docker(1, "node ls --format {{.Status}}")) === states.join("\n"));
    const containers = (service: string) =>
      Promise.all([1, 2, 3].map((host) => docker(host, `ps -q -f name=${service}`)));
    const create = (words: string) =>
      docker(1, `service create -d --no-resolve-image --init ${words} toolbox:latest sleep 1000`);

    await docker(
      1,
      `swarm init --advertise-addr ${lab.host(1).address} --dispatcher-heartbeat 2s --availability pause`,
    );
    const join = `swarm join --token ${await docker(1, "swarm join-token -q worker")} ${lab.host(1).address}`;
    await docker(2, join);
    await create("--name db --mount src=data,dst=/data");
    const db = await eventually("the database runs", async () => (await containers("db"))[1] || undefined);
    await docker(2, `exec ${db} touch /data/row`);
    await docker(3, join);
    await docker(1, "node update --availability active host1");
    await create("--name web --replicas 3");
    await eventually("all run", async () => (await docker(1, "service ls --format {{.Replicas}}")) === "1/1\n3/3");

    await t.test("while the switch is away, nodes are unknown, and nothing is replaced", async () => {
      const tasks = () => docker(1, "service ps -q db web");
      const before = [await tasks(), await containers("web")];
      await setLink("br0", "down");
      await untilNodesAre("Ready", "Unknown", "Unknown");
      assert.match(await docker(1, "node inspect host2 --format {{.Status.Message}}"), /the manager may be cut off/);
      await setLink("br0", "up");
      await untilNodesAre("Ready", "Ready", "Ready");
      assert.deepEqual([await tasks(), await containers("web")], before);
    });

    await t.test("a task that returns with the data stays, and its waiting replacement is withdrawn", async () => {
      await setLink("p2", "down");
      const wanted = () =>
        docker(1, "service ps db -f desired-state=running --format {{.Node}},{{.CurrentState}},{{.Error}}");
      await eventually("its replacement waits", async () => /^,Pending.*waiting for volume/.test(await wanted()));
      await setLink("p2", "up");
      await eventually("only the original is wanted", async () => /^host2,Running[^,]*,$/.test(await wanted()));
      assert.equal((await containers("db")).join(""), db);
      assert.equal(await docker(2, `exec ${db} ls /data`), "row");
    });
  });
});
