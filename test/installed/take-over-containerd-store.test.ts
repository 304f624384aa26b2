// Takes over a Debian whose Docker keeps its images in the host's containerd, as Docker 29 does by default.
import assert from "node:assert/strict";
import { test } from "node:test";
import { addDisk } from "../directory-histories/disks.ts";
import { type BootedHost, BootedHosts, enginePackages } from "../support/booted-host.ts";
import { checkWorkload, startWorkload } from "./docker-workload.ts";
import { currentPackage, installWithDpkg, listRemains, purgeWithData } from "./weft-package.ts";

const snapshots = "/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots";
const packages = `${enginePackages} docker-cli restic`;
const listImages = "docker images -a --no-trunc --format '{{.Repository}}:{{.Tag}} {{.ID}}' | sort";

test("a host with the containerd image store is taken over, given back, and taken over for good", async (t) => {
  await using hosts = await BootedHosts.open("containerd-store");
  const [host, file] = await Promise.all([hosts.boot("docker", "trixie", packages), currentPackage()]);
  host.write("/etc/docker/daemon.json", '{ "features": { "containerd-snapshotter": true } }');
  await host.apt("install --no-install-recommends docker.io");
  await startWorkload(host);
  // The image of another namespace stands for a second user of this containerd.
  await host.ok("docker save toolbox | ctr -n other images import -");
  const id = await host.ok("docker image inspect -f '{{.Id}}' toolbox");
  const images = await host.ok(listImages);
  await installWithDpkg(host, file);

  await t.test("Weft serves what Docker served, also after the take-over was killed", async () => {
    assert.match(await host.ok("weft take-over --dry-run"), /data: Docker's layers move out of \/var\/lib\/containerd/);
    for (const point of ["take-over.stopped", "take-over.started", "link.exchanged", "link.exchanged"]) {
      const killed = await host.run(`WEFT_CRASH_AFTER=${point} weft take-over; exit`);
      assert.equal(killed.code, 137, `${point}: ${killed.output}`);
    }
    await host.ok("weft take-over");
    await checkWorkload(host, "Weft");
    await host.ok(`docker run --rm ${id} true`);
    await checkOtherNamespace(host);
  });

  await t.test("Docker has its images back, and the newest files", async () => {
    await host.ok("docker exec web sh -c 'echo newer >/newer'; docker tag toolbox younger");
    const killed = await host.run("WEFT_CRASH_AFTER=take-over.snapshot-returned weft take-over --back; exit");
    assert.equal(killed.code, 137, killed.output);
    await host.ok("weft take-over --back");
    await checkWorkload(host, "Docker");
    assert.equal(await host.ok("docker exec web cat /newer"), "newer");
    assert.equal(await host.ok(listImages), images);
    assert.equal(await host.ok(`find ${snapshots} -maxdepth 1 -type l`), "");
  });

  await t.test("after a second take-over, deleting containerd's data does no harm", async () => {
    await host.ok("weft take-over; systemctl stop containerd; rm -rf /var/lib/containerd");
    await host.reboot();
    await checkWorkload(host, "Weft");
    await host.ok("docker save toolbox | docker load");
    assert.match((await host.run("weft take-over --back")).stderr, /were removed from \/var\/lib\/containerd/);
  });

  await t.test("after --finish nothing of Docker is needed", async () => {
    await host.ok("weft take-over --finish; rm -r /var/lib/weft-docker; systemctl restart docker");
    await checkWorkload(host, "Weft");
    await purgeWithData(host);
    assert.equal(await host.ok(listRemains), "");
  });
});

test("with the containerd image store on another disk, --finish copies the layers", async () => {
  await using hosts = await BootedHosts.open("containerd-store");
  const [host, file] = await Promise.all([hosts.boot("docker", "trixie", packages), currentPackage()]);
  await addDisk(host, "containerd", "/var/lib/containerd");
  host.write("/etc/docker/daemon.json", '{ "features": { "containerd-snapshotter": true } }');
  await host.ok("systemctl restart containerd");
  await host.apt("install --no-install-recommends docker.io");
  await startWorkload(host);
  await installWithDpkg(host, file);
  await host.ok("weft take-over; docker run -d --name younger --restart always toolbox");
  await checkWorkload(host, "Weft");
  await host.ok("docker exec web sh -c 'echo newer >/newer; rm /bin/ls'");
  const ofYounger = "docker inspect -f '{{.State.Pid}}' younger";
  const pid = await host.ok(ofYounger);

  // The image's layer is the first, so a container is stopped at the second.
  const killed = await host.run("WEFT_CRASH_AFTER=take-over.snapshot-copied@2 weft take-over --finish; exit");
  assert.equal(killed.code, 137, killed.output);
  assert.match(await host.ok("weft take-over --finish"), /Reboot before that/);
  await checkWorkload(host, "Weft");
  assert.equal(await host.ok(ofYounger), pid);

  await host.ok("docker exec web sh -c 'echo newest >>/newer'; systemctl stop containerd");
  await host.ok("rm -rf /var/lib/weft-docker /var/lib/containerd/*");
  await host.reboot();
  await checkWorkload(host, "Weft");
  assert.equal(await host.ok("docker exec web sh -c 'test ! -e /bin/ls && cat /newer'"), "newer\nnewest");
  await host.ok("docker exec younger true; docker save toolbox | docker load");
});

async function checkOtherNamespace(host: BootedHost): Promise<void> {
  await host.ok(`mkdir -p /mnt/other; ctr -n other images mount docker.io/library/toolbox:latest /mnt/other
    test -e /mnt/other/bin/sh; ctr -n other images unmount --rm /mnt/other`);
}
