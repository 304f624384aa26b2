// `weft setup` upgrades three managers of release 0.9.0, while visitors use examples/shop and 12 small sites.
import assert from "node:assert/strict";
import { test } from "node:test";
import { namespacePath } from "../../src/clients/lab/model.ts";
import { packageVersion } from "../../src/lib/base/installation.ts";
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
  daemonsOf,
  formManagers,
  installClient,
  listNodes,
  loadShopImages,
} from "./ssh-hosts.ts";
import {
  importToolbox,
  install,
  previousCommit,
  releasedClient,
  releasedPackage,
  upgradeOptions,
} from "./weft-package.ts";

const showVersion = "dpkg-query --show weft | cut -f2";
const earlierClient = "DOCKER_HOST=ssh://root@a node /opt/package/weft.cjs";
const currentClient = "DOCKER_HOST=ssh://root@a weft";
const sites = siteNames(12);
const setup = "weft setup root@a root@b root@c";

test("the shop through an upgrade from 0.9.0", { timeout: 2_400_000 }, async (t) => {
  await using group = await BootedHosts.open("upgrade-shop");
  const a = await bootServerWithEngine(group, { name: "a", suite: "trixie" });
  const b = await bootServerWithEngine(group, { name: "b", suite: "bookworm" });
  const c = await bootServerWithEngine(group, { name: "c", suite: "bookworm" });
  const servers = [a, b, c] as const;
  const laptop = await bootLaptop(group, servers);
  await installClient(laptop);
  await laptop.ok(`tar -C /opt -xf ${laptop.copyIn(await releasedClient(previousCommit))}`);

  const released = await releasedPackage(previousCommit);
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

  const untilUpgraded = async (host: BootedHost) => {
    await host.until(listNodes, "a Ready Reachable\nb Ready Reachable\nc Ready Reachable");
    assert.equal(await host.ok(showVersion), installedVersion());
    assert.match(await host.ok("docker version"), new RegExp(`Weft:\\s+Version:\\s+${packageVersion()}`));
  };

  // Whether the proxies are replaced depends on the two releases' supervisors and versions of Node.
  const untilProxiesAreCurrent = async () => {
    await a.until("weft doctor | sed '/WEFT646/!d' | wc -l", "0");
    for (const host of servers) await host.until("docker ps -q -f name=weft-http | wc -l", "1");
  };

  await underRequests("the upgrade keeps the services' tasks", async () => {
    const before = await allTasks();
    await laptop.ok(`${setup} ${upgradeOptions}`);
    for (const host of servers) await untilUpgraded(host);
    await untilProxiesAreCurrent();

    assert.equal(await allTasks(), before);
  });

  await underRequests("the client of 0.9.0 deploys to the new hosts", async () => {
    await checkout.changeCode();
    await deploy(earlierClient);
  });

  await underRequests("the new client deploys a release with a migration", async () => {
    await checkout.addMigration();
    await deploy(currentClient);
  });

  await t.test("the package refuses to go back, with apt and with dpkg", async () => {
    const refusal = /cannot go back from \S+ to 0\.9\.0/;
    await assert.rejects(install(a, released, "--allow-downgrades"), refusal);
    await assert.rejects(a.ok(`dpkg -i ${a.copyIn(released)}`), refusal);
    assert.equal(await a.ok(showVersion), installedVersion());
  });

  await underRequests("the client of 0.9.0 deploys after the new client's release", async () => {
    await checkout.changeCode();
    await deploy(earlierClient);
  });

  await t.test("setup stops at the first host whose weftd does not start, also in a second run", async () => {
    for (const host of servers) host.write("/etc/default/weft", 'WEFTD_OPTS="--no-such-flag"\n');
    const before = await daemonsOf(servers);
    for (const message of [/weftd does not run.*Setup has stopped/s, /and start weftd.*Setup has stopped/s]) {
      const { code, output } = await laptop.run(`${setup} --yes --reinstall`);
      assert.match(output, message);
      assert.equal(code, 1);
      assert.equal((await daemonsOf(servers)).filter((pid, at) => pid === before[at]).length, 2);
    }
  });

  await t.test("--reinstall repairs that host, and goes on to the others", async () => {
    // systemd's next attempt would otherwise repair it.
    const stopRetries = "systemctl is-active weftd || systemctl stop weftd";
    for (const host of servers) await host.ok(`${stopRetries}; : >/etc/default/weft`);
    assert.match(await laptop.ok(`${setup} --yes --reinstall`), /and start weftd.*The swarm is ready/s);
  });
});
