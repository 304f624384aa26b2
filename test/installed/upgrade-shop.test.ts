// `weft setup` upgrades three managers of release 0.5.0, and they go back, while a visitor uses examples/shop.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";
import { namespacePath } from "../../src/lab/model.ts";
import { installedVersion } from "../../tools/package/model.ts";
import { checkOut, composeFileOf050 } from "../shop/checkout.ts";
import { openClient } from "../shop/client.ts";
import { formatCounts } from "../shop/scenario.ts";
import { shopHost, Visitor } from "../shop/visitor.ts";
import { BootedHosts } from "../support/booted-host.ts";
import { bootLaptop, bootServer, formManagers, installClient, listNodes, loadShopImages } from "./ssh-hosts.ts";
import { install, releasedPackage } from "./weft-package.ts";

const showVersion = "dpkg-query --show weft | cut -f2";

test("the shop through an upgrade from 0.5.0 and back", { timeout: 2_400_000 }, async (t) => {
  await using group = await BootedHosts.open("upgrade-shop");
  const a = await bootServer(group, { name: "a", suite: "trixie" });
  const b = await bootServer(group, { name: "b", suite: "bookworm" });
  const c = await bootServer(group, { name: "c", suite: "bookworm" });
  const servers = [a, b, c] as const;
  const laptop = await bootLaptop(group, servers);
  await installClient(laptop);
  const released = await releasedPackage("3347a47b");
  for (const host of servers) await install(host, released);
  await formManagers(servers);
  await loadShopImages(a);

  const checkout = await checkOut(laptop.path("/root/shop"));
  const useNewSettings = await checkout.edit("compose.yaml", () => composeFileOf050);
  cpSync(checkout.directory, a.path("/root/shop"), { recursive: true });
  await a.ok("weft http enable; cd shop; weft deploy");
  const entries = servers.map(({ address }) => `http://${address}`);
  for (const entry of entries) await laptop.until(`curl -sf -H 'Host: ${shopHost}' ${entry}/orders`, "[]");

  using client = openClient(namespacePath(await a.router()));
  const visitor = new Visitor(client, entries);
  const underRequests = (title: string, act: () => Promise<unknown>) =>
    t.test(title, async (t) => {
      const tally = await visitor.during(act);
      const missing = await visitor.findMissing();
      t.diagnostic(formatCounts(tally, { missing: missing.length, orders: visitor.ledger.size }));
      assert.deepEqual({ missing, failures: tally.failures }, { missing: [], failures: [] });
    });
  const tasksOf = (services: string) => a.ok(`docker service ps -q -f desired-state=running ${services} | sort`);
  const databaseTasks = await tasksOf("shop_db shop_redis");
  const deploy = async () => {
    await laptop.ok("cd shop; weft deploy");
    for (const { version } of await visitor.get("/")) assert.equal(version, checkout.version);
    assert.equal(await tasksOf("shop_db shop_redis"), databaseTasks);
  };

  await underRequests("the upgrade replaces the proxies, and no task of the shop", async () => {
    const shopServices = "$(docker stack services -q shop)";
    const before = await tasksOf(shopServices);
    const listProxies = "docker ps -q -f name=weft-http";
    const proxies = await Promise.all(servers.map((host) => host.ok(listProxies)));
    await laptop.ok("weft setup root@a root@b root@c --yes");
    for (const [index, host] of servers.entries()) {
      assert.equal(await host.ok(showVersion), installedVersion());
      await host.until(listProxies, new RegExp(`^(?!${proxies[index]})\\w+\n$`));
    }
    assert.equal(await tasksOf(shopServices), before);
  });

  await underRequests("the new client deploys the new settings", async () => {
    await useNewSettings();
    await deploy();
  });

  await underRequests("a release with a migration follows", async () => {
    await checkout.addMigration();
    await deploy();
  });

  await t.test("the package refuses to go back while a label would lose its protection", async (t) => {
    await a.ok("docker node update --label-add weft.data-path-only=true a");
    t.after(() => a.ok("docker node update --label-rm weft.data-path-only a"));
    await assert.rejects(install(a, released, "--allow-downgrades"), /first change the labels/);
    assert.equal(await a.ok(showVersion), installedVersion());
  });

  await underRequests("the hosts go back, and keep the databases' tasks", async () => {
    await a.ok("docker service update -d --label-add weft.blue-green=off shop_nginx");
    await a.until("docker service ps shop_nginx --format '{{.DesiredState}}' | sed '/Ready/!d' | wc -l", "0");
    for (const host of servers) {
      await install(host, released, "--allow-downgrades");
      await host.until(listNodes, "a Ready Reachable\nb Ready Reachable\nc Ready Reachable");
      assert.equal(await host.ok(showVersion), "0.5.0");
    }
    assert.equal(await tasksOf("shop_db shop_redis"), databaseTasks);
  });
});
