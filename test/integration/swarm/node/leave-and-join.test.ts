// A worker leaves the swarm and joins it again.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { eventually, withLab } from "../../../support/lab.ts";

test("a worker that leaves and joins again", async (t) => {
  await withLab("wrejoin", 2, async (lab) => {
    await formSwarm(lab);
    const formerId = await lab.ok(1, "node", "inspect", "-f", "{{.ID}}", "host2");
    const create = (name: string, ...options: readonly string[]) =>
      lab.ok(1, "service", "create", "-d", "--init", "--name", name, ...options, "toolbox", "sleep", "1000");
    const statesOn = async (node: string) => {
      const lines = await lab.ok(1, "node", "ps", "--format", "{{.CurrentState}}", node);
      return lines.split("\n").map((line) => line.split(" ")[0]);
    };
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--subnet", "10.8.0.0/24", "cloth");
    await lab.ok(1, "node", "update", "--availability", "pause", "host1");
    await create("plain", "--network", "cloth");
    await create("everywhere", "--mode", "global");
    await create("single", "--label", "weft.at-most-one=true");
    await create("job", "--mode", "replicated-job");
    const attached = ["--init", "--network", "cloth", "--ip", "10.8.0.99", "toolbox", "sleep", "1000"];
    await lab.ok(2, "run", "-d", "--name", "stays", "--network-alias", "kept", ...attached);
    await eventually("all run", async () => (await statesOn("host2")).join() === "Running,Running,Running,Running");
    await lab.ok(1, "node", "update", "--availability", "active", "host1");

    await t.test("its tasks are shut down, and others take their place", async () => {
      await lab.ok(2, "swarm", "leave");
      await eventually("none runs there", async () =>
        (await statesOn(formerId)).every((state) => state === "Shutdown"),
      );
      await eventually("all run on the manager", async () => {
        return (await statesOn("host1")).filter((state) => state === "Running").length === 4;
      });
      await lab.ok(1, "run", "-d", "--name", "peer", ...attached);
    });

    await t.test("its name means the new node, and the former one in a removal", async () => {
      const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
      await lab.ok(2, "swarm", "join", "--token", token, lab.host(1).address);
      const newId = await lab.ok(2, "info", "-f", "{{.Swarm.NodeID}}");
      await lab.ok(1, "node", "update", "--label-add", "rack=2", "host2");
      assert.equal(await lab.ok(1, "node", "ls", "-q", "-f", "node.label=rack=2"), newId);

      assert.match((await lab.docker(1, "node", "rm", "--force", "host2")).stderr, /ambiguous/);
      await lab.ok(1, "node", "rm", "host2");
      assert.equal(await lab.ok(1, "node", "ls", "-q", "-f", "name=host2"), newId);
    });

    await t.test("a container that has lost its overlay can be connected to it again", async () => {
      // The peer has its former address.
      await lab.ok(2, "network", "connect", "--ip", "10.8.0.98", "cloth", "stays");
      await eventually("its peer reaches it by its alias", async () => {
        return (await lab.docker(1, "exec", "peer", "ping", "-c", "1", "-W", "1", "kept")).code === 0;
      });
      assert.match((await lab.docker(2, "network", "connect", "cloth", "stays")).stderr, /already attached/);
    });
  });
});
