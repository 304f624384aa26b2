// Tests pass their labs on. What they add is removed, and what cannot be removed fails them.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { Pool } from "../../../shared-labs/pool.ts";
import { command, eventually, succeeds, type TestLab } from "../../../support/lab.ts";
import { withSharedLab } from "../../../support/shared-lab.ts";

const run = (lab: TestLab, host: number, ...flags: readonly string[]) =>
  lab.ok(host, "run", "-d", ...flags, "toolbox", "sleep", "999");

test("weftd leaves nothing of containers, networks, volumes and images, and the lab goes on", async () => {
  let socket = "";
  await withSharedLab("host", async (lab) => {
    socket = lab.host(1).socket;
    await lab.ok(1, "network", "create", "front");
    await lab.ok(1, "network", "create", "--internal", "inner");
    await lab.ok(1, "network", "create", "-d", "macvlan", "-o", "parent=eth0", "lan");
    await run(
      lab,
      1,
      "--name",
      "web",
      "--network",
      "front",
      "-p",
      "8080:80",
      "-p",
      "127.0.0.1:53:53/udp",
      "-v",
      "data:/data",
    );
    await lab.ok(1, "network", "connect", "inner", "web");
    await run(lab, 1, "--network", "lan");
    await run(lab, 1, "--network", "host");
    await run(lab, 1, "-v", "/anonymous");
    await lab.ok(1, "commit", "web", "committed");
    await lab.ok(1, "tag", "toolbox", "further-name");
  });
  assert.equal(existsSync(socket), Pool.ofRun() !== undefined);
});

test("weftd leaves nothing of services and overlay networks", async () => {
  let socket = "";
  await withSharedLab("swarm of 2", async (lab) => {
    socket = lab.host(1).socket;
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "plain");
    await lab.ok(1, "network", "create", "-d", "overlay", "--internal", "inner");
    await succeeds("docker secret create", () =>
      command(["docker", "-H", `unix://${socket}`, "secret", "create", "key", "-"], { input: "secret" }),
    );
    const networks = ["--network", "plain", "--network", "inner", "-p", "8080:80"];
    const data = ["--secret", "key", "--mount", "src=data,dst=/data"];
    const server = ["toolbox", "httpd", "-f", "-h", "/etc"];
    await lab.ok(1, "service", "create", "-d", "--name", "web", "--mode", "global", ...networks, ...data, ...server);
    await run(lab, 2, "--name", "client", "--network", "plain");
    await eventually("both tasks run", async () => (await lab.ok(1, "service", "ls")).includes("2/2"));
    await lab.ok(2, "exec", "client", "curl", "-s", "--retry", "20", "--retry-all-errors", "http://web/");
    await lab.inHost(1, "curl", "-s", "-m", "3", `http://${lab.host(2).address}:8080/`);
  });
  assert.equal(existsSync(socket), Pool.ofRun() !== undefined);
});

test("a link, a route, a rule and a mount that are left fail the test, and the lab is removed", async () => {
  let socket = "";
  const leak = async (lab: TestLab) => {
    socket = lab.host(1).socket;
    const point = `${lab.host(1).dataRoot}/left`;
    const script = `ip link add left type bridge; ip route add 192.0.2.0/24 dev eth0
      nft 'add table ip left; add set ip left hosts { type ipv4_addr; elements = { 192.0.2.1, 192.0.2.2, 192.0.2.3 }; }'
      mkdir ${point}; mount -t tmpfs none ${point}`;
    await succeeds(script, () => lab.inHost(1, "sh", "-ec", script));
  };
  await assert.rejects(withSharedLab("host", leak, { restoreTimeoutMs: 0 }), ({ message }: Error) => {
    assert.match(message, /^\+ host1 link left down/m);
    assert.match(message, /^\+ host1 route 192\.0\.2\.0\/24 dev eth0/m);
    assert.match(message, /^\+ host1 nft table ip left: set hosts: 192\.0\.2\.3$/m);
    assert.match(message, /^\+ mount .*\/left$/m);
    return true;
  });
  assert.equal(existsSync(socket), false);
});
