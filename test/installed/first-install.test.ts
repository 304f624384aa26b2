// Installs Weft on a fresh Debian 13 by the manual's commands, and does what a new user does first.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BootedHosts } from "../support/booted-host.ts";
import { installCommands, mirrorOn, publish, startMirror, useMirror } from "./manual.ts";
import { copyPackages, currentFolder, importToolbox } from "./weft-package.ts";

test("a fresh Debian 13 runs, builds and composes after the manual's commands", async (t) => {
  await using hosts = await BootedHosts.open("first");
  const [host, folder] = await Promise.all([hosts.boot("first", "trixie"), currentFolder("deb")]);
  const [installs = "", runsHello = ""] = installCommands();
  copyPackages(host, folder);
  await host.prefetch("install ./dist/*.deb");
  useMirror(host, mirrorOn(host));
  assert.match(await host.ok(installs), /^Use it with: {2}docker ps$.*( is healthy: |\[WEFT\d+\])/ms);
  assert.match(await host.ok("weft version"), /^weft [\d.]+ \(commit [0-9a-f]{8,}\)$/);

  await t.test("docker run pulls and runs an image, with crun", async () => {
    await startMirror(host);
    await importToolbox(host);
    await publish(host, "library/hello-world", 'FROM toolbox\nCMD ["echo", "Hello"]');
    assert.equal(await host.ok(runsHello), "Hello");
    const id = await host.ok("docker run -d toolbox");
    assert.equal(await host.ok("docker info -f '{{.CgroupDriver}} {{.DefaultRuntime}}'"), "systemd crun");
    // Only crun names its state so.
    await host.ok(`test -e /run/containerd/runc/moby/${id}*/status`);
  });

  await t.test("docker build runs commands, with buildx and without", async () => {
    host.write("/root/app/Dockerfile", 'FROM toolbox\nARG BY\nRUN echo "built $BY" >/var/www/index.html\n');
    for (const buildkit of [0, 1]) {
      await host.ok(`DOCKER_BUILDKIT=${buildkit} docker build --build-arg BY=${buildkit} -t app app`);
      assert.equal(await host.ok("docker run --rm app cat /var/www/index.html"), `built ${buildkit}`);
    }
  });

  await t.test("docker compose builds and starts a project", async () => {
    const web = { build: ".", command: "httpd -f -h /var/www", init: true, ports: ["8080:80"] };
    host.write("/root/app/compose.yaml", JSON.stringify({ services: { web } }));
    await host.ok("cd app; docker compose up --build -d");
    await host.until(`docker run --rm toolbox curl -s http://${host.address}:8080/`, "built");
  });
});
