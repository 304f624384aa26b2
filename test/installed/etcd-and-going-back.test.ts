// Managers of release 0.2.0 with Debian 12's etcd 3.4 are upgraded, go back, and move to the package's etcd.
import assert from "node:assert/strict";
import { basename } from "node:path";
import { test } from "node:test";
import { type BootedHost, BootedHosts, enginePackages } from "../support/booted-host.ts";
import { checkWorkload, startWorkload } from "./docker-workload.ts";
import { currentPackage, importToolbox, install, releasedPackage } from "./weft-package.ts";

const packaged = "/usr/lib/weft/etcd";
const etcdProgram = "readlink /proc/$(pgrep -xP $(systemctl show -P MainPID weftd) etcd)/exe";
const state = "systemctl show -P MainPID weftd; dpkg -s weft | grep -E '^(Status|Version)'";
const containers = "docker ps -q | sort | xargs docker inspect -f '{{.Name}} {{.State.Pid}}'";
const options = "--no-install-recommends --allow-downgrades";

test("managers keep their data", async (t) => {
  await using group = await BootedHosts.open("going-back");
  const [released, current] = [await releasedPackage("23c88544"), await currentPackage()];
  const [one, two, three] = [
    await group.boot("one", "bookworm", enginePackages),
    await group.boot("two", "bookworm", enginePackages),
    await group.boot("three", "bookworm", enginePackages),
  ];
  const installReleased = async (host: BootedHost) => {
    await install(host, released, `${options} etcd-server`);
    await host.ok("systemctl disable --now etcd");
  };
  await Promise.all([installReleased(one), installReleased(two), install(three, current, options)]);
  await startWorkload(one);
  await importToolbox(two);
  await one.ok(`docker swarm init --advertise-addr ${one.address}`);
  const join = `docker swarm join --token ${await one.ok("docker swarm join-token -q manager")} ${one.address}:2377`;
  await two.ok(join);
  await one.ok(
    "docker service create -q --no-resolve-image --name site --mode global --init -p 80:80 toolbox httpd -f",
  );

  const written: string[] = [];
  /** Checks that the swarm takes a change, and that a host has all changes so far. */
  const checkRecords = async (host: BootedHost) => {
    const name = `record${written.length}`;
    written.push(name);
    await host.until(`echo text | docker config create ${name} - || docker config inspect ${name}`, /\w/);
    await host.until("docker config ls --format '{{.Name}}' | sort -V", written.join("\n"));
  };
  await checkRecords(one);

  await t.test("an upgraded manager stays with the distribution's etcd", async () => {
    await Promise.all([one, two].map((host) => install(host, current, options)));
    await one.until(etcdProgram, "/usr/bin/etcd");
    await checkRecords(two);
  });

  await t.test("going back to 0.2.0 keeps containers, records and Docker's socket", async () => {
    await one.ok("docker network create newer; docker run -d --network newer -v newer:/data --name newer toolbox");
    const before = await one.ok(containers);
    await install(one, released, options);
    assert.match(await one.ok(state), /^Version: 0\.2\.0$/m);
    assert.equal(await one.ok(containers), before);
    await checkWorkload(one, "Weft");
    await checkRecords(one);
    await two.until(`docker run --rm toolbox curl -sf http://${one.address}/etc/passwd`, /^root/);
    assert.equal(await one.ok("systemctl show -P KillSignal weftd"), "15");
    await install(one, current, options);
    assert.equal(await one.ok(containers), before);
  });

  await t.test("a host without etcd joins as a manager", async () => {
    await three.ok(join);
    await three.until(etcdProgram, packaged);
    await two.until(etcdProgram, "/usr/bin/etcd");
    await checkRecords(three);
  });

  await t.test("going back is refused without an etcd for the data, and to 0.1.0", async () => {
    for (const [host, file, reason] of [
      [three, released, /cannot go back to 0\.2\.0: this manager needs etcd 3\.5 .* has none/],
      [one, await releasedPackage("4e93dbd8"), /cannot go back to 0\.1\.0: it does not serve/],
    ] as const) {
      const before = await host.ok(state);
      await assert.rejects(install(host, file, options), reason);
      await assert.rejects(host.ok(`cd /opt; dpkg -i ${basename(file)}`), reason);
      assert.equal(await host.ok(state), before);
    }
  });

  await t.test("without the distribution's etcd, the package's goes on with the data", async () => {
    for (const host of [one, two]) {
      await host.ok("apt-get -y remove etcd-server; weft restart");
      await host.until(etcdProgram, packaged);
      await checkRecords(host);
    }
  });

  await t.test("a host's etcd that is newer than the package's goes on, also for a new member", async () => {
    // Debian has no etcd that is newer than the package's, so the two change places.
    await three.apt("install --no-install-recommends etcd-server");
    await three.ok(`systemctl disable --now etcd; mv ${packaged} /usr/local/bin; mv /usr/bin/etcd ${packaged}`);
    await three.ok("weft restart");
    await three.until(etcdProgram, "/usr/local/bin/etcd");
    await checkRecords(three);
    await one.ok("docker node demote three");
    await three.until("docker info -f '{{.Swarm.ControlAvailable}}'; ls /var/lib/weft/etcd || :", "false");
    await one.ok("docker node promote three");
    await three.until(etcdProgram, "/usr/local/bin/etcd");
    await checkRecords(three);
  });
});
