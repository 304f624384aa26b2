// Tests the examples as their README describes them: everyday applications by `docker stack deploy` on three hosts.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { formSwarm, loadAppImage } from "../../../support/app-image.ts";
import { command, eventually, succeeds, withLab } from "../../../support/lab.ts";

const examples = fileURLToPath(new URL("../../../../examples", import.meta.url));
const docker28 = fileURLToPath(new URL("../../../../.weft/tools/docker-28/usr/bin/docker", import.meta.url));

/** Their tasks ignore the stop signal, so they end at different times. */
const sleepers = `
services:
  first: { image: toolbox, command: sleep 1000, stop_grace_period: 1s, deploy: { replicas: 4 } }
  last: { image: toolbox, command: sleep 1000, stop_grace_period: 3s }
`;

test("examples", async (t) => {
  await withLab("wexample", 3, async (lab) => {
    await loadAppImage(lab);
    await formSwarm(lab);
    /** Fetches pages from outside, which is the network that the hosts are on. */
    const fetched = (...urls: readonly string[]) =>
      command(["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`, "curl", "-s", "--max-time", "5", ...urls]);
    const replicas = (service: string) =>
      lab.ok(1, "service", "ls", "--filter", `name=${service}`, "--format", "{{.Replicas}}");

    // No host of a lab reaches a registry.
    const deploy = ["stack", "deploy", "--resolve-image", "never", "-c"];

    await t.test("a page in front of a database with two replicas", async () => {
      await lab.ok(1, ...deploy, `${examples}/redis-page/compose.yaml`, "shop");
      await eventually("both databases are healthy", async () => (await replicas("shop_db")) === "2/2");
      for (const { address } of lab.hosts) {
        await eventually(`the page answers on ${address}`, async () =>
          /run_id/.test((await fetched(`http://${address}/cgi-bin/page`)).stdout),
        );
      }
      const seen = new Set<string>();
      for (let i = 0; i < 20; i++) {
        const [host] = lab.hosts.slice(i % 3);
        const page = await fetched(`http://${host?.address}/cgi-bin/page`);
        seen.add(/^run_id:(\w+)\s+visits:\d+\n$/.exec(page.stdout)?.[1] ?? assert.fail(page.output));
      }
      assert.equal(seen.size, 2, `the virtual IP leads to both: ${[...seen]}`);
      assert.match(await lab.ok(1, "stack", "services", "shop"), /shop_db[\s\S]*2\/2[\s\S]*shop_page[\s\S]*1\/1/);
      assert.match(await lab.ok(1, "stack", "ps", "shop"), /shop_db\.1[\s\S]*Running/);
      await lab.ok(1, "stack", "rm", "shop");
      await eventually("nothing of it is left", async () => {
        const left = await Promise.all([
          lab.ok(1, "service", "ls", "-q"),
          lab.ok(1, "config", "ls", "-q"),
          lab.ok(1, "network", "ls", "-q", "--filter", "name=shop_"),
          ...lab.hosts.map(({ number }) => lab.ok(number, "ps", "-aq")),
        ]);
        return left.join("") === "";
      });
    });

    await t.test("an nginx of one's own in front of tasks", async () => {
      await lab.ok(1, ...deploy, `${examples}/own-balancer/compose.yaml`, "site");
      await eventually("three tasks", async () => (await replicas("site_app")) === "3/3");
      const names = async () => {
        const urls = lab.hosts.map(({ address }) => `http://${address}:8080/?[1-10]`);
        return new Set((await fetched(...urls)).stdout.match(/^[0-9a-f]{12}$/gm));
      };
      await eventually("nginx leads to all three", async () => (await names()).size === 3);
      await lab.ok(1, "service", "scale", "-d", "site_app=4");
      await eventually("and to the fourth that came", async () => (await names()).size === 4);
      await lab.ok(1, "stack", "rm", "site");
    });

    await t.test("docker stack rm --detach=false returns once the tasks have stopped", async () => {
      const docker = [docker28, "-H", `unix://${lab.host(1).socket}`];
      const start = async () => {
        await succeeds("stack deploy", () => command([...docker, ...deploy, "-", "idle"], { input: sleepers }));
        await eventually("its tasks run", async () => (await replicas("idle_")) === "4/4\n1/1");
      };
      const remove = async (hosts: readonly number[]) => {
        await succeeds("stack rm", () => command([...docker, "stack", "rm", "--detach=false", "idle"]));
        for (const host of hosts) assert.equal(await lab.ok(host, "ps", "-q", "--filter", "name=idle_"), "");
        await eventually(
          "its network is gone",
          async () => (await lab.ok(1, "network", "ls", "-q", "--filter", "name=idle_")) === "",
        );
      };
      await start();
      await remove([1, 2, 3]);

      // A lost node never reports the end of its tasks.
      await start();
      assert.notEqual(await lab.ok(3, "ps", "-q", "--filter", "name=idle_"), "");
      await lab.powerOff(3);
      await remove([1, 2]);
    });

    await t.test("the README names every example", async () => {
      const readme = await readFile(`${examples}/README.md`, "utf8");
      const { stdout } = await command(["ls", "-p", examples]);
      for (const folder of stdout.split("\n").filter((name) => name.endsWith("/")))
        assert.ok(readme.includes(folder), folder);
    });
  });
});
