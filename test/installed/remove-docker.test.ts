// Removing Docker after a take-over does no harm, whichever package it came from.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type BootedHost, BootedHosts, dockerPackages } from "../support/booted-host.ts";
import { checkWorkload, startWorkload } from "./docker-workload.ts";
import { currentPackage, install, listRemains, purgeWithData, releasedPackage } from "./weft-package.ts";

const processes = "systemctl show -P MainPID weftd; docker inspect -f '{{.State.Pid}}' web socket";

/** Removes Docker by a script. Nothing may stop, and all files must be there after a reboot. */
async function checkRemoval(host: BootedHost, remove: () => Promise<unknown>): Promise<void> {
  await checkWorkload(host, "Weft");
  const before = await host.ok(processes);
  await remove();
  assert.equal(await host.ok(processes), before);
  await host.ok("docker run --rm --init toolbox true");
  await host.reboot();
  await checkWorkload(host, "Weft");
  await host.ok("docker save toolbox | docker load");
}

test("docker.io is purged from a Debian 12, where it also has the docker command", async () => {
  await using hosts = await BootedHosts.open("purge-io");
  const [host, file] = await Promise.all([hosts.boot("io", "bookworm"), currentPackage()]);
  await host.apt("install --no-install-recommends docker.io docker-compose");
  await startWorkload(host);
  await host.ok(`mkdir /opt/app; cd /opt/app; echo 'services: { app: { image: toolbox, init: true } }' >compose.yml
    docker-compose up -d`);
  await install(host, file);
  await host.ok("weft take-over");
  // Debian 12 has docker-compose 1, which reads fields that the newest API version lacks.
  await host.ok("cd /opt/app; docker-compose up -d --force-recreate; docker-compose down");
  await checkRemoval(host, () => host.ok("apt-get -y purge docker.io; apt-get -y autoremove --purge"));
  assert.match((await host.run("weft take-over --back")).stderr, /dockerd is not installed/);
  await host.ok("weft take-over --finish; rm -r /var/lib/weft-docker; systemctl restart docker");
  await checkWorkload(host, "Weft");
  await purgeWithData(host);
  assert.equal(await host.ok(listRemains), "");
});

test("docker.io is purged from a host that release 0.1.0 has taken over", async () => {
  await using hosts = await BootedHosts.open("purge-old");
  const [host, released] = await Promise.all([hosts.boot("old", "trixie", dockerPackages), releasedPackage()]);
  await startWorkload(host);
  await install(host, released, "--no-install-recommends");
  await host.ok("weft take-over");
  await install(host, await currentPackage(), "--no-install-recommends");
  assert.equal(await host.ok("systemctl is-active docker docker.socket | uniq"), "active");
  await checkRemoval(host, () => host.ok("dpkg --purge docker.io"));
});

test("docker-ce is removed as Docker's manual says, with containerd.io and /var/lib/docker", async () => {
  await using hosts = await BootedHosts.open("purge-ce");
  const [host, file] = await Promise.all([hosts.boot("ce", "trixie"), currentPackage()]);
  await installDockerCe(host);
  await startWorkload(host);
  await install(host, file, "--no-install-recommends");
  await host.ok("weft take-over");
  await checkRemoval(host, async () => {
    await host.apt("purge docker-ce docker-ce-cli containerd.io");
    assert.match((await host.run("rm -rf /var/lib/docker /var/lib/containerd")).stderr, /Read-only file system/);
  });
});

/** Installs Debian's programs in packages that have the names and relations of Docker's own. */
async function installDockerCe(host: BootedHost): Promise<void> {
  await host.download("apt-get download docker.io docker-cli containerd runc");
  await host.ok(`repack() { # NAME DEBIAN-NAME RELATIONS
      dpkg-deb -R "$2"_*.deb "$1"
      sed -i -E "/^(Depends|Recommends|Conflicts|Breaks|Replaces|Provides):/d; s/^Package: .*/Package: $1\\n$3/" "$1/DEBIAN/control"
      sed -i /nuke-graph/d "$1/DEBIAN/md5sums"
    }
    repack docker-ce docker.io 'Depends: containerd.io, docker-ce-cli, iptables, adduser\\nConflicts: docker.io'
    rm -r docker-ce/usr/share/docker.io
    repack docker-ce-cli docker-cli 'Conflicts: docker.io'
    repack containerd.io containerd 'Conflicts: containerd, runc\\nReplaces: containerd, runc\\nProvides: containerd, runc'
    dpkg-deb -x runc_*.deb containerd.io
    for name in docker-ce docker-ce-cli containerd.io; do dpkg-deb -Znone -b $name /opt/$name.deb; done`);
  await host.apt("install --no-install-recommends /opt/docker-ce.deb /opt/docker-ce-cli.deb /opt/containerd.io.deb");
}
