// Libraries and programs of the host are upgraded and removed while containers run.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";
import { BootedHosts, enginePackages } from "../support/booted-host.ts";
import { containerdVersion, newestContainerd, whileContainersStart } from "../support/containerd-upgrade.ts";
import { currentPackage, importToolbox, install } from "./weft-package.ts";

const weftdPid = "systemctl show -P MainPID weftd";
const containerdPid = "cat /run/weft/exec/containerd/containerd.pid";
/** Replaces a file as dpkg does. */
const replace = (path: string) => `file=$(readlink -e ${path}); cp -a $file $file.new; mv $file.new $file`;

test("maintenance of the host stops no container", async (t) => {
  await using hosts = await BootedHosts.open("host-updates");
  const [host, file] = await Promise.all([hosts.boot("one", "trixie", enginePackages), currentPackage()]);
  await host.apt("install --no-install-recommends needrestart crun");
  // A take-over leaves this program of Docker's package.
  await host.ok("ln -s tini-static /usr/bin/docker-init");
  await install(host, file, "--no-install-recommends");
  await importToolbox(host);
  await host.ok("docker run -d --rm --name plain toolbox");
  const plain = () => host.ok("docker exec plain true; docker inspect -f '{{.State.Pid}}' plain");
  const before = await plain();
  t.afterEach(async () => assert.equal(await plain(), before));
  const doctor = async () => (await host.run("weft doctor")).stdout;

  await t.test("members of the groups docker and weft use weft, and others learn why they cannot", async () => {
    await host.ok("useradd -G docker dora; useradd -G weft walt; useradd nemo");
    for (const words of ["status", "firewall"]) {
      for (const user of ["dora", "walt"]) await host.ok(`runuser -u ${user} -- weft ${words}`);
      assert.match((await host.run(`runuser -u nemo -- weft ${words}`)).stderr, /join the socket's group/);
    }
    assert.match((await host.run("runuser -u dora -- weft restart")).stderr, /use sudo/);
  });

  await t.test("--init works when docker-init is gone", async () => {
    await host.ok("docker run --rm --init toolbox true; rm /usr/bin/docker-init; docker run --rm --init toolbox true");
  });

  await t.test("containers start and builds run when crun is gone", async () => {
    await host.ok("mv /usr/bin/crun /opt; docker run --rm toolbox true");
    await host.ok("printf 'FROM toolbox\\nRUN touch /built' | docker build -");
    assert.match(await doctor(), /crun is not installed.*WEFT331/);
    await host.ok("mv /opt/crun /usr/bin");
  });

  await t.test("docker version shows the runc that is installed now", async () => {
    host.write("/usr/local/sbin/runc", "#!/bin/sh\necho runc version 9.9.9\n");
    assert.match(await host.ok("chmod +x /usr/local/sbin/runc; docker version; rm /usr/local/sbin/runc"), /9\.9\.9/);
  });

  await t.test("needrestart spares weftd, and runs weft restart if it is told to restart it", async () => {
    const pid = await host.ok(weftdPid);
    await host.ok(replace("/usr/lib/*/libstdc++.so.6"));
    assert.match(await host.ok("needrestart -l -r a 2>&1"), /deferred:.*weftd/s);
    assert.equal(await host.ok(weftdPid), pid);
    await host.ok("rm /etc/needrestart/conf.d/weft.conf; needrestart -l -r a");
    assert.notEqual(await host.ok(weftdPid), pid);
  });

  await t.test("apt upgrades containerd while containers start, and no start fails", async () => {
    // The files of Debian's newest package, without its dependencies on that suite.
    cpSync(`${newestContainerd}/usr`, host.path("/opt/newest/usr"), { recursive: true, verbatimSymlinks: true });
    const control = "Package: containerd\nVersion: 99\nArchitecture: all\nMaintainer: Weft\nDescription: for a test\n";
    host.write("/opt/newest/DEBIAN/control", control);
    await host.ok("dpkg-deb -Znone --build /opt/newest");
    assert.match(await host.ok(containerdVersion), /^1\.7/);
    const pid = await host.ok(weftdPid);
    const upgrade = async () => {
      await host.ok("NEEDRESTART_SUSPEND=1 apt-get -y install /opt/newest.deb");
      await host.until(containerdVersion, /^[2-9]/);
    };
    const { runs, failures } = await whileContainersStart((script) => host.ok(script), upgrade);
    t.diagnostic(`${runs} containers ran`);
    assert.deepEqual(failures, []);
    assert.equal(await host.ok(weftdPid), pid);
  });

  await t.test("the old containerd stays while the installed one is missing or broken", async () => {
    const pid = await host.ok(containerdPid);
    await host.ok("cp -a /usr/bin/containerd /opt; rm /usr/bin/containerd; weft restart");
    assert.match(await doctor(), /containerd is not installed.*WEFT331/);
    await host.ok("cp /bin/false /usr/bin/containerd");
    assert.match(await doctor(), /containerd was upgraded.*WEFT330/);
    await host.until("journalctl -u weftd", /the installed programs do not run/);
    assert.equal(await host.ok(containerdPid), pid);
    await host.ok("mv /opt/containerd /usr/bin; weft restart; docker run --rm toolbox true");
    assert.notEqual(await host.ok(containerdPid), pid);
    assert.doesNotMatch(await doctor(), /WEFT33[01]/);
  });

  await t.test("two restarts at once keep containers", async () => {
    await host.ok("weft restart & weft restart || :; wait; docker ps");
    assert.equal(await host.ok("systemctl show -P KillSignal weftd"), "15");
  });

  await t.test("weft restart names a container that ended meanwhile", async () => {
    const id = await host.ok("docker run -d toolbox");
    const pid = await host.ok(`docker inspect -f '{{.State.Pid}}' ${id}`);
    host.write("/etc/systemd/system/weftd.service.d/test.conf", `[Service]\nExecStopPost=-/bin/kill -9 ${pid}\n`);
    assert.equal(
      await host.ok("weft restart"),
      `weftd has restarted; 1 of 2 containers exited meanwhile: ${id.slice(0, 12)}`,
    );
  });

  await t.test("weft up repairs what a killed restart has left", async () => {
    const dropIn = "/etc/systemd/system/weftd.service.d/test.conf";
    host.write(dropIn, "[Service]\nExecStopPost=/bin/sh -c 'xargs kill -9 </run/restart.pid'\n");
    await host.ok("weft restart & echo $! >/run/restart.pid; wait");
    assert.equal(await host.ok("systemctl show -P KillSignal weftd"), "12");
    await host.ok(`rm ${dropIn}; weft up`);
    assert.equal(await host.ok("systemctl show -P KillSignal weftd"), "15");
  });
});
