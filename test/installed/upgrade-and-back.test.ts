// Three managers of release 0.9.0 are upgraded under requests and writes, and then return to their backups, as
// docs/upgrades.md says. Each has a database, in another kind of data root.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { namespacePath } from "../../src/clients/lab/model.ts";
import { installedVersion } from "../../tools/package/model.ts";
import { type BootedHost, BootedHosts } from "../support/booted-host.ts";
import { eventually } from "../support/lab.ts";
import { underLoad } from "../support/requests.ts";
import { composeOf, findRows, importLedgerImage, type LedgerSite, pagePath, queryOf } from "./ledger-sites.ts";
import { codeBlockWith } from "./manual.ts";
import { bootLaptop, bootServerWithEngine, formManagers, installClient, listNodes } from "./ssh-hosts.ts";
import { install, previousCommit, releasedClient, releasedPackage, upgradeOptions } from "./weft-package.ts";

const page = "docs/upgrades.md";
const backupFile = "/root/before-upgrade.weft";
const movedRoot = "/srv/moved";
const earlierClient = "DOCKER_HOST=ssh://root@a node /opt/package/weft.cjs";
const currentClient = "DOCKER_HOST=ssh://root@a weft";
const allReady = "a Ready Reachable\nb Ready Reachable\nc Ready Reachable";
const showVersion = "dpkg-query --show weft | cut -f2";
const listTcpPorts = "ss -Hltn | awk '$4 !~ /^(127\\.|\\[::1\\])/ { sub(/.*:/, \"\", $4); print $4 }' | sort -un";

/** No host's ufw allows this one. It is closed only on b: the ports of a bypass the input rules, and c has none. */
const adminPort = 8090;
/** It has a network policy. */
const locked: LedgerSite = { name: "locked", node: "a", ports: [8081] };
const plain: LedgerSite = { name: "plain", node: "b", ports: [8082, adminPort] };
/** `docker stack deploy` makes it, with a volume that Docker has written. */
const stack: LedgerSite = { name: "stack", node: "c", ports: [8083] };
const sites = [locked, plain, stack];

const rules = { "weft.allow.from": "web:5432" };
const callDatabase = "if timeout 1 pg_isready -qh db; then echo open; else echo closed; fi";

/** The project, with a service that tries all the time to reach the database. */
function protectedProject(databaseLabels: Readonly<Record<string, string>>): string {
  const { services, volumes } = composeOf(locked, databaseLabels);
  const intruder = { image: "ledger", command: ["sh", "-c", `while sleep 0.3; do ${callDatabase}; done`] };
  return JSON.stringify({
    services: { ...services, intruder: { ...intruder, stop_signal: "SIGKILL" } },
    volumes,
  });
}

class Cluster {
  readonly laptop: BootedHost;
  readonly servers: readonly [BootedHost, BootedHost, BootedHost];
  /** The rows that a visitor has got as a response. */
  acknowledged: readonly string[] = [];

  constructor(laptop: BootedHost, servers: Cluster["servers"]) {
    this.laptop = laptop;
    this.servers = servers;
  }

  hostOf(site: LedgerSite): BootedHost {
    return this.servers[sites.indexOf(site)] ?? assert.fail(site.name);
  }

  /** Each site, through each host. */
  urls(): readonly string[] {
    return this.servers.flatMap(({ address }) => sites.map(({ ports }) => `http://${address}:${ports[0]}${pagePath}`));
  }

  async untilServed(): Promise<void> {
    await this.servers[0].until(listNodes, allReady);
    for (const url of this.urls()) await this.laptop.until(`curl -sfm 5 ${url}`, /^row-/);
  }

  async underRequests(t: TestContext, act: () => Promise<unknown>): Promise<void> {
    const urls = this.urls();
    const actAndGoOn = async (more: (count: number) => Promise<unknown>) => {
      await act();
      await more(3 * urls.length);
    };
    const report = await underLoad(namespacePath(await this.laptop.router()), urls, actAndGoOn, 3);
    t.diagnostic(`${report.failed} of ${report.failed + report.answered} requests failed`);
    t.diagnostic(`the slowest took ${report.slowestMs} ms`);
    this.acknowledged = [...this.acknowledged, ...Object.keys(report.bodies)];
    assert.deepEqual(report.failures, []);
  }

  /** The site's acknowledged rows that are not among these lines. */
  findMissing({ name }: LedgerSite, lines: string): readonly string[] {
    const wanted = new Set(this.acknowledged.filter((row) => row.startsWith(`row-${name}-`)));
    assert.ok(wanted.size > 0, `${name} has no rows`);
    return [...wanted.difference(new Set(lines.split("\n")))];
  }

  async checkRows(t: TestContext): Promise<void> {
    for (const site of sites) {
      const rows = await this.hostOf(site).ok(queryOf(site, "table ledger"));
      assert.deepEqual(this.findMissing(site, rows), [], site.name);
    }
    assert.equal(await this.hostOf(stack).ok(queryOf(stack, "table docker_rows")), "1");
    t.diagnostic(`all ${this.acknowledged.length} acknowledged rows are there`);
  }

  /** Lists each host's ports that are open from outside. */
  async readOpenPorts(): Promise<readonly (readonly string[])[]> {
    const read = async (host: BootedHost) => {
      const ports = `${adminPort} 5432 ${(await host.ok(listTcpPorts)).replaceAll("\n", " ")}`;
      const probe = `timeout 2 bash -c ": </dev/tcp/${host.address}/$port" 2>/dev/null && echo $port`;
      return (await this.laptop.ok(`for port in ${ports}; do ${probe} & done | sort -un`)).split("\n");
    };
    return await Promise.all(this.servers.map(read));
  }

  async checkIntruder(): Promise<void> {
    const fromWeb = `for id in $(docker ps -qf name=locked_web); do docker exec $id sh -c '${callDatabase}'; done`;
    await eventually("the same call gets through from web", async () => {
      const results = await Promise.all(this.servers.map((host) => host.run(fromWeb)));
      return results.some(({ stdout }) => stdout.includes("open"));
    });
    assert.equal(await this.servers[0].ok("docker service logs --raw locked_intruder | sort -u"), "closed");
  }
}

/** The host a has its data root at /var/lib/docker, b one that was moved, and c one of Docker. */
async function openEarlierCluster(group: BootedHosts): Promise<Cluster> {
  const a = await bootServerWithEngine(group, { name: "a", suite: "trixie", packages: "ufw" });
  const b = await bootServerWithEngine(group, { name: "b", suite: "bookworm", packages: "ufw" });
  const c = await bootServerWithEngine(group, { name: "c", suite: "trixie", packages: "docker.io docker-cli" });
  const laptop = await bootLaptop(group, [a, b, c]);
  const cluster = new Cluster(laptop, [a, b, c]);
  await installClient(laptop);
  await laptop.ok(`tar -C /opt -xf ${laptop.copyIn(await releasedClient(previousCommit))}`);

  await importLedgerImage(c);
  await c.ok(`docker run -d --name old --restart always ledger sleep 100000
    docker run -d --name stack_db -v stack_data:/var/lib/postgresql/data ledger`);
  await c.until(queryOf(stack, "create table docker_rows as select 1"), "SELECT 1");
  await c.ok("docker stop stack_db; docker rm stack_db");

  for (const host of [a, b]) await host.ok("ufw allow 22,2377,7946/tcp; ufw allow 4789,7946/udp; ufw --force enable");
  await b.ok("ufw allow 8081:8083/tcp");
  a.write("/etc/docker/daemon.json", JSON.stringify({ "published-ports-obey-input": false }));
  for (const host of cluster.servers) await install(host, await releasedPackage(previousCommit));
  await c.ok("weft take-over");
  for (const host of [a, b]) await importLedgerImage(host);
  await formManagers(cluster.servers);

  laptop.write("/root/locked/compose.yaml", protectedProject(rules));
  laptop.write("/root/plain/compose.yaml", JSON.stringify(composeOf(plain)));
  a.write("/root/stack.yaml", JSON.stringify(composeOf(stack)));
  await a.ok("docker stack deploy --detach --resolve-image never -c stack.yaml stack");
  await Promise.all(["locked", "plain"].map((folder) => laptop.ok(`cd ${folder}; ${earlierClient} deploy`)));
  await cluster.untilServed();

  await b.ok(`weft down --all; mv /var/lib/docker ${movedRoot}`);
  b.write("/etc/docker/daemon.json", JSON.stringify({ "data-root": movedRoot }));
  await b.ok("weft up");
  await cluster.untilServed();
  return cluster;
}

/** Says for each path that a nightly job may name whether its archive has all of the site's rows. */
async function archiveEachPath(cluster: Cluster, site: LedgerSite): Promise<Record<string, string>> {
  const host = cluster.hostOf(site);
  const results: Record<string, string> = {};
  await host.ok(queryOf(site, "checkpoint"));
  for (const path of ["/var/lib/docker", movedRoot]) {
    const { code, stdout } = await host.run(`tar -c ${path} | ${findRows}; exit "\${PIPESTATUS[0]}"`);
    // With status 1, a file has changed while tar read it.
    results[path] = code > 1 ? "fails" : `lacks ${cluster.findMissing(site, stdout).length}`;
  }
  return results;
}

test("an upgrade from 0.9.0, and the way back", { timeout: 3_000_000 }, async (t) => {
  await using group = await BootedHosts.open("upgrade-and-back");
  const cluster = await openEarlierCluster(group);
  const { laptop, servers } = cluster;
  const [a, b, c] = servers;

  await cluster.underRequests(t, async () => {});
  const savedRows = cluster.acknowledged;
  for (const host of servers) await host.ok(codeBlockWith(page, backupFile));
  const openPorts = await cluster.readOpenPorts();
  const hasAdminPort = openPorts.map((ports) => ports.includes(String(adminPort)));
  assert.deepEqual(hasAdminPort, [true, false, true]);

  await t.test("the upgrade fails no request, replaces no container and loses no row", async (t) => {
    const listContainers = () => Promise.all(servers.map((host) => host.ok("docker ps -q | sort")));
    const before = await listContainers();
    const callAdminPort = ({ address }: BootedHost) =>
      `curl -so /dev/null -m 0.5 ${address}:${adminPort} && echo open || echo closed`;
    await laptop.until(callAdminPort(a), "open");
    await laptop.ok(`systemd-run --unit probe sh -c 'while sleep 0.1; do ${callAdminPort(b)}; done >/root/probes'`);

    await cluster.underRequests(t, async () => {
      await laptop.ok(`weft setup root@a root@b root@c ${upgradeOptions}`);
      await a.until(listNodes, allReady);
    });
    for (const host of servers) assert.equal(await host.ok(showVersion), installedVersion());
    assert.deepEqual(await listContainers(), before);
    await cluster.checkRows(t);
  });

  await t.test("nothing has opened or closed", async () => {
    assert.equal(await laptop.ok("systemctl stop probe; sort -u probes"), "closed");
    assert.deepEqual(await cluster.readOpenPorts(), openPorts);
    await cluster.checkIntruder();
  });

  await t.test("either client deploys the projects unchanged, and neither drops the policy", async (t) => {
    await cluster.underRequests(t, async () => {
      for (const client of [earlierClient, currentClient]) {
        await laptop.ok(`cd plain; ${client} deploy`);
        laptop.write("/root/locked/compose.yaml", protectedProject({}));
        await assert.rejects(laptop.ok(`cd locked; ${client} deploy`), /weft\.allow\.from/);
        laptop.write("/root/locked/compose.yaml", protectedProject(rules));
        await laptop.ok(`cd locked; ${client} deploy`);
      }
    });
    await cluster.checkIntruder();
    await cluster.checkRows(t);
  });

  await t.test("a nightly tar has all rows, or fails", async () => {
    assert.deepEqual(await archiveEachPath(cluster, locked), {
      "/var/lib/docker": "lacks 0",
      [movedRoot]: "fails",
    });
    assert.deepEqual(await archiveEachPath(cluster, plain), {
      "/var/lib/docker": "fails",
      [movedRoot]: "lacks 0",
    });
    assert.deepEqual(await archiveEachPath(cluster, stack), {
      "/var/lib/docker": "lacks 0",
      [movedRoot]: "fails",
    });
  });

  await t.test("0.9.0 restores the backups from before the upgrade", async (t) => {
    await c.ok("weft take-over --finish");
    for (const host of servers) await host.ok("/usr/lib/weft/uninstall --purge --yes");
    await b.ok(`rm -rf ${movedRoot}`);
    for (const host of servers) await install(host, await releasedPackage(previousCommit));
    for (const host of servers) await host.ok(`weft host restore ${backupFile}`);
    const [lead = "", promote = ""] = codeBlockWith(page, "--force-new-cluster").split("\n");
    await a.ok(lead);
    await a.until(listNodes, "a Ready Reachable\nb Ready\nc Ready");
    await a.ok(promote);

    await cluster.untilServed();
    cluster.acknowledged = savedRows;
    await cluster.underRequests(t, async () => {});
    await cluster.checkRows(t);
    for (const host of servers) assert.equal(await host.ok(showVersion), "0.9.0");
    assert.equal(await c.ok("docker inspect -f '{{.State.Running}}' old"), "true");
    assert.deepEqual(await cluster.readOpenPorts(), openPorts);
    await cluster.checkIntruder();
  });
});
