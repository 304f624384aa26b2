// A manager and two workers with Debian 12 and 13, from the previous release to a purge. They run PostgreSQL with a named
// volume and no constraint. After each event it must have every row whose insertion it has acknowledged.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type BootedHost, BootedHosts, enginePackages } from "../support/booted-host.ts";
import { eventually } from "../support/lab.ts";
import { postgresArchive, postgresImage } from "../support/postgres-image.ts";
import {
  currentPackage,
  importToolbox,
  install,
  installWithDpkg,
  listRemains,
  previousCommit,
  purgeWithData,
  releasedPackage,
} from "./weft-package.ts";

const stack = `
services:
  db:
    image: ${postgresImage}
    command: start-postgres
    stop_signal: SIGINT
    ports: ["5432:5432"]
    volumes: [data:/var/lib/postgresql/data]
    secrets: [key]
volumes:
  data:
secrets:
  key: { external: true }
`;
const deploy = "docker stack deploy -d --resolve-image never -c stack.yaml shop";
const tasks = "docker service ps shop_db --no-trunc --filter desired-state=running";
const rowsPerStep = 256;

test("a database keeps its rows", async (t) => {
  await using group = await BootedHosts.open("database");
  const [released, current] = [await releasedPackage(previousCommit), await currentPackage()];
  const [manager, second, third] = [
    await group.boot("one", "trixie", enginePackages),
    await group.boot("two", "bookworm", enginePackages),
    await group.boot("three", "trixie", enginePackages),
  ];
  const hosts = [manager, second, third];
  for (const host of hosts) {
    await installWithDpkg(host, released);
    await host.ok(`docker import ${host.copyIn(await postgresArchive())} ${postgresImage}`);
  }
  await manager.ok(`docker swarm init --advertise-addr ${manager.address}`);
  const token = await manager.ok("docker swarm join-token -q worker");
  for (const host of [second, third]) await host.ok(`docker swarm join --token ${token} ${manager.address}:2377`);

  const psql = `docker run --rm -e PGCONNECT_TIMEOUT=5 ${postgresImage} psql -U postgres -h ${manager.address} -Atc`;
  let rows = 0;
  const checkAndInsert = async () => {
    await manager.until(`${psql} 'select 1'`, "1");
    assert.equal(await manager.ok(`${psql} 'select count(*), coalesce(max(id), 0) from orders'`), `${rows}|${rows}`);
    await manager.ok(`${psql} 'insert into orders select generate_series(${rows + 1}, ${rows + rowsPerStep})'`);
    rows += rowsPerStep;
  };
  const survives = async (event: () => Promise<unknown>) => {
    const before = await runningTask(manager);
    await event();
    await eventually("a new task runs", async () => ![before, undefined].includes(await runningTask(manager)), {
      timeoutMs: 180_000,
    });
    await checkAndInsert();
  };
  const set = (node: string, state: string) => manager.ok(`docker node update --availability ${state} ${node}`);

  // The database starts on the busiest node, which the scheduler would not choose again.
  manager.write("/root/stack.yaml", stack);
  for (const node of ["one", "three"]) await set(node, "pause");
  await manager.ok(`echo first | docker secret create key -; ${deploy}
    docker service create -d --no-resolve-image --init --constraint node.hostname==two ${postgresImage} sleep 100000`);
  await manager.until(`${psql} 'select 1'`, "1");
  await manager.ok(`${psql} 'create table orders (id integer primary key)'`);
  await checkAndInsert();
  for (const node of ["one", "three"]) await set(node, "active");

  await t.test("through an upgrade that fails no request, and an update while only the manager has it", async (t) => {
    const upgrade = async (host: BootedHost) =>
      assert.match(await install(host, current, "--no-install-recommends"), /weftd has restarted/);
    await whileSiteIsVisited(t, [manager, second, third], async () => {
      await upgrade(manager);
      await survives(() => manager.ok("docker service update -d --env-add A=1 shop_db"));
      for (const host of [second, third]) await upgrade(host);
    });
    await checkAndInsert();
  });

  await t.test("through a new secret, two crashes, rebalancing and a new deploy", async () => {
    await survives(() => manager.ok("echo second | weft secret update key -"));
    const crash = () => second.ok("docker kill $(docker ps -q --filter name=shop_db)");
    await survives(crash);
    await survives(crash);
    await survives(async () => {
      await manager.ok("docker stack rm shop");
      await manager.until("docker network ls -q --filter name=shop_default", "");
      await manager.ok(deploy);
    });
    assert.match(await manager.ok("weft rebalance"), /shop_db: not moved, because .* volume "shop_data"/);
    await checkAndInsert();
  });

  await t.test("through reboots", async () => {
    await survives(() => Promise.all([manager.reboot(), second.reboot()]));
    for (const host of [manager, third]) assert.equal(await host.ok("docker volume ls -q"), "");
  });

  await t.test("when its host is drained under writes, once the hosts have rsync", async () => {
    for (const host of [second, third]) await host.ok("mv /usr/bin/rsync /opt");
    const before = await runningTask(manager);
    await set("one", "pause");
    await set("two", "drain");
    await manager.until(tasks, /cannot move volume "shop_data" to node three: node three: rsync is not installed/);
    assert.equal(await runningTask(manager), before);
    for (const host of [second, third]) await host.ok("mv /opt/rsync /usr/bin");
    await manager.ok(`${psql} 'create table visits (id integer)'`);
    await set("two", "drain");
    const acknowledged: number[] = [];
    let id = 0;
    await eventually(
      "the database runs on three",
      async () => {
        if ((await manager.run(`${psql} 'insert into visits values (${++id})'`)).code === 0) acknowledged.push(id);
        return /^three Running/.test(await manager.ok(`${tasks} --format '{{.Node}} {{.CurrentState}}'`));
      },
      { timeoutMs: 300_000 },
    );
    await second.until("docker volume ls -q", /^shop_data\.old-\w+\n$/);
    await checkAndInsert();
    const stored = (await manager.ok(`${psql} 'select id from visits'`)).split("\n").map(Number);
    assert.deepEqual([...new Set(acknowledged).difference(new Set(stored))], []);
    await survives(() => third.reboot());
    t.diagnostic(`rows: ${rows}, inserts during the drain: ${acknowledged.length} of ${id}`);
  });

  await t.test("a purge leaves nothing on a worker with Debian 12", async () => {
    const listTasks = "ps -eo args | grep -x 'sleep 100000'";
    await set("two", "active");
    await second.until(listTasks, "sleep 100000");
    await purgeWithData(second);
    assert.equal(await second.ok(`${listRemains}; command -v docker; ${listTasks}; true`), "");
  });
});

/** Runs a site on each host during `act`. No request through the routing mesh may fail, and no task may be replaced. */
async function whileSiteIsVisited(
  t: TestContext,
  hosts: readonly [manager: BootedHost, worker: BootedHost, visitor: BootedHost],
  act: () => Promise<void>,
): Promise<void> {
  const [manager, , visitor] = hosts;
  const siteTasks = "docker service ps web --no-trunc --format '{{.ID}} {{.DesiredState}}' | sort";
  const request = (address: string) => `curl -sSf -m 30 -o /dev/null http://${address}:8080/passwd`;
  const round = hosts.map(({ address }) => `${request(address)} && echo answered || echo failed ${address}`).join("; ");
  for (const host of hosts) await importToolbox(host);
  const options = "--no-resolve-image --name web --mode global --init -p 8080:80";
  await manager.ok(`docker service create -q ${options} toolbox httpd -f -h /etc`);
  await visitor.until(`docker run --rm toolbox sh -c 'for i in 1 2 3 4 5; do ${round}; done' | sort -u`, "answered");
  await visitor.ok(`docker run -d --name client toolbox sh -c 'while :; do ${round}; sleep 0.2; done'`);
  const before = await manager.ok(siteTasks);

  await act();
  await manager.until("docker node ls --format '{{.Status}}' | uniq", "Ready");
  assert.equal(await manager.ok(siteTasks), before);
  t.diagnostic(`requests: ${await visitor.ok("docker logs client | grep -c answered")}`);
  assert.equal(await visitor.ok("docker logs -t client 2>&1 | sed '/ answered$/d'"), "");

  await visitor.ok("docker rm -f client");
  await manager.ok("docker service rm web");
}

async function runningTask(manager: BootedHost): Promise<string | undefined> {
  const { stdout } = await manager.run(`${tasks} --format '{{.ID}} {{.CurrentState}}'`);
  return /^(\w+) Running/.exec(stdout)?.[1];
}
