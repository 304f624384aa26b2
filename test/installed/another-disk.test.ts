// Follows "Use another disk" in the manual, word for word. `directory-histories` compares the other recipes with Docker.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Engine } from "../directory-histories/engine.ts";
import { BootedHosts, enginePackages } from "../support/booted-host.ts";
import { codeBlockWith } from "./manual.ts";
import { currentPackage, installWithDpkg } from "./weft-package.ts";

test("the manual's steps move the data to another disk, and the old directory can be deleted", async () => {
  await using hosts = await BootedHosts.open("another-disk");
  const [host, file] = await Promise.all([hosts.boot("new", "trixie", enginePackages), currentPackage()]);
  await installWithDpkg(host, file);
  const engine = new Engine(host);
  await engine.deploy();
  await engine.write("before");
  const facts = await engine.read();

  await host.ok(codeBlockWith("docs/daemon.md", "cp -a"));
  host.write("/etc/docker/daemon.json", codeBlockWith("docs/daemon.md", '"data-root"'));
  assert.equal(await host.ok(codeBlockWith("docs/daemon.md", "rm -rf /var/lib/docker.old")), "/srv/docker");

  await engine.untilRunning();
  assert.deepEqual(await engine.read(), facts);
  await engine.write("moved");
  assert.equal(await host.ok("cat /srv/docker/volumes/data/_data/rows"), "before\nmoved");
  assert.equal(await host.ok("ls /var/lib | grep -E 'weft|docker' || :"), "");
  assert.doesNotMatch((await host.run("docker info")).output, /no effect/);
});
