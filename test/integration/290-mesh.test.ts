// Tests the routing mesh with real packets: three nodes and a client outside.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { closeSync } from "node:fs";
import { createServer, type Server, Socket } from "node:net";
import { after, before, describe, test } from "node:test";
import { parseCidr, parseIp } from "../../src/base/ip.ts";
import type { Netns } from "../../src/kernel/mod.ts";
import { plainEndpoint } from "../../src/network/mod.ts";
import { eventually } from "../support/lab.ts";
import { type Host, MeshWorld, overlay, port, type ServiceShape, type Task } from "./290-mesh-world.ts";
import { inOwnMachine, shell, udpCall, udpServer } from "./network-world.ts";

const bigBytes = 3_000_000;

/**
 * Runs a task's server. It answers with the task's name and the caller; `big` gets as much as a page with pictures, and
 * everything else is repeated.
 */
async function serve(world: MeshWorld, task: Task, portHostOrder = 80, at = "0.0.0.0"): Promise<Server> {
  const fd = world.kernel.openSocket(task.ns, { type: "tcp", address: parseIp(at), portHostOrder });
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.write(`${task.address} ${socket.remoteAddress}\n`);
    socket.on("data", (data) => {
      if (String(data) === "big") socket.end(Buffer.alloc(bigBytes));
      else socket.write(data);
    });
  });
  await new Promise<void>((resolve) => server.listen({ fd }, resolve));
  server.unref();
  return server;
}

/** Runs a task of a service that listens in both families. */
function runBoth(world: MeshWorld, host: Host, service: ServiceShape): Promise<Task> {
  return world.task(host, service, (task) => Promise.all([serve(world, task), serve(world, task, 80, "::")]));
}

/** Sends a router advertisement for the default route and the prefix `2001:db8:N::/64` (RFC 4861 s4.2, s4.6.2). */
function advertise(world: MeshWorld, n: number): void {
  const message = `8600000040000708${"00".repeat(8)}030440c0${"0000ffff".repeat(2)}0000000020010db8000${n}${"00".repeat(10)}`;
  // Hosts drop the route again if their neighbour's other messages say that it is no router.
  shell(`nsenter --net=${world.outside.path} sh -c 'echo 1 >/proc/sys/net/ipv6/conf/eth0/forwarding'`);
  shell(`nsenter --net=${world.outside.path} python3 -c 'import socket as s
r = s.socket(s.AF_INET6, s.SOCK_RAW, 58); r.setsockopt(41, s.IPV6_MULTICAST_HOPS, 255)
r.sendto(bytes.fromhex("${message}"), ("ff02::1", 0, 0, s.if_nametoindex("eth0")))'`);
}

/** A connection on which the server has greeted. */
interface Line extends Disposable {
  readonly task: string;
  readonly client: string;
  /** Sends a text, and returns the answer. */
  say(text: string): Promise<string>;
  /** Sends a text, or bytes and then the end. Returns how many bytes come until the other side closes. */
  drain(text: string | Uint8Array): Promise<number>;
}

/** @throws the socket's error, or an error after a while. */
async function dial(
  world: MeshWorld,
  from: Netns,
  to: { readonly ip: string; readonly port: number; readonly timeoutMs?: number; readonly source?: string },
): Promise<Line> {
  const fd = world.kernel.openUnbound(from, to.ip.includes(":") ? "tcp6" : "tcp4");
  const socket = new Socket({ fd });
  const { timeoutMs = 5000 } = to;
  const next = () =>
    new Promise<string>((resolve, reject) => {
      const timer = setTimeout(
        () => finish(() => reject(new Error(`nothing from ${to.ip} in ${timeoutMs} ms`))),
        timeoutMs,
      );
      const finish = (act: () => void) => {
        clearTimeout(timer);
        socket.off("data", onData).off("error", onError).off("close", onClose);
        act();
      };
      const onData = (data: Buffer) => finish(() => resolve(String(data)));
      const onError = (error: Error) => finish(() => reject(error));
      const onClose = () => finish(() => reject(new Error("closed")));
      socket.on("data", onData).on("error", onError).on("close", onClose);
    });
  const greeting = next();
  socket.connect({ port: to.port, host: to.ip, ...(to.source !== undefined && { localAddress: to.source }) });
  try {
    const [task = "", client = ""] = (await greeting).trim().split(" ");
    return {
      task,
      client: client.replace("::ffff:", ""),
      say: (text) => {
        const answer = next();
        socket.write(text);
        return answer;
      },
      drain: (text) =>
        new Promise((resolve, reject) => {
          let bytes = 0;
          const timer = setTimeout(() => reject(new Error(`${bytes} bytes in ${timeoutMs} ms`)), timeoutMs);
          socket.on("data", (data) => (bytes += data.length));
          socket.on("error", reject);
          socket.on("end", () => {
            clearTimeout(timer);
            resolve(bytes);
          });
          if (typeof text === "string") socket.write(text);
          else socket.end(text);
        }),
      [Symbol.dispose]: () => void socket.destroy(),
    };
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Kernels need no SCTP sockets to forward SCTP, so this script makes a connection's first two packets itself. */
const sctpScript = `import socket, struct, sys
def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8): crc = (crc >> 1) ^ (0x82f63b78 if crc & 1 else 0)
    return struct.pack("<I", crc ^ 0xffffffff)
def packet(source, target, tag, kind):
    chunk = struct.pack("!BBHIIHHI", kind, 0, 20, 7, 65536, 1, 1, 1)
    head = struct.pack("!HHI", source, target, tag)
    return head + crc32c(head + bytes(4) + chunk) + chunk
s = socket.socket(socket.AF_INET, socket.SOCK_RAW, 132); s.settimeout(10)
print("listening", flush=True)
if sys.argv[1] == "ask": s.sendto(packet(40000, int(sys.argv[3]), 0, 1), (sys.argv[2], 0))
while True:
    data, (address, _) = s.recvfrom(999)
    body = data[(data[0] & 15) * 4:]
    source, target = struct.unpack("!HH", body[:4])
    if sys.argv[1] == "answer" and target == int(sys.argv[2]) and body[12] == 1:
        print("INIT for", target, "from", address, flush=True)
        s.sendto(packet(target, source, 7, 2), (address, 0)); break
    if sys.argv[1] == "ask" and target == 40000 and body[12] == 2:
        print("INIT ACK from", source, "of", address, flush=True); break`;

function sctp(path: string, ...args: readonly string[]) {
  const child = spawn("nsenter", [`--net=${path}`, "--", "python3", "-c", sctpScript, ...args]);
  let text = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (text += String(data)));
  const output = new Promise<string>((resolve) =>
    child.on("close", () => resolve(text.replace("listening\n", "").trim())),
  );
  return { output, isListening: () => text.includes("listening") };
}

function mesh(): void {
  let world: MeshWorld;
  const second: ServiceShape = { name: "second", ports: [port(8081, 80)] };
  const third: ServiceShape = { name: "third", ports: [port(8082, 80)] };
  const web: ServiceShape = { name: "web", ports: [port(8080, 80), port(8053, 53, "udp"), port(13868, 3868, "sctp")] };
  const call = async (
    ip: string,
    from = world.outside,
    more: { port?: number; timeoutMs?: number; source?: string } = {},
  ) => {
    using line = await dial(world, from, { ip, port: 8080, ...more });
    return line;
  };
  /** Makes calls without a pause until it is stopped. */
  const load = (to: () => string, toPort = 8080) => {
    const failures: string[] = [];
    const tasks = new Map<string, number>();
    let isOn = true;
    let count = 0;
    const caller = async () => {
      while (isOn) {
        try {
          const { task } = await call(to(), world.outside, { port: toPort });
          tasks.set(task, (tasks.get(task) ?? 0) + 1);
        } catch (error) {
          failures.push(String(error));
        }
        count += 1;
      }
    };
    const callers = Array.from({ length: 4 }, caller);
    return {
      tasks,
      get count() {
        return count;
      },
      async stop() {
        isOn = false;
        await Promise.all(callers);
        return { failures, count };
      },
    };
  };
  const run = (host: Host, service = web) => world.task(host, service, (task) => serve(world, task));
  const entryOf = (host: Host) => world.entry(host).address as string;

  before(async () => {
    world = await MeshWorld.open(3);
    await world.setIngress();
  });
  after(() => world[Symbol.asyncDispose]());

  describe("one task", () => {
    let task: Task;
    before(async () => {
      task = await run(world.host(1));
    });
    after(() => world.close(task));

    test("answers on every node, and sees the client's address", async () => {
      for (const { address, name } of world.hosts) {
        assert.equal((await call(address)).client, world.outsideAddress, `by ${name}`);
      }
    });

    test("so with datagrams", async () => {
      using _server = udpServer(world.kernel, task.ns, 53);
      for (const { address, name } of world.hosts) {
        const seen = await udpCall(world.kernel, world.outside, { ip: address, port: 8053 });
        assert.equal(seen, world.outsideAddress, name);
      }
    });

    test("so with SCTP: an association is opened through another node", async () => {
      const answered = sctp(task.ns.path, "answer", "3868");
      await eventually("the task listens", 20_000, () => answered.isListening());
      const asked = sctp(world.outside.path, "ask", world.host(2).address, "13868");
      assert.deepEqual(await answered.output, `INIT for 3868 from ${world.outsideAddress}`);
      assert.deepEqual(await asked.output, `INIT ACK from 13868 of ${world.host(2).address}`);
    });

    test("sends and gets much through another node", async () => {
      using line = await dial(world, world.outside, { ip: world.host(2).address, port: 8080, timeoutMs: 10_000 });
      assert.equal(await line.drain("big"), bigBytes);
      using other = await dial(world, world.outside, { ip: world.host(2).address, port: 8080 });
      assert.equal(await other.say("hello"), "hello");
    });

    test("answers the node itself, by each of its addresses and localhost, under the node's address on ingress", async () => {
      for (const host of world.hosts) {
        for (const ip of [host.address, "127.0.0.1", "::1"]) {
          assert.equal((await call(ip, host.ns)).client, entryOf(host), `${ip} of ${host.name}`);
        }
      }
    });

    test("answers containers of the same node, itself among them, by the node's address", async () => {
      const host = world.host(1);
      const plain = {
        ...world.describe(host, { name: "plain", ports: [] }).request,
        endpoints: [plainEndpoint("bridge")],
      };
      const { path = "" } = await host.ask({ kind: "open", request: plain });
      for (const from of [{ path }, task.ns]) {
        assert.equal((await call(host.address, from)).client, entryOf(host), from.path);
        // Another node sees a client like any other, with the first node's address.
        assert.equal((await call(world.host(2).address, from)).client, host.address, from.path);
      }
      await host.ask({ kind: "close", sandboxId: plain.sandboxId });
    });

    test("the task's other ports are not reached by way of ingress", async () => {
      await serve(world, task, 81);
      const near = world.describe(world.host(2), { name: "near", ports: [port(8099, 99)] });
      const { path = "" } = await world.host(2).ask({ kind: "open", request: near.request });
      await assert.rejects(call(task.address, { path }, { port: 81, timeoutMs: 400 }));
      await assert.rejects(call(task.address, world.outside, { port: 81, timeoutMs: 400 }));
      await world.host(2).ask({ kind: "close", sandboxId: near.request.sandboxId });
    });

    test("nobody reaches the ingress network, or the sandbox, by routing packets there", async () => {
      const host = world.host(2);
      shell(
        `ip -n outside${world.serial} route add 10.0.0.0/24 via ${host.address}; ip -n outside${world.serial} route add 172.16.0.0/12 via ${host.address}`,
      );
      const [sandbox] =
        /inet (172\.\d+\.\d+\.\d+)/
          .exec(shell(`nsenter --net=${host.directory}/netns/ingress_sbox ip -4 addr show`))
          ?.slice(1) ?? [];
      await assert.rejects(call(task.address, world.outside, { port: 80, timeoutMs: 400 }));
      await assert.rejects(call(task.address, world.outside, { timeoutMs: 400 }));
      await assert.rejects(call(sandbox ?? "", world.outside, { timeoutMs: 400 }));
      shell(`ip -n outside${world.serial} route del 10.0.0.0/24; ip -n outside${world.serial} route del 172.16.0.0/12`);
    });

    test("a container cannot have the port, and is told so", async () => {
      const host = world.host(2);
      const publish = {
        protocol: "tcp",
        containerPort: 80,
        hostAddress: undefined,
        hostPortFirst: 8080,
        hostPortLast: 8080,
      } as const;
      const plain = {
        ...world.describe(host, { name: "plain", ports: [] }).request,
        publish: [publish],
        endpoints: [plainEndpoint("bridge")],
      };
      await assert.rejects(
        host.ask({ kind: "open", request: plain }),
        /Bind for 0\.0\.0\.0:8080 failed: port is already allocated/,
      );
      assert.throws(() =>
        world.kernel.openSocket(host.ns, { type: "tcp", address: parseIp("0.0.0.0"), portHostOrder: 8080 }),
      );
    });

    test("weft firewall tells who reaches it", async () => {
      const { report } = await world.host(2).ask({ kind: "firewall" });
      const found = report?.ports.filter(({ container }) => container === "service web").map(({ publish }) => publish);
      assert.ok(found?.includes("0.0.0.0:8080/tcp") && found.includes("0.0.0.0:8053/udp"), JSON.stringify(found));
    });
  });

  describe("whose address the task sees", () => {
    test("the node's, where the service is said to hide its clients", async () => {
      const task = await run(world.host(1), { ...web, name: "hiding", masquerade: true });
      assert.equal((await call(world.host(2).address)).client, entryOf(world.host(2)));
      await world.close(task);
    });

    test("the node's, where another engine runs the task, or takes the connection", async () => {
      world.host(3).isForeign = true;
      const [own, foreign] = [await run(world.host(1)), await run(world.host(3))];
      const seen = new Map<string, string>();
      for (let i = 0; i < 4; i++) {
        const { task, client } = await call(world.host(2).address);
        seen.set(task, client);
      }
      assert.deepEqual(Object.fromEntries(seen), {
        [own.address]: world.outsideAddress,
        [foreign.address]: entryOf(world.host(2)),
      });
      await Promise.all([own, foreign].map((task) => world.close(task)));
      world.host(3).isForeign = false;
    });

    test("the node's, where the client's address is one of a network's of the swarm", async () => {
      const host = world.host(2);
      const network = overlay("backend", "10.66.0.0/24", 4100);
      const nodeAddress = { address: parseIp("10.66.0.9"), prefix: 24 };
      await host.ask({ kind: "install", network: { network, nodeAddress } });
      shell(
        `ip -n outside${world.serial} addr add 10.66.0.77/32 dev lo; ip -n ${host.name} route add 10.66.0.77/32 via ${world.outsideAddress}`,
      );
      const task = await run(world.host(1));
      assert.equal((await call(host.address, world.outside, { source: "10.66.0.77" })).client, entryOf(host));
      assert.equal((await call(host.address)).client, world.outsideAddress);
      await world.close(task);
    });

    test("the node's, where the client's address is one of a network's that only the task is on", async () => {
      const [home, entry] = [world.host(1), world.host(2)];
      const network = overlay("apart", "10.67.0.0/24", 4101);
      await home.ask({ kind: "install", network: { network, nodeAddress: parseCidr("10.67.0.9/24") } });
      const task = await run(home, { ...web, also: { network, address: "10.67.0.77" } });
      // These are the task's own address, and one that its neighbour may have.
      for (const source of ["10.67.0.77", "10.67.0.78"]) {
        shell(`ip -n outside${world.serial} addr add ${source}/32 dev lo
          ip -n ${entry.name} route add ${source}/32 via ${world.outsideAddress}`);
        assert.equal((await call(entry.address, world.outside, { source })).client, entryOf(entry), source);
      }
      assert.equal((await call(entry.address)).client, world.outsideAddress);
      await world.close(task);
    });
  });

  describe("several tasks", () => {
    test("get the same share, by every node", async () => {
      const tasks = await Promise.all(world.hosts.map((host) => run(host)));
      await world.settled();
      for (const { address } of world.hosts) {
        const seen: string[] = [];
        for (let i = 0; i < 6; i++) seen.push((await call(address)).task);
        for (const task of tasks) assert.equal(seen.filter((one) => one === task.address).length, 2, seen.join(" "));
      }
      await Promise.all(tasks.map((task) => world.close(task)));
    });

    test("a client stays with one where the service wants that, whichever node it calls", async () => {
      const tasks = await Promise.all(world.hosts.map((host) => run(host, { ...web, sourceAffinity: true })));
      const seen = new Set<string>();
      for (const { address } of world.hosts) for (let i = 0; i < 4; i++) seen.add((await call(address)).task);
      assert.equal(seen.size, 1);
      await Promise.all(tasks.map((task) => world.close(task)));
    });

    test("one that drains keeps its connections and gets no new ones", async () => {
      const [one, two] = [await run(world.host(1)), await run(world.host(3))];
      const { address } = world.host(2);
      const lines = await Promise.all(
        Array.from({ length: 4 }, () => dial(world, world.outside, { ip: address, port: 8080 })),
      );
      const line = lines.find(({ task }) => task === one.address);
      await one.host.ask({ kind: "drain", sandboxId: one.request.sandboxId, graceMs: 1 });
      await world.settled();
      for (let i = 0; i < 6; i++) assert.equal((await call(address)).task, two.address);
      assert.equal(await line?.say("still here"), "still here");
      for (const each of lines) each[Symbol.dispose]();
      await Promise.all([one, two].map((task) => world.close(task)));
    });

    test("tasks are replaced under load, and no call fails", async () => {
      let old = await run(world.host(1));
      let turn = 0;
      const calls = load(() => world.host((turn++ % 3) + 1).address);
      for (let round = 0; round < 4; round++) {
        const next = await run(world.host((round % 3) + 1));
        await eventually("the new task gets calls", 20_000, () => calls.tasks.has(next.address));
        await old.host.ask({ kind: "drain", sandboxId: old.request.sandboxId, graceMs: 1 });
        await world.settled();
        await new Promise((resolve) => setTimeout(resolve, 100));
        await world.close(old);
        old = next;
      }
      const { failures, count } = await calls.stop();
      assert.deepEqual(failures, [], `of ${count} calls`);
      assert.ok(count > 50, `${count} calls`);
      await world.close(old);
    });
  });

  describe("IPv6 clients", () => {
    const six: ServiceShape = { name: "six", ports: [port(8086, 80), port(8056, 53, "udp")], directIpv6: true };
    const call6 = (host: Host, source?: string) =>
      call(host.ipv6, world.outside, { port: 8086, ...(source !== undefined && { source }) });
    const entry6Of = (host: Host) => `fd77:6566:7400::a00:${world.hosts.indexOf(host) + 2}`;
    const forwards = (host: Host) => host.sh("cat /proc/sys/net/ipv6/conf/all/forwarding").trim() === "1";
    const hears = (host: Host, n: number) =>
      eventually(`${host.name} takes an advertisement`, 20_000, () => {
        advertise(world, n);
        return host.sh("ip -6 route").includes(`2001:db8:${n}::/64`);
      });
    const closeAll = (...tasks: readonly Task[]) => Promise.all(tasks.map((task) => world.close(task)));

    test("are relayed to a service that has not asked for them, and the host does not forward IPv6", async () => {
      const task = await run(world.host(1), { ...six, directIpv6: false });
      assert.equal((await call6(world.host(2))).client, entryOf(world.host(2)));
      assert.deepEqual(world.hosts.filter(forwards), []);
      await world.close(task);
    });

    test("keep their address by every node, which keeps its advertised routes and routes for nobody else", async () => {
      const [home, entry] = [world.host(1), world.host(2)];
      await hears(entry, 1);
      const task = await runBoth(world, home, six);
      using _server = udpServer(world.kernel, task.ns, 53, 6);
      // Only the advertised default route leads to this address.
      const far = "2001:db8:ff::7";
      shell(`ip -n outside${world.serial} addr add ${far}/128 dev lo`);
      assert.equal((await call6(entry, far)).client, far);
      shell(`ip -n outside${world.serial} addr del ${far}/128 dev lo`);
      for (const host of world.hosts) {
        assert.equal((await call6(host)).client, world.outsideIpv6, host.name);
        assert.equal(await udpCall(world.kernel, world.outside, { ip: host.ipv6, port: 8056 }), world.outsideIpv6);
        assert.equal((await call(host.address, world.outside, { port: 8086 })).client, world.outsideAddress);
        assert.equal((await call(host.ipv6, host.ns, { port: 8086 })).client, entry6Of(host));
        assert.equal((await call("::1", host.ns, { port: 8086 })).client, entryOf(host));
      }
      using line = await dial(world, world.outside, { ip: entry.ipv6, port: 8086, timeoutMs: 10_000 });
      assert.equal(await line.drain("big"), bigBytes);
      await assert.rejects(call(world.outsideIpv6, task.ns), /ECONNREFUSED/, "the task has no way out by ingress");

      await hears(entry, 2);
      assert.equal(entry.sh("cat /proc/sys/net/ipv6/conf/eth0/forwarding").trim(), "0");
      for (const ip of [home.ipv6, "fd77:6566:7400:1::2"]) {
        shell(`ip -n outside${world.serial} route add ${ip} via ${entry.ipv6}`);
        await assert.rejects(call(ip, world.outside, { port: 8086, timeoutMs: 400 }), /nothing from/);
        shell(`ip -n outside${world.serial} route del ${ip}`);
      }
      const { report } = await entry.ask({ kind: "firewall" });
      const found = report?.ports.find(({ publish }) => publish === "[::]:8086/tcp");
      assert.deepEqual(found?.reach[0], { who: "outside", verdict: "yes", why: "at any address of this host" });

      await world.close(task);
      for (const host of world.hosts) {
        await assert.rejects(call6(host), /ECONNREFUSED/);
        const look = "ip -6 addr; ip -6 neigh show nud permanent; nft list ruleset";
        const left = host.sh(`${look}; nsenter --net=${host.directory}/netns/ingress_sbox sh -c "${look}"`);
        assert.doesNotMatch(left, /fd77|mesh6|ip6 weft-mesh/);
      }
    });

    test("lose it if the service hides it, or if it may be one of the task's networks'", async () => {
      const [home, entry] = [world.host(1), world.host(2)];
      const hiding = await runBoth(world, home, { ...six, masquerade: true });
      assert.equal((await call6(entry)).client, entry6Of(entry));
      await world.close(hiding);
      const plain = overlay("dual", "10.68.0.0/24", 4102, { enableIpv6: true });
      const pool = { subnet: parseCidr("fd00:68::/64"), auxiliary: {} };
      const network = { ...plain, pools: [...plain.pools, pool] };
      await home.ask({ kind: "install", network: { network, nodeAddress: parseCidr("10.68.0.9/24") } });
      const task = await runBoth(world, home, { ...six, also: { network, address: "10.68.0.77" } });
      shell(`ip -n outside${world.serial} addr add fd00:68::9/128 dev lo
        ip -n ${entry.name} route add fd00:68::9 via ${world.outsideIpv6}`);
      assert.equal((await call6(entry, "fd00:68::9")).client, entry6Of(entry));
      assert.equal((await call6(entry)).client, world.outsideIpv6);
      // With a default route of its own, the task would answer datagrams from another address.
      shell(`nsenter --net=${task.ns.path} ip -6 route add default dev eth1`);
      using _server = udpServer(world.kernel, task.ns, 53, 6);
      assert.equal(await udpCall(world.kernel, world.outside, { ip: entry.ipv6, port: 8056 }), world.outsideIpv6);
      await world.close(task);
    });

    test("stay with one task if the service wants that, and with one that drains until they are done", async () => {
      const staying = { ...six, sourceAffinity: true };
      const tasks = await Promise.all([1, 3].map((i) => runBoth(world, world.host(i), staying)));
      using line = await dial(world, world.outside, { ip: world.host(2).ipv6, port: 8086 });
      for (const host of [...world.hosts, ...world.hosts]) assert.equal((await call6(host)).task, line.task);
      const leaving = tasks.find(({ address }) => address === line.task);
      await leaving?.host.ask({ kind: "drain", sandboxId: leaving.request.sandboxId, graceMs: 1 });
      await world.settled();
      for (const host of world.hosts) assert.notEqual((await call6(host)).task, line.task);
      assert.equal(await line.say("still here"), "still here");
      await closeAll(...tasks);
    });

    test("are relayed to all tasks while one has IPv4 only, and open connections go on", async () => {
      const entry = world.host(2);
      const task = await runBoth(world, world.host(1), six);
      using line = await dial(world, world.outside, { ip: entry.ipv6, port: 8086 });
      const older = await run(world.host(3), { ...six, directIpv6: false });
      const seen = [await call6(entry), await call6(entry)].map((one) => `${one.task} ${one.client}`);
      assert.deepEqual(new Set(seen), new Set([task, older].map(({ address }) => `${address} ${entryOf(entry)}`)));
      assert.equal(await line.say("still here"), "still here");
      const { report } = await entry.ask({ kind: "firewall" });
      assert.match(JSON.stringify(report?.ports), /weft\.ipv6=direct is not in force: some tasks/);
      await world.close(older);
      assert.equal((await call6(entry)).client, world.outsideIpv6);
      await world.close(task);
    });
  });

  describe("when something is lost", () => {
    test("a port that another program holds is not published there, and is as soon as it is free", async () => {
      const [busy, other] = [world.host(2), world.host(3)];
      const fd = world.kernel.openSocket(busy.ns, { type: "tcp", address: parseIp("0.0.0.0"), portHostOrder: 8080 });
      const squatter = createServer((socket) => socket.end("squatter here\n"));
      await new Promise<void>((resolve) => squatter.listen({ fd }, resolve));
      const task = await run(world.host(1));
      assert.equal((await call(busy.address)).task, "squatter");
      assert.equal((await call(other.address)).task, task.address);
      const { report } = await busy.ask({ kind: "firewall" });
      const found = report?.ports.find(({ publish }) => publish === "0.0.0.0:8080/tcp");
      assert.match(JSON.stringify(found), /failed to bind host port for 0\.0\.0\.0:8080\/tcp: address already in use/);
      await new Promise((resolve) => squatter.close(resolve));
      await eventually("the port is published once it is free", 20_000, () =>
        call(busy.address)
          .then(({ task: name }) => name === task.address)
          .catch(() => false),
      );
      await world.close(task);
    });

    test("with its last task a port refuses, and leaves nothing behind", async () => {
      const task = await run(world.host(1));
      await call(world.host(2).address);
      await world.close(task);
      for (const host of world.hosts) {
        await assert.rejects(call(host.address), /ECONNREFUSED/);
        assert.match(leftOn(host), /^\{ 172[\d.]+ \}$/, "only the sandbox's own address");
        const inside = shell(`nsenter --net=${host.directory}/netns/ingress_sbox nft list table ip weft-mesh`);
        assert.deepEqual(inside.match(/elements/g)?.length, 1, "only the networks that are near");
        closeSync(world.kernel.openSocket(host.ns, { type: "tcp", address: parseIp("0.0.0.0"), portHostOrder: 8080 }));
      }
    });

    test("a call that goes towards a dead node goes on to a live one", async () => {
      const lost = world.host(3);
      const alive = await run(world.host(1), second);
      const dead = await run(lost, second);
      // The host loses its power: nothing answers, and there is no goodbye.
      shell(`ip -n ${lost.name} link set eth0 down`);
      const calls = Array.from({ length: 6 }, () =>
        call(world.host(2).address, world.outside, { port: 8081, timeoutMs: 8000 }),
      );
      await new Promise((resolve) => setTimeout(resolve, 200));
      for (const host of [world.host(1), world.host(2)]) await host.ask({ kind: "unreachable", nodes: [lost.address] });
      const answered = await Promise.all(calls);
      assert.deepEqual([...new Set(answered.map(({ task }) => task))], [alive.address]);
      for (const host of [world.host(1), world.host(2)]) await host.ask({ kind: "unreachable", nodes: [] });
      shell(`ip -n ${lost.name} link set eth0 up`);
      await Promise.all([alive, dead].map((task) => world.close(task)));
    });
  });

  describe("a node whose weftd is killed", () => {
    test("goes on forwarding, and takes up what changed meanwhile, without a call lost", async () => {
      const host = world.host(2);
      const first = await run(world.host(1), third);
      const own = await run(host, third);
      const calls = load(() => host.address, 8082);
      await eventually("both get calls", 20_000, () => calls.tasks.size === 2);
      host.isCutOff = true;
      await host.stop("SIGKILL");
      const between = calls.count;
      await eventually("calls go on without weftd", 20_000, () => calls.count > between + 20);
      // In the meantime another task comes, and one goes.
      const next = await run(world.host(3), third);
      await host.start();
      await host.ask({ kind: "ingress", network: { network: world.ingress, nodeAddress: world.entry(host) } });
      await host.ask({ kind: "open", request: own.request });
      await host.ask({ kind: "recovered", sandboxes: [own.request.sandboxId] });
      const before = calls.count;
      await eventually("calls go on before anything is known", 20_000, () => calls.count > before + 20);
      assert.ok(!calls.tasks.has(next.address));
      host.isCutOff = false;
      await world.tellAll(host);
      await host.ask({ kind: "synced" });
      await eventually("the new task gets calls", 20_000, () => calls.tasks.has(next.address));
      const { failures, count } = await calls.stop();
      assert.deepEqual(failures, [], `of ${count} calls`);
      const seen = await call(host.address, world.outside, { port: 8082 });
      assert.equal(seen.client, world.outsideAddress);
      await Promise.all([first, own, next].map((task) => world.close(task)));
    });
  });

  describe("an ingress network of one's own", () => {
    test("takes the place of the first one, with its addresses and MTU, and nothing is left of either", async () => {
      const task = await run(world.host(1));
      await world.close(task);
      await Promise.all(world.hosts.map((host) => host.ask({ kind: "ingress", network: undefined })));
      for (const host of world.hosts) {
        assert.equal(leftOn(host), "");
        assert.ok(!shell(`ls ${host.directory}/netns`).includes("ingress_sbox"));
      }
      world.ingress = overlay("my-ingress", "10.11.0.0/24", 4321, {
        ingress: true,
        options: { "com.docker.network.driver.mtu": "1200" },
      });
      await world.setIngress();
      const other = await run(world.host(3));
      for (const { address } of world.hosts) assert.equal((await call(address)).client, world.outsideAddress);
      assert.match(other.address, /^10\.11\.0\./);
      using line = await dial(world, world.outside, { ip: world.host(1).address, port: 8080, timeoutMs: 10_000 });
      assert.equal(await line.drain("big"), bigBytes);
      await world.close(other);
    });
  });
}

function wishes(): void {
  let world: MeshWorld;
  const web: ServiceShape = { name: "web", ports: [port(8080, 80)] };
  const seen = async (host: Host) => {
    using line = await dial(world, world.outside, { ip: host.address, port: 8080, timeoutMs: 1500 });
    return line.client;
  };
  before(async () => {
    world = await MeshWorld.open(2, [{ publishedPortsObeyInput: true }, { userlandProxy: false }]);
    const options = {
      "com.docker.network.bridge.name": "gwb0",
      "com.docker.network.bridge.enable_icc": "false",
      "com.docker.network.bridge.enable_ip_masquerade": "true",
    };
    await world.host(2).ask({ kind: "bridge", subnet: "10.200.0.0/24", options });
    await world.setIngress();
    await world.task(world.host(2), web, (task) => serve(world, task));
  });
  after(() => world[Symbol.asyncDispose]());

  test("a docker_gwbridge made by hand is used as it is", async () => {
    assert.equal(await seen(world.host(2)), world.outsideAddress);
    const sandbox = shell(`nsenter --net=${world.host(2).directory}/netns/ingress_sbox ip -4 addr show eth1`);
    assert.match(sandbox, /inet 10\.200\.0\.\d+\/24/);
    assert.match(shell(`ip -n ${world.host(2).name} -4 addr show gwb0`), /inet 10\.200\.0\.1\/24/);
  });

  test("the host's input rules are obeyed where they shall be", async () => {
    const host = world.host(1);
    assert.equal(await seen(host), world.outsideAddress);
    const inside = `nsenter --net=/run/netns/${host.name} nft`;
    shell(`${inside} 'add table ip own; add chain ip own in { type filter hook input priority 0; }'`);
    shell(`${inside} add rule ip own in ip saddr ${world.outsideAddress} tcp dport 8080 drop`);
    await assert.rejects(seen(host));
    shell(`${inside} delete table ip own`);
    assert.equal(await seen(host), world.outsideAddress);
  });

  test("IPv6 clients obey them too, and need no relay", async () => {
    const host = world.host(1);
    const task = await runBoth(world, host, { name: "six", ports: [port(8086, 80)], directIpv6: true });
    const seen6 = async ({ ipv6 }: Host, timeoutMs = 5000) => {
      using line = await dial(world, world.outside, { ip: ipv6, port: 8086, timeoutMs });
      return line.client;
    };
    for (const one of world.hosts) assert.equal(await seen6(one), world.outsideIpv6, one.name);
    host.sh('nft "add table ip6 own; add chain ip6 own in { type filter hook input priority 0; }"');
    host.sh("nft add rule ip6 own in tcp dport 8086 drop");
    await assert.rejects(seen6(host, 400));
    host.sh("nft delete table ip6 own");
    await world.close(task);
  });

  test("an administrator's own rules come before ours", async () => {
    const host = world.host(2);
    const inside = `nsenter --net=/run/netns/${host.name} nft`;
    shell(
      `${inside} 'add table inet user-weft; add chain inet user-weft forward { type filter hook forward priority filter - 20; }'`,
    );
    shell(`${inside} add rule inet user-weft forward ip saddr ${world.outsideAddress} drop`);
    await assert.rejects(seen(host));
    shell(`${inside} delete table inet user-weft`);
    assert.equal(await seen(host), world.outsideAddress);
  });

  test("containers with an MTU of 1450 move 10 MB both ways between hosts with another MTU", async () => {
    const [near, far] = [world.host(1), world.host(2)];
    const network = overlay("bulk", "10.69.0.0/24", 4103);
    for (const [i, host] of world.hosts.entries()) {
      await host.ask({ kind: "install", network: { network, nodeAddress: parseCidr(`10.69.0.${i + 2}/24`) } });
    }
    const also = { network, address: "10.69.0.20", virtualIp: "10.69.0.200" };
    const server = await runBoth(world, far, { name: "bulk", ports: [port(8087, 80)], directIpv6: true, also });
    const client = await world.task(near, { name: "caller", ports: [], also: { network, address: "10.69.0.10" } });
    const payload = new Uint8Array(10_000_000);
    const moves = async (path: string) => {
      for (const [from, ip, port] of [
        [client.ns, also.address, 80],
        [client.ns, also.virtualIp, 80],
        [world.outside, near.address, 8087],
        [world.outside, near.ipv6, 8087],
      ] as const) {
        // Each connection has to learn the MTU by itself.
        for (const { path } of [from, server.ns]) {
          shell(`nsenter --net=${path} sh -c 'ip route flush cache; ip -6 route flush cache'`);
        }
        using line = await dial(world, from, { ip, port, timeoutMs: 30_000 });
        assert.equal(await line.drain(payload).catch(String), payload.length, `to ${ip}, ${path}`);
      }
    };
    for (const mtu of [9001, 1460, 1450, 1500]) {
      for (const { name } of world.hosts)
        shell(`ip link set w-${name} mtu ${mtu}; ip -n ${name} link set eth0 mtu ${mtu}`);
      if (mtu !== 1500) await moves(`links of ${mtu}`);
    }

    // A router with a smaller MTU comes between the hosts.
    const router = `nsenter --net=${world.outside.path}`;
    shell(`${router} sh -c 'cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 | tee conf/*/send_redirects'`);
    const reroute = (how: string) => {
      near.sh(`ip route replace ${far.address} via ${world.outsideAddress} ${how}`);
      far.sh(`ip route replace ${near.address} via ${world.outsideAddress} ${how}`);
    };
    shell(`${router} sh -c 'ip rule add iif eth0 table 7; ip route add default dev eth0 mtu lock 1400 table 7'`);
    reroute("");
    await moves("a router that makes fragments");
    for (const host of world.hosts) {
      host.sh('nft "add table ip own; add chain ip own pre { type filter hook prerouting priority -450; }"');
      host.sh('nft "add rule ip own pre ip frag-off & 0x3fff != 0 drop"');
    }
    reroute("mtu 1400");
    await moves("no fragments, and routes with the path's MTU");
  });
}

/** The elements of the mesh's sets in the host's table. There are none if nothing is published. */
function leftOn(host: Host): string {
  const tables = shell(`nsenter --net=/run/netns/${host.name} nft list table ip weft`);
  return ["learntMesh", "learntMeshPorts", "meshes"]
    .map((set) => new RegExp(`(set|map) ${set} \\{[^}]*elements = (\\{[^}]*\\})`).exec(tables)?.[2] ?? "")
    .join("");
}

inOwnMachine(
  import.meta.filename,
  () => {
    describe("the routing mesh", mesh);
    describe("the routing mesh and its administrators", wishes);
  },
  300_000,
);
