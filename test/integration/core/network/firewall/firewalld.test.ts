// Tests our networks together with Debian 13's firewalld, which owns its nftables table, in the same network namespace.
// Both use the system bus of a fresh Debian.
import assert from "node:assert/strict";
import { test } from "node:test";
import { removeForwardRules } from "../../../../../src/core/network/mod.ts";
import { testSpec } from "../../../../../src/core/network/testing/records.ts";
import { parseIp } from "../../../../../src/lib/base/ip.ts";
import { silentLog } from "../../../../../src/lib/base/log.ts";
import { BootedHosts } from "../../../../support/booted-host.ts";
import { eventually } from "../../../../support/lab.ts";
import {
  hostIp,
  isInside,
  openWorld,
  outsideIp,
  runInside,
  shell,
  tcpCall,
  tcpServer,
} from "../../../../support/network-world.ts";

const signal = new AbortController().signal;
const pidVariable = "WEFT_TEST_DEBIAN";

if (isInside) insideTests();
else
  test("on a fresh Debian 13 with firewalld", async (t) => {
    await using hosts = await BootedHosts.open("firewalld");
    const debian = await hosts.boot("firewalld", "trixie");
    await debian.apt("install --no-install-recommends firewalld iproute2");
    // The test makes its own interfaces and routes.
    await debian.ok("systemctl start firewalld; firewall-cmd --state; ip link delete eth0");
    const pid = await debian.pid();
    await runInside(t, import.meta.filename, {
      enter: ["nsenter", `--net=/proc/${pid}/ns/net`],
      env: {
        [pidVariable]: `${pid}`,
        DBUS_SYSTEM_BUS_ADDRESS: `unix:path=/proc/${pid}/root/run/dbus/system_bus_socket`,
      },
    });
  });

function inDebian(command: string): string {
  return shell(`nsenter --target ${process.env[pidVariable]} --all env -i PATH=/usr/sbin:/usr/bin ${command}`).trim();
}
const passes = (bridge: string) => shell("nft list table inet firewalld").includes(`"${bridge}"`);
const bridges = () => inDebian("firewall-cmd --zone=docker --list-interfaces").split(" ").sort().join(" ");

function insideTests(): void {
  test("containers' traffic passes a firewalld that owns its table, also after it reloads and restarts", async () => {
    assert.match(shell("nft list table inet firewalld"), /flags owner/);
    const warnings: string[] = [];
    const log = { ...silentLog, warn: (message: string) => void warnings.push(message) };
    await using world = await openWorld({ log });
    const { kernel } = world;
    assert.equal(bridges(), "docker0");

    const options = { "com.docker.network.bridge.name": "own0" };
    await world.room.networks.create(testSpec("own", { options }), signal);
    assert.equal(bridges(), "docker0 own0", "when `docker network create` returns");
    const publish = { protocol: "tcp", containerPort: 80, hostAddress: undefined } as const;
    const ports = { ...publish, hostPortFirst: 18080, hostPortLast: 18080 };
    const web = await world.room.containers.openSandbox(world.request("web", "own", { publish: [ports] }), signal);
    using _web = closing(await tcpServer(kernel, { path: web.netnsPath }, 80));
    using _outside = closing(await tcpServer(kernel, world.outside, 90));
    const check = async () => {
      assert.equal(await tcpCall(kernel, { path: web.netnsPath }, { ip: outsideIp, port: 90 }), hostIp, "out");
      assert.equal(await tcpCall(kernel, world.outside, { ip: hostIp, port: 18080 }), outsideIp, "in");
    };
    const beforeRule = await tcpCall(kernel, world.outside, { ip: hostIp, port: 18080, timeoutMs: 1000 });
    assert.equal(beforeRule, undefined, "the zone decides about a published port");
    const [blocked] = (await world.room.networks.firewall(signal)).blockedPorts ?? [];
    assert.deepEqual([blocked?.port, blocked?.hasRule], ["18080/tcp", false]);
    assert.match(blocked?.opening ?? "", /--permanent --add-port=18080\/tcp$/);
    for (const scope of ["", "--permanent"]) inDebian(`firewall-cmd ${scope} --add-port=18080/tcp`);
    await check();
    const { ports: reports } = await world.room.networks.firewall(signal);
    assert.doesNotMatch(JSON.stringify(reports), /Weft has no rule/);

    for (const command of ["firewall-cmd --reload", "systemctl restart firewalld"]) {
      inDebian(command);
      await eventually(`our bridges are back after ${command}`, async () => passes("docker0") && passes("own0"));
      await check();
    }

    await world.room.containers.closeSandbox(world.request("web", "own").sandboxId, signal);
    await world.room.networks.remove("own", signal);
    assert.equal(bridges(), "docker0", "when `docker network rm` returns");
    await world.restart();
    assert.equal(bridges(), "docker0");
    assert.deepEqual(warnings, []);

    const last = await world.room.containers.openSandbox(world.request("last", "bridge"), signal);
    const lastOut = () => tcpCall(world.kernel, { path: last.netnsPath }, { ip: outsideIp, port: 90 });
    assert.equal(await lastOut(), hostIp);
    await world.room[Symbol.asyncDispose]();
    await removeForwardRules({ chains: world.kernel.foreignChains, log }, signal);
    inDebian("firewall-cmd --reload");
    assert.equal(await lastOut(), undefined, "it was the zone that let us through");
    assert.doesNotMatch(inDebian("firewall-cmd --get-zones") + inDebian("firewall-cmd --get-policies"), /weft/);
    assert.deepEqual(warnings, []);
  });

  test("after firewalld reloads or restarts, neither a neighbour nor another network reaches a container", async () => {
    await using world = await openWorld();
    const { kernel, room } = world;
    const options = { "com.docker.network.bridge.name": "own0" };
    await room.networks.create(testSpec("own", { options }), signal);
    const onLoopback = { protocol: "tcp", containerPort: 80, hostAddress: parseIp("127.0.0.1") } as const;
    const publish = [{ ...onLoopback, hostPortFirst: 18080, hostPortLast: 18080 }];
    const web = await room.containers.openSandbox(world.request("web", "own", { publish }), signal);
    const peer = await room.containers.openSandbox(world.request("peer", "own"), signal);
    const stranger = await room.containers.openSandbox(world.request("stranger", "bridge"), signal);
    using _published = closing(await tcpServer(kernel, { path: web.netnsPath }, 80));
    using _unpublished = closing(await tcpServer(kernel, { path: web.netnsPath }, 81));
    const ip = web.endpoints[0]?.ipv4?.address ?? assert.fail("the container has no address");
    shell(`ip -n wn-out route add ${ip} via ${hostIp}`);
    const callers = {
      peer: { path: peer.netnsPath },
      stranger: { path: stranger.netnsPath },
      neighbour: world.outside,
    };
    const answered = async () => {
      const calls = Object.entries(callers).flatMap(([name, ns]) =>
        [80, 81].map(async (port) =>
          (await tcpCall(kernel, ns, { ip, port })) === undefined ? [] : `${name} ${port}`,
        ),
      );
      return (await Promise.all(calls)).flat();
    };

    for (const command of ["firewall-cmd --reload", "systemctl restart firewalld"]) {
      inDebian(command);
      await eventually(`our bridges are back after ${command}`, async () => passes("docker0") && passes("own0"));
      assert.deepEqual(await answered(), ["peer 80", "peer 81"], command);
    }
    shell("nft delete table ip weft");
    assert.equal((await answered()).length, 6, "it was our table that stopped them");
  });
}

function closing(server: { close(): unknown }): Disposable {
  return { [Symbol.dispose]: () => void server.close() };
}
