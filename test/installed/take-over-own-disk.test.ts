// Docker's data root is on a disk of its own, in each of the usual ways. Weft's data must be there, and safe.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Engine, stop } from "../directory-histories/engine.ts";
import { BootedHosts, dockerPackages } from "../support/booted-host.ts";
import { currentPackage, installWithDpkg } from "./weft-package.ts";

const current = await currentPackage();
const running = "docker inspect -f '{{.State.Pid}}' $(docker ps -q)";

/** A rename cannot leave /srv/disk, as with a real disk. `path` is what the operator's backup reads. */
const layouts = {
  "a mount": {
    script: "mkdir /var/lib/docker; echo '/srv/disk/docker /var/lib/docker none bind' >>/etc/fstab; mount -a",
    path: "/var/lib/docker",
    reported: "/var/lib/docker",
  },
  "a link": {
    script: "ln -s /srv/disk/docker /var/lib/docker",
    path: "/srv/disk/docker",
    reported: "/srv/disk/docker",
  },
  "data-root": {
    script: `echo '{ "data-root": "/srv/disk/docker" }' >/etc/docker/daemon.json`,
    path: "/srv/disk/docker",
    reported: "/srv/disk/docker",
  },
};

for (const [name, { script, path, reported }] of Object.entries(layouts)) {
  test(`a take-over keeps all data on Docker's disk behind ${name}`, async () => {
    await using hosts = await BootedHosts.open("own-disk");
    const engine = new Engine(await hosts.boot("old", "trixie", dockerPackages));
    const { host } = engine;
    await host.ok(`${stop}; rm -rf /var/lib/docker; mkdir -p /srv/disk/docker /etc/docker
      echo '/srv/disk /srv/disk none bind' >/etc/fstab; mount -a; ${script}; systemctl daemon-reload; systemctl start docker`);
    await engine.deploy();
    await host.ok("mkdir /srv/disk/docker/project; echo mine >/srv/disk/docker/project/file");
    await installWithDpkg(host, current);

    const rows: string[] = [];
    const checkRows = async (row: string) => {
      await engine.write(row);
      rows.push(`copied layer-rows ${row}`, `copied rows ${row}`);
      assert.deepEqual(new Set(await engine.rowsInCopy(path)), new Set(rows));
      assert.equal(await host.ok("docker exec app cat /layer-rows | wc -l"), String(rows.length / 2));
      await engine.checkOnePlace(row);
      assert.equal(await host.ok("cat /srv/disk/docker/project/file"), "mine", "the operator's own files stay");
    };
    const takeOver = async () => {
      await host.ok("weft take-over");
      await host.ok("docker run --rm -v new:/new toolbox touch /new/written");
      await host.ok(`test -f ${path}/volumes/new/_data/written; docker save toolbox | docker load`);
      assert.doesNotMatch((await host.run("docker info")).output, /no effect/);
    };

    await checkRows("before");
    const killed = await host.run("WEFT_CRASH_AFTER=take-over.entry-moved@3 weft take-over; exit");
    assert.equal(killed.code, 137, killed.output);
    await takeOver();
    await checkRows("taken");

    assert.match(await host.ok("weft take-over --back --leave"), /left-by-weft/);
    assert.doesNotMatch(await host.ok("docker version"), /Weft/);
    await host.ok(`test -f ${path}/left-by-weft/volumes/new/_data/written`);
    await checkRows("back");

    await takeOver();
    await host.run("rm -rf /var/lib/docker");
    await host.reboot();
    await checkRows("removed");
    await host.run("rm -rf /var/lib/docker");

    const before = await host.ok(running);
    assert.match(await host.ok("weft take-over --finish"), new RegExp(`cannot start with ${reported}/taken-over`));
    assert.equal(await host.ok(running), before);
    await host.ok(`apt-get -y purge docker.io; rm -r ${path}/taken-over`);
    await checkRows("finished");
    await host.reboot();
    await checkRows("rebooted");
    await host.ok("docker save toolbox | docker load; docker logs app");
    assert.equal(await host.ok("docker info -f '{{.DockerRootDir}}'; ls /var/lib | grep weft || :"), reported);
  });
}

test("a disk for the volumes alone stays where fstab has it, and the way back stays open", async () => {
  await using hosts = await BootedHosts.open("own-disk");
  const engine = new Engine(await hosts.boot("old", "trixie", dockerPackages));
  const { host } = engine;
  await host.ok(`${stop}; mkdir -p /srv/disk/lost+found; echo '/srv/disk /var/lib/docker/volumes none bind' >/etc/fstab
    mount -a; systemctl daemon-reload; systemctl start docker`);
  await engine.deploy();
  await engine.write("before");
  await installWithDpkg(host, current);

  await host.ok("weft take-over");
  await host.reboot();
  await engine.write("after");
  assert.match((await host.run("weft take-over --finish")).stderr, /docker\/volumes is on a different disk/);
  await host.ok("docker run --rm -v new:/new toolbox touch /new/written");
  await host.ok("weft take-over --back --leave");
  await host.ok("docker run --rm -v new:/new toolbox rm /new/written");
  assert.doesNotMatch(await host.ok("cat /proc/self/mounts"), /weft-mounts|taken-over/);
  await engine.write("back");
  assert.equal(await host.ok("cat /srv/disk/data/_data/rows"), "before\nafter\nback");

  // The next take-over reaches Docker's layers by another path.
  await host.ok(`${stop}; umount /var/lib/docker/volumes; rm /etc/fstab; cp -a /srv/disk/. /var/lib/docker/volumes
    systemctl daemon-reload; systemctl start docker; weft take-over`);
  await engine.write("again");
  assert.match(await host.ok("docker volume ls -q"), /^new$/m);
});
