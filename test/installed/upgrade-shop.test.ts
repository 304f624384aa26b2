// `weft setup` upgrades three managers of release 0.4.0, while a visitor uses examples/shop.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";
import { packageVersion } from "../../src/base/installation.ts";
import { namespacePath } from "../../src/lab/model.ts";
import { checkOut, composeFileOf050 } from "../shop/checkout.ts";
import { openClient } from "../shop/client.ts";
import { formatCounts } from "../shop/scenario.ts";
import { shopHost, Visitor } from "../shop/visitor.ts";
import { BootedHosts } from "../support/booted-host.ts";
import { bootLaptop, bootServer, formManagers, installClient, loadShopImages } from "./ssh-hosts.ts";
import { install, releasedPackage } from "./weft-package.ts";

test("the shop through an upgrade from 0.4.0", { timeout: 2_400_000 }, async (t) => {
  await using group = await BootedHosts.open("upgrade-shop");
  const a = await bootServer(group, { name: "a", suite: "trixie" });
  const b = await bootServer(group, { name: "b", suite: "bookworm" });
  const c = await bootServer(group, { name: "c", suite: "bookworm" });
  const servers = [a, b, c] as const;
  const laptop = await bootLaptop(group, servers);
  await installClient(laptop);
  for (const host of servers) await install(host, await releasedPackage("7028c83f"));
  await formManagers(servers);
  await loadShopImages(a);

  const checkout = await checkOut(laptop.path("/root/shop"));
  // All of the shop's own settings for Weft are newer than 0.4.0.
  const useNewSettings = await checkout.edit("compose.yaml", () =>
    composeFileOf050.replaceAll(/^ *(x-weft-|weft\.).*\n/gm, "").replaceAll(/^ {4}labels:\n(?! {6})/gm, ""),
  );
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
      assert.match(await host.ok("docker version"), new RegExp(`Weft:\\s+Version:\\s+${packageVersion()}`));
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
});
