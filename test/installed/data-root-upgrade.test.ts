// The data of release 0.8.0 opens whole in each of its layouts, while containers keep running.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Engine } from "../directory-histories/engine.ts";
import { type BootedHost, BootedHosts, dockerPackages, enginePackages } from "../support/booted-host.ts";
import {
  currentPackage,
  formerRootCommit,
  installWithDpkg,
  listRemains,
  purgeWithData,
  releasedPackage,
} from "./weft-package.ts";

const current = await currentPackage();
const packages = `${enginePackages} docker-cli restic`;
const dataRoot = "docker info -f '{{.DockerRootDir}}'";
const mountpoint = "docker volume inspect -f '{{.Mountpoint}}' data";
const unchanged = "docker inspect -f '{{.State.Pid}}' $(docker ps -q); docker info -f '{{.ID}}'";

const installRelease = async (host: BootedHost) => await installWithDpkg(host, await releasedPackage(formerRootCommit));

/** Upgrades, and checks that nothing has stopped and that a backup of `path` has all rows. */
async function upgrade(engine: Engine, path = "/var/lib/docker"): Promise<void> {
  const { host } = engine;
  await engine.write("before");
  const [running, facts] = [await host.ok(unchanged), await engine.read()];
  await installWithDpkg(host, current);
  await engine.untilRunning();
  assert.equal(await host.ok(unchanged), running);
  assert.deepEqual(await engine.read(), facts);
  await engine.write("after");
  await checkRows(engine, path);
}

async function checkRows(engine: Engine, path = "/var/lib/docker"): Promise<void> {
  await engine.untilRunning();
  const rows = ["layer-rows after", "layer-rows before", "rows after", "rows before"].map((row) => `copied ${row}`);
  assert.deepEqual(await engine.rowsInCopy(path), rows);
  await engine.checkOnePlace("after");
  await engine.host.ok("docker run --rm toolbox true; docker logs app; docker cp app:/layer-rows /tmp/");
}

test("the directory behind the link is renamed, also if weftd is killed at that step", async () => {
  await using hosts = await BootedHosts.open("root-link");
  const engine = new Engine(await hosts.boot("old", "trixie", packages));
  const { host } = engine;
  await installRelease(host);
  await engine.deploy();
  await host.ok("docker run -d --name reader --restart always -v /var/lib/weft/volumes:/volumes toolbox");
  await engine.untilRunning();
  await host.ok(`docker create --name by-path -v $(${mountpoint}):/data toolbox cat /data/rows`);
  host.write("/etc/weft/environment", "WEFT_CRASH_AFTER=data-root.renamed\n");

  await upgrade(engine);
  assert.match(await host.ok("journalctl -u weftd"), /status=9\/KILL/);
  await host.reboot();
  await checkRows(engine);
  assert.equal(await host.ok(`${dataRoot}; ls /var/lib | grep -E 'weft|docker'`), "/var/lib/docker\ndocker");
  assert.equal(await host.ok("docker exec reader cat /volumes/data/_data/rows"), "before\nafter");
  assert.doesNotMatch((await host.run("docker info")).output, /no effect/);
  assert.deepEqual(await engine.findIncompleteCopies("/var/lib/weft", "after"), []);

  await host.ok(`weft host backup --volumes --consistent=false /root/backup; weft delete-data --yes
    rm /etc/weft/environment; weft up; weft host restore /root/backup`);
  assert.equal(await host.ok("docker start -a by-path"), "before\nafter", "a restored container has its former bind");

  await purgeWithData(host);
  assert.equal(await host.ok(`${listRemains}; ls -d /var/lib/docker; true`), "");
});

test("a disk at /var/lib/weft stays there, until it is mounted at Docker's path", async () => {
  await using hosts = await BootedHosts.open("root-mount");
  const engine = new Engine(await hosts.boot("old", "trixie", packages));
  const { host } = engine;
  await host.ok("mkdir /srv/disk /var/lib/weft; echo '/srv/disk /var/lib/weft none bind' >/etc/fstab; mount -a");
  await installRelease(host);
  await engine.deploy();

  await upgrade(engine);
  assert.equal(await host.ok(dataRoot), "/var/lib/weft");
  await host.ok("weft down");
  await host.reboot();
  assert.equal((await engine.rowsInCopy("/var/lib/docker")).length, 4, "the view is there without weftd");

  await host.ok("sed -i s,/var/lib/weft,/var/lib/docker, /etc/fstab; systemctl enable weftd");
  await host.reboot();
  await checkRows(engine);
  assert.equal(await host.ok(`${dataRoot}; ls /var/lib | grep -E 'weft|docker'`), "/var/lib/docker\ndocker");
});

for (const place of ["in Docker's place", "beside Docker"]) {
  test(`after a move of the data root ${place}, both directories have the volumes that stayed behind`, async () => {
    await using hosts = await BootedHosts.open("root-moved");
    const isBeside = place === "beside Docker";
    const engine = new Engine(await hosts.boot("old", "trixie", isBeside ? dockerPackages : packages));
    const { host } = engine;
    if (isBeside) {
      await host.ok("systemctl disable --now docker docker.socket; ip link delete docker0; rm -r /var/lib/docker");
    }
    await installRelease(host);
    const useWeft = isBeside ? "docker context use weft" : "true";
    await host.ok(useWeft);
    await engine.deploy();
    await engine.untilRunning();
    await host.ok(`weft down --all; cp -a /var/lib/weft /srv/moved
    echo '{ "data-root": "/srv/moved" }' >/etc/docker/daemon.json; weft up; ${useWeft}`);

    await upgrade(engine, "/srv/moved");
    assert.equal(await host.ok(`${dataRoot}; ls /var/lib | grep docker || :`), "/srv/moved");
    await checkRows(engine, "/var/lib/weft");
    assert.match((await host.run("rm -r /var/lib/weft")).stderr, /Read-only file system/);
    await host.reboot();
    for (const path of ["/srv/moved", "/var/lib/weft"]) {
      await checkRows(engine, path);
      assert.deepEqual(await engine.findIncompleteCopies(path, "after"), []);
    }

    const readAdvice = async () => /'weft up': (.*)/.exec((await host.run("docker info")).output)?.[1];
    const advice = (await readAdvice()) ?? assert.fail("docker info does not say how to finish the move");
    await host.ok(`weft down --all; (${advice}); weft up; ${useWeft}; rm -r /var/lib/weft`);
    await checkRows(engine, "/srv/moved");
    assert.equal(await readAdvice(), undefined);
  });
}

test("a host that was taken over", async (t) => {
  await using hosts = await BootedHosts.open("root-taken");
  const engine = new Engine(await hosts.boot("old", "trixie", dockerPackages));
  const { host } = engine;
  await engine.deploy();
  // Docker makes the volume only when the task starts.
  await engine.untilRunning();
  await installRelease(host);
  await host.ok("weft take-over");

  await t.test("is whole in a backup, and survives a removal of the directory and a revert", async () => {
    await upgrade(engine);
    assert.match((await host.run("rm -rf /var/lib/docker")).stderr, /Read-only file system/);
    await host.ok("systemctl revert docker weftd; weft restart");
    await host.ok("docker run --rm -v /var/lib/docker/volumes/data/_data:/data toolbox touch /data/written");
    await checkRows(engine);
  });

  await t.test("opens in a copy at another path", async () => {
    await host.ok(`weft down --all; cp -a /var/lib/docker /srv/copy; mv /var/lib/weft /srv/away
      echo '{ "data-root": "/srv/copy" }' >/etc/docker/daemon.json; weft up`);
    await engine.untilRunning();
    assert.equal(await host.ok(`${dataRoot}; docker exec app cat /layer-rows`), "/srv/copy\nbefore\nafter");
    await host.ok("docker save toolbox | docker load");
    assert.match((await host.run("weft take-over --back --leave")).stderr, /the data root was moved/);
    await host.ok("weft down --all; rm -r /srv/copy /etc/docker/daemon.json; mv /srv/away /var/lib/weft; weft up");
    await checkRows(engine);
  });

  await t.test("goes back to Docker with the newest rows", async () => {
    await host.ok("weft take-over --back --leave");
    assert.doesNotMatch(await host.ok("docker version"), /Weft/);
    await checkRows(engine);
  });

  await t.test("has Docker's path and no Docker once it is finished", async () => {
    await host.ok("weft take-over");
    await engine.untilRunning();
    const running = await host.ok(unchanged);
    assert.match(await host.ok("weft take-over --finish"), /Removed the package docker.io/);
    assert.equal(await host.ok(unchanged), running);
    await host.ok("apt-get -y purge docker.io; rm -r /var/lib/weft-docker");
    await host.reboot();
    await checkRows(engine);
    await host.ok("docker save toolbox | docker load");
    assert.equal(await host.ok(`${dataRoot}; ls /var/lib | grep -E 'weft|docker'`), "/var/lib/docker\ndocker");
  });
});
