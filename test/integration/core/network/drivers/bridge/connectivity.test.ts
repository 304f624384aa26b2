import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import type { Kernel, Netns } from "../../../../../../src/core/kernel/mod.ts";
import { plainEndpoint } from "../../../../../../src/core/network/mod.ts";
import { testSpec } from "../../../../../../src/core/network/testing/records.ts";
import { parseIp } from "../../../../../../src/lib/base/ip.ts";
import { eventually } from "../../../../../support/lab.ts";
import {
  hostIp,
  inOwnMachine,
  openWorld,
  outsideIp,
  shell,
  tcpCall,
  tcpServer,
  udpCall,
  udpServer,
} from "../../../../../support/network-world.ts";

const signal = new AbortController().signal;
const publish = (change: object) => ({
  protocol: "tcp" as const,
  containerPort: 80,
  hostAddress: undefined,
  hostPortFirst: 18080,
  hostPortLast: 18080,
  ...change,
});

inOwnMachine(import.meta.filename, () => {
  test("two containers of a network meet, those of another do not, nor does the world come in", async () => {
    await using world = await openWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("front"), signal);
    await room.networks.create(testSpec("back"), signal);
    const a = await room.containers.openSandbox(world.request("a", "front"), signal);
    const b = await room.containers.openSandbox(world.request("b", "front"), signal);
    const c = await room.containers.openSandbox(world.request("c", "back"), signal);
    const ipOf = (sandbox: typeof a) => String(sandbox.endpoints[0]?.ipv4?.address);
    assert.equal(ipOf(a), "172.18.0.2");
    assert.equal(ipOf(c), "172.19.0.2");
    using _server = closing(await tcpServer(kernel, { path: b.netnsPath }, 80));
    assert.equal(await tcpCall(kernel, { path: a.netnsPath }, { ip: ipOf(b), port: 80 }), ipOf(a));
    assert.equal(await tcpCall(kernel, { path: c.netnsPath }, { ip: ipOf(b), port: 80 }), undefined);
    assert.equal(await tcpCall(kernel, "host", { ip: ipOf(b), port: 80 }), "172.18.0.1");
    shell("ip -n wn-out route add 172.16.0.0/12 via 192.0.2.1");
    assert.equal(await tcpCall(kernel, world.outside, { ip: ipOf(b), port: 80 }), undefined);
    // Connections to the outside have the host's address.
    using _outside = closing(await tcpServer(kernel, world.outside, 90));
    assert.equal(await tcpCall(kernel, { path: a.netnsPath }, { ip: outsideIp, port: 90 }), hostIp);
    // The resolver at 127.0.0.11 answers through its redirected port.
    const ask = (sandbox: typeof a, name: string) =>
      run(`nsenter --net=${sandbox.netnsPath} busybox nslookup -type=a ${name} 127.0.0.11`);
    assert.match(await ask(a, "b"), /Address: 172\.18\.0\.3/);
    assert.doesNotMatch(await ask(c, "b"), /172\.18/);
    assert.match(shell(`nsenter --net=${a.netnsPath} busybox ping -c1 -W1 ${ipOf(b)}`), / 0% packet loss/);
  });

  test("a node of a cluster in containers makes its gateway the name server of its pods", async () => {
    await using world = await openWorld();
    const { room } = world;
    await room.networks.create(testSpec("kind"), signal);
    await room.containers.openSandbox(world.request("db", "kind"), signal);
    const plain = await room.containers.openSandbox(world.request("plain", "kind"), signal);
    const request = world.request("node", "kind", { controlsNetwork: true });
    const node = await room.containers.openSandbox(request, signal);
    const inside = (command: string) => shell(`nsenter --net=${node.netnsPath} sh -c '${command}'`);
    assert.equal(shell(`nsenter --net=${plain.netnsPath} iptables-save`), "", "who cannot see rules needs none");
    const rules = inside("iptables-save").split("\n");
    assert.deepEqual(
      rules
        .filter((line) => line.startsWith("-A"))
        .map((line) => line.replaceAll(/(?<=127.0.0.11:|--sport )\d+/g, "N")),
      [
        "-A OUTPUT -d 127.0.0.11/32 -j DOCKER_OUTPUT",
        "-A POSTROUTING -d 127.0.0.11/32 -j DOCKER_POSTROUTING",
        "-A DOCKER_OUTPUT -d 127.0.0.11/32 -p tcp -m tcp --dport 53 -j DNAT --to-destination 127.0.0.11:N",
        "-A DOCKER_OUTPUT -d 127.0.0.11/32 -p udp -m udp --dport 53 -j DNAT --to-destination 127.0.0.11:N",
        "-A DOCKER_POSTROUTING -s 127.0.0.11/32 -p tcp -m tcp --sport N -j SNAT --to-source :53",
        "-A DOCKER_POSTROUTING -s 127.0.0.11/32 -p udp -m udp --sport N -j SNAT --to-source :53",
      ],
    );
    // The entrypoints of kind, k3d and minikube do this: they replace 127.0.0.11 by the gateway, for packets of pods as
    // well.
    const gateway = "172.18.0.1";
    const rewritten = rules.flatMap((line) => {
      const next = line
        .replace("-d 127.0.0.11", `-d ${gateway}`)
        .replace("--to-source :53", `--to-source ${gateway}:53`);
      return next.startsWith("-A OUTPUT") ? [next, next.replace("OUTPUT", "PREROUTING")] : [next];
    });
    writeFileSync(join(world.directory, "rules"), rewritten.join("\n"));
    inside(`iptables-restore < ${world.directory}/rules`);
    inside(`ip netns add wn-pod; ip link add pod0 type veth peer name eth0 netns wn-pod
      ip addr add 10.244.0.1/24 dev pod0; ip link set pod0 up; sysctl -qw net.ipv4.conf.all.route_localnet=1
      ip -n wn-pod addr add 10.244.0.2/24 dev eth0; ip -n wn-pod link set eth0 up
      ip -n wn-pod route add default via 10.244.0.1`);
    using _pod = { [Symbol.dispose]: () => void shell("ip netns del wn-pod") };
    const names = async (place: string, server: string) => {
      const answer = await run(`nsenter --net=${place} busybox nslookup -type=a db ${server}`);
      assert.match(answer, /Address: 172\.18\.0\.2/, `${server} from ${place}`);
    };
    await names(node.netnsPath, gateway);
    await names("/run/netns/wn-pod", gateway);
    await names(node.netnsPath, "127.0.0.11");
    // The sockets may be others after a restart of weftd; the rules are the node's own.
    await world.restart();
    for (const one of [world.request("db", "kind"), request]) await world.room.containers.openSandbox(one, signal);
    assert.ok(inside("iptables-save").includes(`-A PREROUTING -d ${gateway}/32 -j DOCKER_OUTPUT`));
    inside("iptables -t nat -F; iptables -t nat -X");
    await names(node.netnsPath, "127.0.0.11");
  });

  test("published ports answer from outside, from the host, from localhost and by hairpin", async () => {
    await using world = await openWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("front"), signal);
    await room.networks.create(testSpec("back"), signal);
    const publishing = [
      publish({}),
      publish({ protocol: "udp", containerPort: 53, hostPortFirst: 18053, hostPortLast: 18053 }),
      publish({ hostAddress: parseIp("127.0.0.1"), hostPortFirst: 18081, hostPortLast: 18081 }),
      publish({ hostPortFirst: 0, hostPortLast: 0 }),
    ];
    const web = await room.containers.openSandbox(world.request("web", "front", { publish: publishing }), signal);
    const peer = await room.containers.openSandbox(world.request("peer", "front"), signal);
    const other = await room.containers.openSandbox(world.request("other", "back"), signal);
    using _tcp = closing(await tcpServer(kernel, { path: web.netnsPath }, 80));
    using _udp = udpServer(kernel, { path: web.netnsPath }, 53);
    const at = (ip: string, port = 18080) => ({ ip, port });
    assert.equal(await tcpCall(kernel, world.outside, at(hostIp)), outsideIp, "the client's own address is seen");
    assert.equal(await tcpCall(kernel, "host", at(hostIp)), hostIp);
    assert.equal(await tcpCall(kernel, "host", at("127.0.0.1")), "172.18.0.1");
    assert.ok(await tcpCall(kernel, "host", at("::1")), "by the relay");
    assert.ok(await tcpCall(kernel, { path: peer.netnsPath }, at(hostIp)), "hairpin from the same network");
    assert.ok(await tcpCall(kernel, { path: web.netnsPath }, at(hostIp)), "hairpin to itself");
    assert.ok(await tcpCall(kernel, { path: other.netnsPath }, at(hostIp)), "from another network");
    for (const gateway of ["172.19.0.1", "172.18.0.1", "172.17.0.1"]) {
      assert.ok(await tcpCall(kernel, { path: other.netnsPath }, at(gateway)), `from there by the gateway ${gateway}`);
    }
    assert.equal(await udpCall(kernel, world.outside, at(hostIp, 18053)), outsideIp);
    assert.ok(await udpCall(kernel, "host", at("127.0.0.1", 18053)));
    // A port that is published on loopback can only be reached from this host.
    assert.ok(await tcpCall(kernel, "host", at("127.0.0.1", 18081)));
    shell("ip -n wn-out route add 127.0.0.1/32 via 192.0.2.1 table local 2>/dev/null || true");
    assert.equal(await tcpCall(kernel, world.outside, at(hostIp, 18081)), undefined);
    const open = web.endpoints[0]?.ports.filter((port) => port.containerPort === 80) ?? [];
    const free = open.find((port) => port.hostPort > 20000);
    assert.ok(free !== undefined);
    assert.equal(await tcpCall(kernel, world.outside, at(hostIp, free.hostPort)), outsideIp);
    // The port is taken.
    await assert.rejects(
      room.containers.openSandbox(world.request("late", "back", { publish: [publish({})] }), signal),
      {
        message:
          /^driver failed programming external connectivity on endpoint late \([0-9a-f]{64}\): Bind for 0.0.0.0:18080 failed: port is already allocated$/,
      },
    );
    assert.equal(room.containers.sandbox(world.request("late", "back").sandboxId), undefined);
    await room.containers.closeSandbox(web.id, signal);
    assert.equal(await tcpCall(kernel, world.outside, at(hostIp)), undefined);
    await room.containers.openSandbox(world.request("late", "back", { publish: [publish({})] }), signal);
  });

  test("a published port refuses who comes while its rules are gone, and serves the next one", async () => {
    await using world = await openWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("front"), signal);
    const web = await room.containers.openSandbox(world.request("web", "front", { publish: [publish({})] }), signal);
    using _tcp = closing(await tcpServer(kernel, { path: web.netnsPath }, 80));
    const knock = (): Promise<string> =>
      new Promise((resolve) => {
        const socket = new Socket({ fd: kernel.openUnbound(world.outside, "tcp4") });
        const done = (result: string) => {
          socket.destroy();
          resolve(result);
        };
        socket.setTimeout(5000, () => done("hangs"));
        socket.on("error", (error: NodeJS.ErrnoException) => done(error.code ?? error.message));
        socket.on("data", () => done("served"));
        socket.connect(18080, hostIp, () => socket.write("hello"));
      });
    assert.equal(await knock(), "served");
    const rules = join(world.directory, "rules");
    shell(`nft list ruleset > ${rules}; nft flush ruleset`);
    assert.match(await knock(), /^(ECONNRESET|EPIPE)$/);
    shell(`nft -f ${rules}`);
    assert.equal(await knock(), "served");
  });

  test("a UDP client that never stops is answered by a restarted container at its new address", async () => {
    await using world = await openWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("front"), signal);
    const dns = [publish({ protocol: "udp", containerPort: 53, hostPortFirst: 18053, hostPortLast: 18053 })];
    const client = createSocket("udp4");
    const any = { type: "udp", address: parseIp("0.0.0.0"), portHostOrder: 0 } as const;
    await new Promise<void>((listening) => client.bind({ fd: kernel.openSocket(world.outside, any) }, listening));
    client.on("error", () => {});
    const send = () => client.send("?", 18053, hostIp);
    const asking = setInterval(send, 10);
    const answered = (withinMs: number) =>
      once(client, "message", { signal: AbortSignal.timeout(withinMs) }).then(
        () => true,
        () => false,
      );
    try {
      assert.equal(await answered(150), false, "asked before anything is published");
      const first = await room.containers.openSandbox(world.request("dns", "front", { publish: dns }), signal);
      using _first = udpServer(kernel, { path: first.netnsPath }, 53);
      assert.ok(await answered(20_000), "published while asked");
      await room.containers.closeSandbox(first.id, signal);
      // The client's socket may still have answers from before.
      await eventually("the stopped one answers no more", async () => !(await answered(150)));
      await room.containers.openSandbox(world.request("filler", "front"), signal);
      const again = await room.containers.openSandbox(world.request("dns2", "front", { publish: dns }), signal);
      assert.notEqual(again.endpoints[0]?.ipv4?.address, first.endpoints[0]?.ipv4?.address);
      using _again = udpServer(kernel, { path: again.netnsPath }, 53);
      assert.ok(await answered(20_000), "restarted");
    } finally {
      clearInterval(asking);
      client.close();
    }
  });

  test("internal networks and networks without ICC keep their containers apart", async () => {
    await using world = await openWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("inner", { internal: true }), signal);
    const icc = { "com.docker.network.bridge.enable_icc": "false" };
    await room.networks.create(testSpec("apart", { options: icc }), signal);
    const [a, b] = [
      await room.containers.openSandbox(world.request("a", "inner"), signal),
      await room.containers.openSandbox(world.request("b", "inner"), signal),
    ];
    using _b = closing(await tcpServer(kernel, { path: b.netnsPath }, 80));
    using _outside = closing(await tcpServer(kernel, world.outside, 90));
    const ipOf = (sandbox: typeof a) => String(sandbox.endpoints[0]?.ipv4?.address);
    assert.ok(await tcpCall(kernel, { path: a.netnsPath }, { ip: ipOf(b), port: 80 }));
    assert.equal(await tcpCall(kernel, { path: a.netnsPath }, { ip: outsideIp, port: 90 }), undefined);
    shell(`nsenter --net=${a.netnsPath} ip route add default via 172.18.0.1`);
    assert.equal(await tcpCall(kernel, { path: a.netnsPath }, { ip: outsideIp, port: 90 }), undefined);
    const [c, d] = [
      await room.containers.openSandbox(world.request("c", "apart"), signal),
      await room.containers.openSandbox(world.request("d", "apart", { publish: [publish({})] }), signal),
    ];
    using _d = closing(await tcpServer(kernel, { path: d.netnsPath }, 80));
    assert.equal(await tcpCall(kernel, { path: c.netnsPath }, { ip: ipOf(d), port: 80 }), undefined);
    assert.ok(await tcpCall(kernel, { path: c.netnsPath }, { ip: outsideIp, port: 90 }));
    assert.ok(await tcpCall(kernel, { path: c.netnsPath }, { ip: hostIp, port: 18080 }), "what is published is open");
  });

  test("connect and disconnect: interfaces, default route and published ports follow", async () => {
    await using world = await openWorld();
    const { kernel, room } = world;
    for (const name of ["b-net", "a-net"]) await room.networks.create(testSpec(name), signal);
    const web = await room.containers.openSandbox(world.request("web", "b-net", { publish: [publish({})] }), signal);
    using _server = closing(await tcpServer(kernel, { path: web.netnsPath }, 80));
    const route = () => shell(`nsenter --net=${web.netnsPath} ip -4 route show default`).trim();
    const at = { ip: hostIp, port: 18080 };
    assert.equal(route(), "default via 172.18.0.1 dev eth0");
    assert.equal(await tcpCall(kernel, world.outside, at), outsideIp);
    const made = await room.containers.connect(web.id, plainEndpoint("a-net"), signal);
    assert.equal(made.interfaceName, "eth1");
    assert.equal(route(), "default via 172.19.0.1 dev eth1");
    assert.equal(await tcpCall(kernel, world.outside, at), outsideIp, "through the new gateway endpoint");
    assert.match(readFileSync(`${world.directory}/web/hosts`, "utf8"), /172\.18\.0\.2\tweb\n172\.19\.0\.2\tweb\n/);
    await assert.rejects(room.containers.connect(web.id, plainEndpoint("a-net"), signal), {
      message: "endpoint with name web already exists in network a-net",
    });
    await assert.rejects(
      room.networks.remove("a-net", signal),
      /has active endpoints \(name:"web" id:"[0-9a-f]{12}"\)/,
    );
    await room.containers.disconnect(web.id, "a-net", signal);
    assert.equal(route(), "default via 172.18.0.1 dev eth0");
    assert.equal(await tcpCall(kernel, world.outside, at), outsideIp);
    await room.networks.remove("a-net", signal);
    await assert.rejects(room.containers.disconnect(web.id, "a-net", signal), /is not connected to network a-net/);
  });

  test("a restart keeps addresses, ports and live connections; what died meanwhile is swept", async () => {
    await using world = await openWorld();
    await world.room.networks.create(testSpec("front"), signal);
    const request = world.request("web", "front", { publish: [publish({ hostPortFirst: 0, hostPortLast: 0 })] });
    const before = await world.room.containers.openSandbox(request, signal);
    await world.room.containers.openSandbox(world.request("gone", "front"), signal);
    const server = await tcpServer(world.kernel, { path: before.netnsPath }, 80);
    const port = before.endpoints[0]?.ports[0]?.hostPort ?? 0;
    const live = connectAndKeep(world.kernel, world.outside, { ip: hostIp, port });
    await live.next();
    await world.restart();
    const { room, kernel } = world;
    const after = await room.containers.openSandbox(request, signal);
    assert.deepEqual(plain(after), plain(before));
    await room.containers.recovered(new Set([before.id]), signal);
    assert.equal(await tcpCall(kernel, world.outside, { ip: hostIp, port }), outsideIp);
    await live.next();
    live.close();
    server.close();
    assert.deepEqual(shell(`ls ${world.execRoot}/netns`).trim().split("\n"), [before.netnsPath.split("/").at(-1)]);
    const front = await room.networks.find("front");
    assert.deepEqual(
      room.networks.endpoints(front.id).map(({ name }) => name),
      ["web"],
    );
    assert.equal(shell("ip -o link show type veth").match(/veth[0-9a-f]{11}/g)?.length, 1);
    await room.containers.closeSandbox(before.id, signal);
    await room.networks.remove("front", signal);
    assert.equal(shell("nft list table ip weft").includes("elements"), true, "docker0's");
    assert.equal(shell("nft list table ip weft").includes("172.18"), false);
  });
});

/** Opens a connection that stays open; `next` sends a line and waits for its echo. */
function connectAndKeep(kernel: Kernel, ns: Netns, to: { readonly ip: string; readonly port: number }) {
  const socket = new Socket({ fd: kernel.openUnbound(ns, "tcp4") });
  socket.connect(to.port, to.ip);
  return {
    next: () =>
      new Promise<void>((resolve, reject) => {
        const timer = setTimeout(() => reject(new Error("the connection is dead")), 2000);
        socket.on("data", (data) => {
          if (!String(data).includes("ping")) return;
          clearTimeout(timer);
          socket.removeAllListeners("data");
          resolve();
        });
        socket.write("ping\n");
      }),
    close: () => socket.destroy(),
  };
}

/** Runs a command without blocking, because it may need a response from this process. */
function run(command: string): Promise<string> {
  return new Promise((resolve) => {
    exec(command, { timeout: 5000 }, (_, stdout, stderr) => resolve(stdout + stderr));
  });
}

/** The value as the store returns it, without properties that are undefined. */
const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

function closing(server: { close(): unknown }): Disposable {
  return { [Symbol.dispose]: () => void server.close() };
}
