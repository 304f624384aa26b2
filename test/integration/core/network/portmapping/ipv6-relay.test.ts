// Tests IPv6 clients of a container that only has IPv4. No kernel NAT leads there, so a relay does, for TCP and for
// UDP.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { Socket } from "node:net";
import { test } from "node:test";
import type { Kernel, Netns } from "../../../../../src/core/kernel/mod.ts";
import { testSpec } from "../../../../../src/core/network/testing/records.ts";
import { parseIp } from "../../../../../src/lib/base/ip.ts";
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
} from "../../../../support/network-world.ts";

const signal = new AbortController().signal;
const host6 = "2001:db8:2::1";

/** Sends `words` one after the other from one socket. Returns the answers, or what was missing. */
function conversation(
  kernel: Kernel,
  ns: Netns,
  to: { readonly ip: string; readonly port: number },
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket("udp6");
    const done = (answer: string | undefined) => {
      clearInterval(asking);
      clearTimeout(timer);
      socket.close();
      resolve(answer);
    };
    const timer = setTimeout(() => done(undefined), 3000);
    const send = () => socket.send("hello", to.port, to.ip);
    const asking = setInterval(send, 100);
    socket.on("error", () => done(undefined));
    socket.on("message", (data, from) => done(`${data} from ${from.port}`));
    socket.bind({ fd: kernel.openSocket(ns, { type: "udp", address: parseIp("::"), portHostOrder: 0 }) }, send);
  });
}

/** Tries to connect. Returns `accepted`, or the error's code. */
function knock(kernel: Kernel, ns: Netns, to: { readonly ip: string; readonly port: number }): Promise<string> {
  return new Promise((resolve) => {
    const socket = new Socket({ fd: kernel.openUnbound(ns, "tcp6") });
    const done = (result: string) => {
      socket.destroy();
      resolve(result);
    };
    socket.on("error", (error: NodeJS.ErrnoException) => done(error.code ?? error.message));
    socket.connect(to.port, to.ip, () => done("accepted"));
  });
}

inOwnMachine(import.meta.filename, () => {
  test("without relays IPv6 clients of a container without IPv6 are refused at once, and can take IPv4", async () => {
    await using world = await openWorld({ config: { userlandProxy: false } });
    const { kernel, room, outside } = world;
    shell(`ip -6 addr add ${host6}/64 dev eth0 nodad; ip -n wn-out -6 addr add 2001:db8:2::2/64 dev eth0 nodad`);
    await room.networks.create(testSpec("front"), signal);
    const port = { protocol: "tcp" as const, containerPort: 80, hostPortFirst: 18080, hostPortLast: 18080 };
    const publish = [{ ...port, hostAddress: undefined }];
    const web = await room.containers.openSandbox(world.request("web", "front", { publish }), signal);
    const server = await tcpServer(kernel, { path: web.netnsPath }, 80);
    using _web = { [Symbol.dispose]: () => server.close() };
    assert.equal(await knock(kernel, "host", { ip: "::1", port: 18080 }), "ECONNREFUSED");
    assert.equal(await knock(kernel, outside, { ip: host6, port: 18080 }), "ECONNREFUSED");
    assert.equal(await tcpCall(kernel, outside, { ip: hostIp, port: 18080 }), outsideIp);
  });

  test("datagrams of IPv6 clients reach a container without IPv6, and answers find each of them", async () => {
    await using world = await openWorld();
    const { kernel, room, outside } = world;
    shell(`ip -6 addr add ${host6}/64 dev eth0 nodad; ip -n wn-out -6 addr add 2001:db8:2::2/64 dev eth0 nodad`);
    await room.networks.create(testSpec("front"), signal);
    const publish = [
      {
        protocol: "udp" as const,
        containerPort: 53,
        hostAddress: undefined,
        hostPortFirst: 18053,
        hostPortLast: 18053,
      },
    ];
    const dns = await room.containers.openSandbox(world.request("dns", "front", { publish }), signal);
    using _dns = udpServer(kernel, { path: dns.netnsPath }, 53);
    const calls = [...Array(20).keys()].map(() => conversation(kernel, outside, { ip: host6, port: 18053 }));
    for (const answer of await Promise.all(calls)) assert.equal(answer, "172.18.0.1 from 18053");
    assert.equal(await conversation(kernel, "host", { ip: "::1", port: 18053 }), "172.18.0.1 from 18053");
    assert.equal(await udpCall(kernel, outside, { ip: hostIp, port: 18053 }), outsideIp, "IPv4 is the kernel's");
    await room.containers.closeSandbox(dns.id, signal);
    const again = await room.containers.openSandbox(world.request("dns2", "front", { publish }), signal);
    using _again = udpServer(kernel, { path: again.netnsPath }, 53);
    assert.equal(await conversation(kernel, outside, { ip: host6, port: 18053 }), "172.18.0.1 from 18053");
  });
});
