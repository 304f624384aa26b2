// Tests that a dockerd node, which cannot enforce rules, is no way round them.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { dirname } from "node:path";
import { test } from "node:test";
import { plugIn, withDockerd } from "../../../support/dockerd.ts";
import { image, runs } from "../../../support/dockerd-workers.ts";
import { getsThrough } from "../../../support/gets-through.ts";
import { requestFrom, weft } from "../../../support/http-routing.ts";
import { command, eventually, withLab } from "../../../support/lab.ts";

test("tasks that rules concern stay away from a dockerd node, and its mesh does not reach them", {
  timeout: 600_000,
}, async () => {
  await withLab("wpoldock", 1, (lab) =>
    withDockerd({ name: "wpoldock28", version: "28" }, async (worker) => {
      const manager = (...args: readonly string[]) => lab.ok(1, ...args);
      await Promise.all([manager, worker.ok].map((docker) => docker("tag", "toolbox:latest", image)));
      await manager("swarm", "init", "--advertise-addr", lab.host(1).address);
      await plugIn(lab, worker, 1);
      await worker.ok(
        "swarm",
        "join",
        "--token",
        await manager("swarm", "join-token", "-q", "worker"),
        `${lab.host(1).address}:2377`,
      );
      await manager("network", "create", "-d", "overlay", "net");
      const create = (name: string, ...options: readonly string[]) =>
        manager(
          "service",
          "create",
          "-d",
          "--no-resolve-image",
          "--stop-signal",
          "KILL",
          "--network",
          "net",
          "--name",
          name,
          ...options,
          image,
          "httpd",
          "-f",
          "-h",
          "/etc",
        );
      const onWorker = ["--constraint", "node.role==worker"];
      await create("db", "--constraint", "node.role==manager", "-p", "8080:80");
      await create("early", ...onWorker);
      await Promise.all([runs(manager, "db", 1), runs(manager, "early", 1)]);
      // The node's mesh needs IPVS, which a kernel may lack. So this calls the task from the mesh's namespace itself.
      const task = await manager("ps", "-q", "--filter", "name=db");
      const address = await manager("inspect", "-f", "{{.NetworkSettings.Networks.ingress.IPAddress}}", task);
      const base = dirname(worker.dataRoot);
      // dockerd has mounted the namespace in a mount namespace of its own.
      const root = `/proc/${(await readFile(`${base}/pid`, "utf8")).trim()}/root`;
      const mesh = `${root}${base}/exec/netns/ingress_sbox`;
      const workerReaches = () =>
        getsThrough(
          "curl",
          command(["nsenter", `--net=${mesh}`, "curl", "-sf", "-m", "2", `http://${address}:8080/hostname`]),
        );
      await eventually("the worker has its mesh", () => existsSync(mesh));
      await eventually("the worker's mesh reaches db", workerReaches);

      const close = ["service", "update", "-d", "--label-add", "weft.allow.from=none", "db"];
      assert.match((await lab.docker(1, ...close)).stderr, /task early.1.\w+ runs on node \S+, and it runs dockerd/);
      await manager("service", "rm", "early");
      await eventually("the rule is accepted", async () => (await lab.docker(1, ...close)).code === 0);
      assert.match(await requestFrom(lab, `http://${lab.host(1).address}:8080/hostname`, "x"), /200$/);
      assert.equal(await workerReaches(), false);
      assert.match(await weft(lab, 1, "policy", "status"), /unable +it runs dockerd/);

      await create("late", ...onWorker);
      await eventually("the task says why it waits", async () =>
        /network policy cannot be enforced on 1 node: it runs dockerd/.test(
          await manager("service", "ps", "--no-trunc", "late"),
        ),
      );
      await manager("service", "update", "-d", "--label-add", "weft.allow.from=any", "db");
      await manager("service", "update", "-d", "--label-rm", "weft.allow.from", "db");
      await runs(manager, "late", 1);
    }),
  );
});
