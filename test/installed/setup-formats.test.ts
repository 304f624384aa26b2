// `weft setup` on hosts without apt. The other tests of setup use the deb.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BootedHosts, enginePackages } from "../support/booted-host.ts";
import { bootLaptop, daemonsOf, installClient, listNodes } from "./ssh-hosts.ts";
import { makeLikeRhel, removePackageManager } from "./stand-ins.ts";
import { copyPackages, currentFolder, importToolbox } from "./weft-package.ts";

test("weft setup with the RPM and the tarball", async (t) => {
  await using group = await BootedHosts.open("setup-formats");
  const servers = [
    await group.boot("a", "trixie", enginePackages),
    await group.boot("b", "bookworm", enginePackages),
  ] as const;
  const [a, b] = servers;
  await makeLikeRhel(a, "openssh-server");
  await removePackageManager(b, "openssh-server");
  const laptop = await bootLaptop(group, servers);
  copyPackages(laptop, await currentFolder("all"));
  await installClient(laptop);
  const setup = "weft setup root@a root@b --yes";

  await t.test("gives each host its format, and forms the swarm", async () => {
    const output = await laptop.ok(setup);
    assert.match(output, /^a +install weft\S+\.rpm$/m);
    assert.match(output, /^b +install weft\S+\.tar\.gz$/m);
    assert.equal(await laptop.ok(listNodes), "a Ready Reachable\nb Ready");
  });

  await t.test("upgrades both, and keeps their tasks", async () => {
    for (const host of servers) await importToolbox(host);
    await laptop.ok("docker service create -q --name idle --mode global --init --no-resolve-image toolbox sleep 10000");
    const tasks = "docker service ps -q idle | sort";
    const [daemons, before] = [await daemonsOf(servers), await laptop.ok(tasks)];
    await laptop.ok(`${setup} --reinstall`);
    for (const [at, pid] of (await daemonsOf(servers)).entries()) assert.notEqual(pid, daemons[at]);
    assert.equal(await laptop.ok(tasks), before);
  });
});
