// A swarm's overlays meet the networks, containers and settings that a worker has of its own.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { idle, openProject } from "../../../support/deploy.ts";
import { assertRefused, lan, pageAt, untilPage, webService, weftOk, weftOn } from "../../../support/edge.ts";
import { eventually, restart, restartWith, stopWeftd, withLab } from "../../../support/lab.ts";

const [manager, worker] = [1, 2];
const sleeper = ["toolbox", "sleep", "1000"];
const server = ["toolbox", "sh", "-c", "cd /tmp; echo hello >index.html; exec httpd -f -p 80"];

test("overlays beside a worker's own networks", { timeout: 900_000 }, async (t) => {
  await withLab("beside", 2, async (lab) => {
    await formSwarm(lab);
    const overlay = (...words: readonly string[]) => lab.ok(manager, "network", "create", "-d", "overlay", ...words);
    const update = (...words: readonly string[]) => weftOn(lab, manager, "network", "update", ...words);
    const subnetsOf = (host: number, network: string) =>
      lab.ok(host, "network", "inspect", "-f", "{{range .IPAM.Config}}{{.Subnet}} {{end}}", network);

    await t.test("no overlay takes the subnet of a bridge or macvlan", async () => {
      await overlay("--attachable", "--subnet", "10.0.1.0/29", "small");
      await lab.ok(worker, "network", "create", "--subnet", "10.0.2.0/24", "own");
      await lab.ok(
        worker,
        "network",
        "create",
        "-d",
        "macvlan",
        "-o",
        "parent=eth0",
        "--subnet",
        "10.0.3.0/24",
        "wire",
      );
      await eventually("the leader knows the worker's networks", async () => {
        const { output } = await update("small", "--subnet-add", "10.0.3.0/25", "--dry-run");
        return /10\.0\.3\.0\/25 overlaps 10\.0\.3\.0\/24 of a local network on node host2/.test(output);
      });

      await weftOk(lab, "network", "update", "small", "--subnet-add", "auto");
      assert.equal(await subnetsOf(manager, "small"), "10.0.1.0/29 10.0.4.0/24");
      await overlay("next");
      assert.equal(await subnetsOf(manager, "next"), "10.0.5.0/24");
    });

    await t.test("no container joins a bridge and an overlay whose second subnet overlaps it", async () => {
      await lab.ok(worker, "network", "create", "--subnet", "10.0.4.0/24", "twin");
      await lab.ok(worker, "run", "-d", "--init", "--name", "both", "--network", "twin", ...sleeper);
      const connecting = lab.docker(worker, "network", "connect", "--ip", "10.0.1.5", "small", "both");
      await assertRefused(connecting, /conflicts with existing route/);
      await lab.ok(worker, "rm", "-f", "both");
      await lab.ok(worker, "network", "rm", "twin");
    });

    await t.test("a subnet stays while a container has a fixed address in it", async () => {
      await using project = await openProject(lab, "site");
      const networkWith = (subnet: string) => ({
        networks: { default: { attachable: true, ipam: { config: [{ subnet }] } } },
      });
      const fixedAt = (ipv4_address: string) => ({ app: { ...idle, networks: { default: { ipv4_address } } } });
      await project.define(fixedAt("10.70.0.9"), networkWith("10.70.0.0/24"));
      await project.deploy();

      const network = "site_default";
      const move = ["--subnet-add", "10.71.0.0/24", "--subnet-rm", "10.70.0.0/24"];
      const assertHeldBy = (holder: string) =>
        assertRefused(
          update(network, ...move),
          new RegExp(`container ${holder} has the fixed address 10\\.70\\.0\\.20 in`),
        );
      const fixed = ["--init", "--name", "fixed", "--network", network, "--ip", "10.70.0.20", ...sleeper];
      for (const host of [manager, worker]) {
        await lab.ok(host, "create", ...fixed);
        await assertHeldBy(`fixed on host${host}`);
        await lab.ok(host, "start", "fixed");
        await assertHeldBy(`fixed on host${host}`);
        await lab.ok(host, "stop", "fixed");
        await assertHeldBy(`fixed on host${host}`);
        await lab.ok(host, "rm", "fixed");
      }

      await lab.ok(worker, "run", "-d", "--init", "--name", "joined", ...sleeper);
      await lab.ok(worker, "network", "connect", "--ip", "10.70.0.20", network, "joined");
      await assertHeldBy("joined on host2");
      await project.define(fixedAt("10.71.0.9"), networkWith("10.71.0.0/24"));
      await project.fails(/container joined on host2 has the fixed address 10\.70\.0\.20/);
      assert.equal(await subnetsOf(manager, network), "10.70.0.0/24");

      // The advice of the refusal.
      await weftOk(lab, "network", "update", network, "--subnet-add", "10.71.0.0/24");
      await lab.ok(worker, "network", "disconnect", network, "joined");
      await lab.ok(worker, "network", "connect", "--ip", "10.71.0.20", network, "joined");
      await lab.ok(manager, "service", "rm", "site_app");
      await weftOk(lab, "network", "update", network, "--subnet-rm", "10.70.0.0/24");
      await lab.ok(worker, "restart", "joined");
      assert.equal(await subnetsOf(worker, network), "10.71.0.0/24");
      await lab.ok(worker, "rm", "-f", "joined");
    });

    await t.test("no container gets a fixed address in a subnet that is being removed", async () => {
      await overlay("--attachable", "--subnet", "10.72.0.0/24", "moving");
      await lab.ok(manager, "run", "-d", "--init", "--name", "holder", "--network", "moving", ...sleeper);
      await weftOk(lab, "network", "update", "moving", "--subnet-add", "10.73.0.0/24", "--subnet-rm", "10.72.0.0/24");
      await eventually("the worker knows", async () => (await subnetsOf(worker, "moving")).includes("10.73.0.0"));

      const isLeaving = /subnet 10\.72\.0\.0\/24 is being removed/;
      for (const host of [manager, worker]) {
        await assertRefused(
          lab.docker(host, "create", "--network", "moving", "--ip", "10.72.0.20", ...sleeper),
          isLeaving,
        );
        await lab.ok(host, "run", "-d", "--init", "--name", "late", ...sleeper);
        await assertRefused(lab.docker(host, "network", "connect", "--ip", "10.72.0.20", "moving", "late"), isLeaving);
        await lab.ok(host, "network", "connect", "--ip", `10.73.0.2${host}`, "moving", "late");
        await lab.ok(host, "rm", "-f", "late");
      }
      await lab.ok(manager, "rm", "-f", "holder");
    });

    await t.test("the setting ip limits new containers on overlays, and neither older ones nor services", async () => {
      const publishing = (name: string, port: number) =>
        lab.ok(worker, "run", "-d", "--init", "--name", name, "--network", "small", "-p", `${port}:80`, ...server);
      const url = (port: number) => `http://${lab.host(worker).address}:${port}/`;
      await publishing("older", 8080);
      await restartWith(lab, worker, "--ip", "127.0.0.1");
      await publishing("newer", 8081);
      await lab.ok(worker, "restart", "older", "newer");
      const inHostMode = ["--network", "small", "--publish", "published=8082,target=80,mode=host"];
      await lab.ok(manager, ...webService("web", ...inHostMode, "--constraint", "node.role==worker"));

      await untilPage(lan(lab), url(8080), /hello/);
      await untilPage(lan(lab), url(8082), /host2/);
      await eventually("it answers on loopback", async () => {
        return /hello/.test((await lab.inHost(worker, "curl", "-s", "http://127.0.0.1:8081/")).stdout);
      });
      assert.equal(await pageAt(lan(lab), url(8081)), undefined);
      assert.equal(await lab.ok(worker, "port", "newer"), "80/tcp -> 127.0.0.1:8081");
      await lab.ok(worker, "rm", "-f", "older", "newer");
      await lab.ok(manager, "service", "rm", "web");
    });

    await t.test("the name of an overlay is not the beginning of another network's id", async () => {
      const id = await lab.ok(worker, "network", "inspect", "-f", "{{.Id}}", "own");
      const [name, prefix] = [id.slice(0, 4), id.slice(0, 5)];
      const nameOf = (term: string) => lab.docker(worker, "network", "inspect", "-f", "{{.Name}}", term);
      await lab.ok(worker, "run", "-d", "--init", "--name", "member", "--network", prefix, ...sleeper);
      assert.equal((await nameOf(name)).stdout, "own\n");

      await overlay(name);
      await eventually("the worker knows the name", async () => /not found/.test((await nameOf(name)).output));
      await assertRefused(
        lab.docker(worker, "run", "--rm", "--network", name, "toolbox", "true"),
        /not manually attachable/,
      );
      await assertRefused(lab.docker(worker, "network", "connect", name, "member"), /not manually attachable/);
      await assertRefused(lab.docker(worker, "network", "disconnect", name, "member"), /not found/);
      // A name that has only digits may also mean a port.
      await assertRefused(weftOn(lab, worker, "network", "inspect", name), /not found|no |is not published/);
      assert.equal(await lab.ok(worker, "ps", "-q", "-f", `network=${name}`), "");
      await lab.ok(worker, "stop", "member");
      await assertRefused(lab.docker(worker, "network", "rm", name), /not found/);
      assert.equal((await nameOf(prefix)).stdout, "own\n");

      await stopWeftd(lab, manager);
      await restart(lab, worker);
      await assertRefused(lab.docker(worker, "network", "rm", name), /cannot tell which network/);
      await assertRefused(
        lab.docker(worker, "create", "--network", name, "toolbox", "true"),
        /cannot tell which network/,
      );
      assert.equal((await nameOf(id.slice(0, 12))).stdout, "own\n");
      await lab.ok(worker, "start", "member");
      await lab.ok(worker, "network", "disconnect", "own", "member");
    });
  });
});
