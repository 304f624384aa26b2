// `weft setup` upgrades three managers of release 0.7.0, and they go back, while visitors use examples/shop and 30 small sites.
// One host has a drop-in for dockerd, and another a partition at /var/lib/docker. 0.7.0 used neither.
import assert from "node:assert/strict";
import { test } from "node:test";
import { namespacePath } from "../../src/clients/lab/model.ts";
import { installedVersion } from "../../tools/package/model.ts";
import { checkOut } from "../shop/checkout.ts";
import { openClient } from "../shop/client.ts";
import { formatCounts } from "../shop/scenario.ts";
import { shopHost, Visitor } from "../shop/visitor.ts";
import { siteNames } from "../sites/sites.ts";
import { type BootedHost, BootedHosts } from "../support/booted-host.ts";
import { createSites, SitesVisitor } from "./small-sites.ts";
import {
  bootLaptop,
  bootServerWithEngine,
  formManagers,
  installClient,
  listNodes,
  loadShopImages,
} from "./ssh-hosts.ts";
import { importToolbox, install, releasedClient, releasedPackage } from "./weft-package.ts";

const showVersion = "dpkg-query --show weft | cut -f2";
const earlierClient = "DOCKER_HOST=ssh://root@a node /opt/package/weft.cjs";
const currentClient = "DOCKER_HOST=ssh://root@a weft";
const sites = siteNames(30);

/** 0.7.0 ignored this. The first flag only closes something, and the others wait for the operator. */
const dropIn = `[Service]
ExecStart=
ExecStart=/usr/bin/dockerd --ip=127.0.0.1 -H fd:// -H tcp://127.0.0.1:2375 --tls=false --data-root /srv/docker
`;
const showRootAndListeners = "docker info -f '{{.DockerRootDir}}'; ss -Hltn | grep -c :2375 || true";

test("the shop through an upgrade from 0.7.0 and back", { timeout: 2_400_000 }, async (t) => {
  await using group = await BootedHosts.open("upgrade-shop");
  const a = await bootServerWithEngine(group, { name: "a", suite: "trixie" });
  const b = await bootServerWithEngine(group, { name: "b", suite: "bookworm" });
  const c = await bootServerWithEngine(group, { name: "c", suite: "bookworm" });
  const servers = [a, b, c] as const;
  const laptop = await bootLaptop(group, servers);
  await installClient(laptop);
  await laptop.ok(`tar -C /opt -xf ${laptop.copyIn(await releasedClient("df743289"))}`);

  b.write("/etc/systemd/system/docker.service.d/override.conf", dropIn);
  await c.ok("mkdir /var/lib/docker; mount -t tmpfs tmpfs /var/lib/docker");
  const released = await releasedPackage("df743289");
  for (const host of servers) await install(host, released);
  await formManagers(servers);
  await loadShopImages(a);
  for (const host of servers) await importToolbox(host);

  const checkout = await checkOut(laptop.path("/root/shop"));
  await laptop.ok(`${earlierClient} http enable; cd shop; ${earlierClient} deploy`);
  await createSites(a, sites);
  const entries = servers.map(({ address }) => `http://${address}`);
  for (const entry of entries) await laptop.until(`curl -sf -H 'Host: ${shopHost}' ${entry}/orders`, "[]");

  using client = openClient(namespacePath(await a.router()));
  const visitor = new Visitor(client, entries);
  const sitesVisitor = new SitesVisitor(client, { sites, entries });
  await sitesVisitor.untilServed();
  const underRequests = (title: string, act: () => Promise<unknown>) =>
    t.test(title, async (t) => {
      const shopping = visitor.during(act);
      const { sent, failures } = await sitesVisitor.during(shopping);
      const tally = await shopping;
      const missing = await visitor.findMissing();
      t.diagnostic(formatCounts(tally, { missing: missing.length, orders: visitor.ledger.size }));
      t.diagnostic(`small sites: ${failures.length} of ${sent} requests failed`);
      assert.deepEqual({ missing, failures: [...tally.failures, ...failures] }, { missing: [], failures: [] });
    });

  const tasksOf = (services: string) => a.ok(`docker service ps -q -f desired-state=running ${services} | sort`);
  const allTasks = () => tasksOf(`$(docker stack services -q shop) ${sites.join(" ")}`);
  const databaseTasks = await tasksOf("shop_db shop_redis");
  const deploy = async (weft: string) => {
    await laptop.ok(`cd shop; ${weft} deploy`);
    for (const { version } of await visitor.get("/")) assert.equal(version, checkout.version);
    assert.equal(await tasksOf("shop_db shop_redis"), databaseTasks);
  };

  const untilRunning = async (host: BootedHost, version: string) => {
    await host.until(listNodes, "a Ready Reachable\nb Ready Reachable\nc Ready Reachable");
    assert.equal(await host.ok(showVersion), version);
  };

  // Whether the proxies are replaced depends on the two releases' supervisors and versions of Node.
  const untilProxiesAreCurrent = async () => {
    await a.until("weft doctor | sed '/WEFT646/!d' | wc -l", "0");
    for (const host of servers) await host.until("docker ps -q -f name=weft-http | wc -l", "1");
  };

  await underRequests("the upgrade keeps the services' tasks, moves no data and opens no listener", async () => {
    const before = await allTasks();
    await laptop.ok("weft setup root@a root@b root@c --yes");
    for (const host of servers) await untilRunning(host, installedVersion());
    await untilProxiesAreCurrent();

    assert.equal(await allTasks(), before);
    for (const host of servers) assert.equal(await host.ok(showRootAndListeners), "/var/lib/weft\n0");
  });

  await t.test("the doctor names the settings that wait", async () => {
    const { stdout } = await laptop.run(`${currentClient} doctor`);
    assert.match(stdout, /--data-root=\S+ has no effect/);
    assert.match(stdout, /the disk at \/var\/lib\/docker has no effect/);
  });

  await underRequests("the client of 0.7.0 deploys to the new hosts", async () => {
    await checkout.changeCode();
    await deploy(earlierClient);
  });

  await underRequests("the new client deploys a release with a migration", async () => {
    await checkout.addMigration();
    await deploy(currentClient);
  });

  await t.test("the package refuses to go back to 0.6.0 while a port would open at every address", async (t) => {
    const port = "--publish 8099:80 --label weft.publish-on=127.0.0.1";
    await a.ok(`docker service create -d --no-resolve-image --name private --replicas 0 ${port} toolbox`);
    t.after(() => a.ok("docker service rm private"));

    await assert.rejects(
      install(a, await releasedPackage("2b330f6b"), "--allow-downgrades"),
      /first change the labels/,
    );
    assert.equal(await a.ok(showVersion), installedVersion());
  });

  await underRequests("the way back keeps the tasks", async () => {
    const before = await allTasks();
    for (const host of servers) {
      await install(host, released, "--allow-downgrades");
      await untilRunning(host, "0.7.0");
    }
    await untilProxiesAreCurrent();

    assert.equal(await allTasks(), before);
    for (const host of servers) assert.equal(await host.ok(showRootAndListeners), "/var/lib/weft\n0");
  });

  await underRequests("the client of 0.7.0 deploys after the new client's release", async () => {
    await checkout.changeCode();
    await deploy(earlierClient);
  });
});
