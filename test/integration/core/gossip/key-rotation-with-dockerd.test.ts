// Tests a real dockerd in a swarm whose keys rotate in quick succession, while it runs and while it is stopped.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { plugIn, withDockerd } from "../../../support/dockerd.ts";
import { weftOk } from "../../../support/edge.ts";
import { eventually, withLab } from "../../../support/lab.ts";

test("a dockerd follows rotations in quick succession, and those that it slept through", async (t) => {
  await withLab("wkeysdk", 1, async (lab) => {
    await withDockerd({ name: "wkeysdkd", version: "28" }, async (dockerd) => {
      await plugIn(lab, dockerd, 7);
      const pid = Number(readFileSync(`${dockerd.socket.replace(/sock$/, "pid")}`, "utf8"));
      await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
      // With more frequent heartbeats, lost nodes are found sooner.
      await lab.ok(1, "swarm", "update", "--dispatcher-heartbeat", "2s");
      const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
      await dockerd.ok("swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
      await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
      await lab.ok(1, "run", "-d", "--name", "ours", "--network", "cloth", "toolbox", "sleep", "1000");
      await dockerd.ok("run", "-d", "--name", "theirs", "--network", "cloth", "toolbox", "sleep", "1000");
      const rotate = () => weftOk(lab, "rotate-keys");
      let count = 0;
      /** Checks that each side learns a new name of the other one. */
      const understand = async (what: string) => {
        const name = `n${count++}`;
        await lab.ok(1, "run", "-d", "--name", `ours-${name}`, "--network", "cloth", "toolbox", "sleep", "1000");
        await dockerd.ok("run", "-d", "--name", `theirs-${name}`, "--network", "cloth", "toolbox", "sleep", "1000");
        const start = performance.now();
        await eventually(`${what}: ours hears theirs`, async () => {
          return (await lab.docker(1, "exec", "ours", "nslookup", `theirs-${name}.`)).code === 0;
        });
        await eventually(`${what}: theirs hears ours`, async () => {
          return (await dockerd.docker("exec", "theirs", "nslookup", `ours-${name}.`)).code === 0;
        });
        t.diagnostic(`${what}: ${Math.round(performance.now() - start)} ms`);
      };
      const isDown = async () =>
        /Down/.test(await lab.ok(1, "node", "ls", "--format", "{{if not .Self}}{{.Status}}{{end}}"));

      await t.test("more rotations one after another than there are keys", async () => {
        await understand("before");
        for (let turn = 0; turn < 4; turn++) assert.match(await rotate(), /sent to: \S+, \S+\n$/);
        await understand("after four");
      });

      await t.test("three rotations while it is stopped", async () => {
        process.kill(pid, "SIGSTOP");
        try {
          await eventually("it is down", isDown);
          for (let turn = 0; turn < 3; turn++) assert.match(await rotate(), /offline, get the keys when they return: /);
        } finally {
          process.kill(pid, "SIGCONT");
        }
        await eventually("it is back", async () => !(await isDown()));
        await understand("after sleep");
      });
    });
  });
});
