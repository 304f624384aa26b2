// dockerd and weftd get the same steps for giving docker_gwbridge another subnet on a host that has left its swarm.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/lab.ts";
import { addClient, dockerTools, startDockerd, WholeHost } from "../../support/whole-host.ts";

const create = `docker network create --subnet 10.11.0.0/16 -o com.docker.network.bridge.name=docker_gwbridge \
  -o com.docker.network.bridge.enable_icc=false -o com.docker.network.mtu=1200 docker_gwbridge`;
const stopDockerd = "pid=$(cat /run/docker.pid); kill $pid; while kill -0 $pid; do sleep 0.1; done";

for (const [engine, start, stop] of [
  ["dockerd", startDockerd, stopDockerd],
  ["weftd", "weft up --dns 198.51.100.2 && docker context use weft", "weft down"],
] as const) {
  test(`with ${engine}, docker_gwbridge is replaced by removing the network, and not its interface`, async () => {
    await using host = await WholeHost.open(dockerTools);
    const members = "docker network inspect -f '{{range .Containers}}{{.IPv4Address}}{{end}}' docker_gwbridge";
    const initSwarm = async () => {
      await host.ok("docker swarm init --advertise-addr 198.51.100.1");
      return await eventually(
        "the mesh is on the bridge",
        async () => (await host.run(members)).stdout.trim() || false,
      );
    };
    await host.ok(`${addClient}; ${start}`);
    assert.equal(await initSwarm(), "172.18.0.2/16");
    assert.match((await host.run("docker network rm docker_gwbridge")).stderr, /has active endpoints/);
    await host.ok("docker swarm leave --force");
    await eventually("the mesh has left the bridge", async () => (await host.ok(members)) === "");

    // These are the steps of Docker's manual.
    await host.ok(stop);
    await host.ok("ip link set docker_gwbridge down && ip link del dev docker_gwbridge");
    await host.ok(start);
    const { stderr } = await host.run(create);
    assert.match(stderr, /network with name docker_gwbridge already exists/);

    await host.ok(`docker network rm docker_gwbridge && ${create}`);
    assert.equal(await initSwarm(), "10.11.0.2/16");
    assert.match(await host.ok("ip -4 address show docker_gwbridge"), / mtu 1500 .* inet 10\.11\.0\.1\/16 /s);
    if (engine === "dockerd") return;
    assert.match(stderr, /'docker network rm docker_gwbridge'/);
    const { stdout: findings } = await host.run("weft doctor");
    assert.match(findings, /WEFT335.*"com\.docker\.network\.mtu".*com\.docker\.network\.driver\.mtu/s);
  });
}
