// A site with PostgreSQL loses the database's host, and then all three hosts. It comes back from its backups on S3. The
// storage and the webhook are at the hosts' gateway, whose network has no route to anywhere else.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Problem } from "../../src/features/doctor/mod.ts";
import { openStorage, withoutS3 } from "../support/backup-storage.ts";
import { type BootedHost, BootedHosts, enginePackages } from "../support/booted-host.ts";
import { databasesArchive } from "../support/busy-databases.ts";
import { eventually } from "../support/lab.ts";
import { openWebhookReceiverAt } from "../support/webhook-receiver.ts";
import { currentPackage, install } from "./weft-package.ts";

const stack = `
services:
  db:
    image: databases
    command: start-postgres
    stop_signal: SIGINT
    networks: [back]
    volumes: [data:/var/lib/postgresql/data]
    deploy:
      labels: { weft.volumes: keep }
  web:
    image: databases
    command: httpd -f -h /run/secrets
    stop_signal: SIGKILL
    networks: [back]
    secrets: [greeting]
    deploy:
      labels: { com.docker.lb.hosts: shop.example, com.docker.lb.port: "80" }
networks:
  back: { attachable: true }
volumes:
  data:
secrets:
  greeting: { external: true }
`;
const client = "--network shop_back -e PGHOST=db -e PGCONNECT_TIMEOUT=5 databases";
const psql = `docker run --rm ${client} psql -Atc`;
/** Prints the id of each row whose insertion was acknowledged. */
const writer = `id=0
while sleep 0.5; do
  id=$((id + 1))
  timeout 10 psql -qc "insert into orders values ($id)" && echo $id
done`;
const databaseTask = "docker service ps shop_db -f desired-state=running --format '{{.Node}} {{.CurrentState}}'";

test("a site survives the loss of its hosts", { skip: withoutS3 }, async (t) => {
  await using group = await BootedHosts.open("host-loss");
  const current = await currentPackage();
  const [one, two, three] = [
    await group.boot("one", "trixie", enginePackages),
    await group.boot("two", "bookworm", enginePackages),
    await group.boot("three", "trixie", enginePackages),
  ];
  // These are booted now, so that they get other addresses than the lost hosts.
  const [newManager, newWorker] = [
    await group.boot("four", "bookworm", enginePackages),
    await group.boot("five", "trixie", enginePackages),
  ];
  const gateway = { namespace: `/run/netns/${await one.router()}`, address: one.address.replace(/\d+$/, "1") };
  await using storage = await openStorage("s3", gateway);
  await using receiver = await openWebhookReceiverAt(gateway);
  const installOn = (host: BootedHost) => install(host, current, "--no-install-recommends curl");
  const backups = `${storage.variables.join(" ")} weft backups`;

  for (const host of [one, two, three]) {
    await installOn(host);
    await host.ok(`docker import -c 'ENV PGUSER=postgres' ${host.copyIn(await databasesArchive())} databases`);
  }
  assert.equal(await one.ok("command -v restic || echo none"), "none", "only the package has restic");
  await one.ok(`docker swarm init --advertise-addr ${one.address}`);
  await join(one, "manager", [two, three]);
  one.write("/root/stack.yaml", stack);
  await one.ok(`for node in one three; do docker node update --availability pause $node; done
    echo welcome | docker secret create greeting -
    docker stack deploy -d --resolve-image never -c stack.yaml shop`);
  await one.until(databaseTask, /^two Running/);
  await one.ok(`for node in one three; do docker node update --availability active $node; done
    weft http enable; weft notify add ${receiver.origin}/hook`);
  await untilServed(one);
  const enabled = await one.ok(`${backups} enable ${storage.location}`);
  const [, password = ""] = /^ {2}([0-9a-f]{40})$/m.exec(enabled) ?? [];

  await one.until(`${psql} 'select 1'`, "1");
  one.write("/root/writer", writer);
  await one.ok(`${psql} 'create table orders (id integer primary key)'
    docker run -d --name writer --init ${client} sh -c "$(cat writer)"`);
  const acknowledged = async () => (await one.ok("docker logs writer 2>/dev/null")).match(/^\d+$/gm) ?? [];
  const untilMoreRows = async () => {
    const before = (await acknowledged()).length;
    await eventually("the database takes writes", async () => (await acknowledged()).length >= before + 10);
  };
  await untilMoreRows();
  await one.ok("weft backups run; weft volume move shop_data three");
  await one.until(databaseTask, /^three Running/);
  await untilMoreRows();
  const saved = await acknowledged();
  await one.ok("weft backups run; weft backups status");
  /** The rows from the last snapshot up to this index are lost with the host. */
  let lostUpTo = 0;

  await t.test("when the database's host is destroyed, a message names the command that brings it back", async () => {
    const startMs = performance.now();
    await three.destroy();
    const started = () => receiver.requests.flatMap(({ body }): Problem[] => JSON.parse(body).started);
    const { remedy } = await eventually("a message arrives", () => started().find(({ code }) => code === "WEFT621"), {
      timeoutMs: 300_000,
    });
    t.diagnostic(`the message arrived after ${Math.round((performance.now() - startMs) / 1000)} s`);
    assert.match(remedy, /: weft volume restore shop_data;/);

    lostUpTo = (await acknowledged()).length;
    t.diagnostic(await one.ok("weft volume restore shop_data"));
    await one.until(databaseTask, /^(one|two) Running/);
    await checkDatabase(one, saved);
    await untilMoreRows();
  });

  await t.test("when all hosts are destroyed, one command on a new host brings the site back", async () => {
    const later = (await acknowledged()).slice(lostUpTo);
    await one.ok("weft backups run");
    for (const host of [one, two]) await host.destroy();

    await installOn(newManager);
    newManager.write("/root/password", `${password}\n`);
    const options = "--password-file password --advertise-addr eth0";
    t.diagnostic(await newManager.ok(`${backups} recover ${storage.location} ${options}`));
    await untilServed(newManager);
    await checkDatabase(newManager, [...saved, ...later]);
    assert.match((await newManager.run("weft doctor")).stdout, /WEFT643/);
  });

  await t.test("a new worker joins and serves the route, and backups go on", async () => {
    await installOn(newWorker);
    await join(newManager, "worker", [newWorker]);
    await newManager.until("docker node ls --format '{{.Hostname}} {{.Status}}' | sort", "five Ready\nfour Ready");
    await untilServed(newWorker);
    await newManager.ok("weft backups enable; weft backups run; weft backups status");
  });
});

async function join(manager: BootedHost, role: "manager" | "worker", hosts: readonly BootedHost[]): Promise<void> {
  const token = await manager.ok(`docker swarm join-token -q ${role}`);
  for (const host of hosts) await host.ok(`docker swarm join --token ${token} ${manager.address}:2377`);
}

/** The response needs the route, the image and the secret. */
function untilServed(host: BootedHost): Promise<void> {
  return host.until(`curl -s -m 5 --noproxy '*' -H 'Host: shop.example' http://${host.address}/greeting`, "welcome");
}

async function checkDatabase(host: BootedHost, ids: readonly string[]): Promise<void> {
  await host.until(`${psql} 'select 1'`, "1");
  const stored = new Set((await host.ok(`${psql} 'select id from orders'`)).split("\n"));
  assert.deepEqual([...new Set(ids).difference(stored)], [], "acknowledged rows are missing");
  await host.ok(`docker run --rm ${client} pg_amcheck --install-missing --heapallindexed`);
}
