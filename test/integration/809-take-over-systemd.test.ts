// Takes a Debian over that runs Docker as most hosts do: from the distribution's package, under systemd.
import assert from "node:assert/strict";
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { toolboxArchive } from "../../src/lab/mod.ts";
import { FreshDebian } from "../support/fresh-debian.ts";
import { command, eventually, succeeds } from "../support/lab.ts";

const weft = fileURLToPath(new URL("../../weft", import.meta.url));

test("a Debian with docker.io is taken over and given back", { timeout: 1_800_000 }, async (t) => {
  const output = mkdtempSync(join(tmpdir(), "weft-packages-"));
  try {
    await succeeds("weft package", () => command([weft, "package", output], { timeoutMs: 900_000 }));
    const file = globSync(join(output, "weft_*_amd64.deb"))[0] ?? "";
    const depends = await succeeds("dpkg-deb", () => command(["dpkg-deb", "-f", file, "Depends"]));
    const names = depends.split(",").map((one) => (one.split("|")[0] ?? "").replace(/\(.*\)/, "").trim());
    await using host = await FreshDebian.open("trixie", [...names, "docker.io", "docker-cli"]);
    host.copyIn(await toolboxArchive(), "opt/toolbox.tar");
    host.copyIn(file, "opt/weft.deb");
    const ok = (script: string) => host.ok("sh", "-c", script);
    const running = () => ok("docker ps -f status=running --format '{{.Names}}' | sort");

    await eventually("dockerd answers", 60_000, async () => (await host.run("docker", "version")).code === 0);
    await ok(`docker import --change 'CMD ["sleep", "100000"]' /opt/toolbox.tar toolbox`);
    await ok("docker run -d --name web --restart always --stop-signal KILL -v data:/data toolbox");
    await ok("docker run -d --name socket --stop-signal KILL -v /var/run/docker.sock:/var/run/docker.sock toolbox");
    await ok("docker exec web sh -c 'echo kept >/data/file; echo kept >/file'");
    await ok("dpkg -i /opt/weft.deb");

    await t.test("Weft serves Docker's socket, also for a container that has it", async () => {
      t.diagnostic(await ok("weft take-over --check; weft take-over"));
      assert.match(await ok("docker version"), /Weft/);
      await eventually("both run", 60_000, async () => (await running()) === "socket\nweb");
      assert.equal(await ok("docker exec web cat /data/file /file"), "kept\nkept");
      const ping = "docker exec socket curl -s --unix-socket /var/run/docker.sock http://docker/_ping";
      assert.equal(await ok(ping), "OK");
      await ok("weft restart");
      assert.equal(await ok(ping), "OK");
      assert.equal((await host.run("systemctl", "start", "docker")).code, 1, "dockerd does not start beside weftd");
    });

    await t.test("Docker has its socket and its containers back", async () => {
      await ok("weft take-over --back");
      assert.doesNotMatch(await ok("docker version"), /Weft/);
      await eventually("both run", 60_000, async () => (await running()) === "socket\nweb");
      assert.equal(await ok("docker exec web cat /data/file /file"), "kept\nkept");
      assert.equal(await ok("systemctl is-enabled docker"), "enabled");
    });
  } finally {
    rmSync(output, { recursive: true });
  }
});
