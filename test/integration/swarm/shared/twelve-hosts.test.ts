// Tests as many hosts as fit a small machine: a service on all of them, with its names and its published port on each.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { command, eventually, withLab } from "../../../support/lab.ts";

const hostCount = 12;
const taskCount = 2 * hostCount;
const published = 8089;

test("twelve hosts", async (t) => {
  await withLab("wtwelve", hostCount, async (lab) => {
    const numbers = lab.hosts.map(({ number }) => number);
    const outside = (...words: readonly string[]) =>
      command(["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`, ...words]);
    const get = (host: number) =>
      outside("curl", "-s", "--max-time", "5", `http://${lab.host(host).address}:${published}/`);
    const isPage = (text: string) => /^[0-9a-f]{12}\n$/.test(text);
    const knows = async (host: number, count: number) => {
      const found = await lab.docker(host, "exec", "probe", "nslookup", "tasks.web");
      return new Set(found.stdout.match(/(?<=^Address(?: \d+)?: )10\.0\.1\.\d+/gm)).size === count;
    };

    const since = (start: number) => `${((performance.now() - start) / 1000).toFixed(1)} s`;
    const memory = async () => {
      const all = await Promise.all(
        lab.hosts.map(async ({ pidFile }) => {
          const status = await readFile(`/proc/${Number(await readFile(pidFile, "utf8"))}/status`, "utf8");
          return Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1]) / 1024;
        }),
      );
      return `${Math.min(...all).toFixed(0)} to ${Math.max(...all).toFixed(0)} MiB, the manager ${all[0]?.toFixed(0)}`;
    };

    await t.test("all are ready, and take a share of a service's tasks", async (part) => {
      const joining = performance.now();
      await formSwarm(lab);
      await eventually("twelve nodes", async () => {
        const shown = await lab.ok(1, "node", "ls", "--format", "{{.Status}}");
        return shown.split("\n").filter((line) => line === "Ready").length === hostCount;
      });
      part.diagnostic(`twelve nodes ready after ${since(joining)}, weftd's memory ${await memory()}`);
      await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
      await Promise.all(
        numbers.map((number) =>
          lab.ok(number, "run", "-d", "--name", "probe", "--network", "cloth", "toolbox", "sleep", "3600"),
        ),
      );
      const serve = ["sh", "-c", "hostname >/tmp/index.html; exec httpd -f -p 80 -h /tmp"];
      const options = ["--replicas", String(taskCount), "--network", "cloth", "-p", `${published}:80`];
      const create = ["service", "create", "-d", "--no-resolve-image", "--stop-grace-period", "1s", "--name", "web"];
      const starting = performance.now();
      await lab.ok(1, ...create, ...options, "toolbox", ...serve);
      await eventually("two tasks for each host", async () => {
        return (await lab.ok(1, "service", "ls", "--format", "{{.Replicas}}")) === `${taskCount}/${taskCount}`;
      });
      part.diagnostic(`${taskCount} tasks run after ${since(starting)}`);
      await Promise.all(
        numbers.map((number) => eventually(`host ${number} knows all tasks`, () => knows(number, taskCount))),
      );
      part.diagnostic(`every host knows all after ${since(starting)}, weftd's memory ${await memory()}`);
      const places = await lab.ok(1, "service", "ps", "web", "--format", "{{.Node}}");
      for (const number of numbers) {
        assert.equal(places.split("\n").filter((name) => name === `host${number}`).length, 2, places);
      }
    });

    await t.test("the published port answers on every host, and leads to tasks everywhere", async () => {
      for (const number of numbers) {
        await eventually(`host ${number} answers`, async () => isPage((await get(number)).stdout));
      }
      // All requests enter at one host. A client that takes turns does not stay with one task for long.
      const url = `http://${lab.host(hostCount).address}:${published}/?[1-${2 * taskCount}]`;
      const { stdout } = await outside("curl", "-s", "--max-time", "5", "-H", "Connection: close", url);
      const seen = stdout.split(/(?<=\n)/);
      assert.equal(seen.length, 2 * taskCount, stdout);
      assert.ok(seen.every(isPage), seen.join());
      assert.ok(new Set(seen).size > taskCount / 2, `${new Set(seen).size} tasks in ${seen.length} requests`);
    });

    await t.test("fewer tasks: every host learns of it", async (part) => {
      const start = performance.now();
      await lab.ok(1, "service", "scale", "-d", "web=3");
      await Promise.all(numbers.map((number) => eventually(`host ${number} knows three`, () => knows(number, 3))));
      part.diagnostic(`every host knows the three that are left after ${since(start)}`);
      for (const number of numbers) assert.ok(isPage((await get(number)).stdout));
    });
  });
});
