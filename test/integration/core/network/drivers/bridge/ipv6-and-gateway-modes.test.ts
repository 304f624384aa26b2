// Tests bridges in both address families and in every gateway mode, with packets: who reaches whom, and which source
// address is seen.
import assert from "node:assert/strict";
import { createServer, type Server } from "node:net";
import { test } from "node:test";
import type { Kernel, Netns } from "../../../../../../src/core/kernel/mod.ts";
import {
  type NetworkSpec,
  plainEndpoint,
  type Sandbox,
  type SandboxRequest,
} from "../../../../../../src/core/network/mod.ts";
import { testSpec } from "../../../../../../src/core/network/testing/records.ts";
import { type IpAddress, parseIp } from "../../../../../../src/lib/base/ip.ts";
import { routerAdvertisement, sendFrames } from "../../../../../support/frames.ts";
import { eventually } from "../../../../../support/lab.ts";
import {
  hostIp,
  inOwnMachine,
  openWorld,
  outsideIp,
  shell,
  tcpCall,
  type World,
} from "../../../../../support/network-world.ts";

const signal = new AbortController().signal;
const hostIp6 = "2001:db8:1::1";
const outsideIp6 = "2001:db8:1::2";
const dual: Partial<NetworkSpec> = { enableIpv6: true };
const publish = {
  protocol: "tcp" as const,
  containerPort: 80,
  hostAddress: undefined,
  hostPortFirst: 18080,
  hostPortLast: 18080,
};

/** Opens a world whose outside also has IPv6, and routes to everything that containers may have. */
async function openDualWorld(options: Parameters<typeof openWorld>[0] = {}): Promise<World> {
  const world = await openWorld(options);
  shell(`ip -6 addr add ${hostIp6}/64 dev eth0 nodad; ip -n wn-out -6 addr add ${outsideIp6}/64 dev eth0 nodad
    ip -n wn-out route add 172.16.0.0/12 via ${hostIp}; ip -n wn-out -6 route add fd00::/8 via ${hostIp6}`);
  return world;
}

const bridgeOption = (name: string) => `com.docker.network.bridge.${name}`;
const modes = (mode: string) => ({
  [bridgeOption("gateway_mode_ipv4")]: mode,
  [bridgeOption("gateway_mode_ipv6")]: mode,
});

async function open(world: World, name: string, network: string, change: Partial<SandboxRequest> = {}): Promise<Place> {
  const sandbox = await world.room.containers.openSandbox(world.request(name, network, change), signal);
  return placeOf(sandbox);
}

interface Place {
  readonly ns: Netns & object;
  readonly v4: string;
  readonly v6: string;
  readonly sandbox: Sandbox;
}

function placeOf(sandbox: Sandbox): Place {
  const [endpoint] = sandbox.endpoints;
  return {
    ns: { path: sandbox.netnsPath },
    v4: String(endpoint?.ipv4?.address),
    v6: String(endpoint?.ipv6?.address),
    sandbox,
  };
}

/** Serves in both families. Answers with the caller's address. */
async function serve(kernel: Kernel, ns: Netns, port: number): Promise<Disposable> {
  const servers: Server[] = [];
  for (const address of ["0.0.0.0", "::"]) {
    const fd = kernel.openSocket(ns, { type: "tcp", address: parseIp(address), portHostOrder: port });
    const server = createServer((socket) => {
      socket.unref().on("error", () => {});
      socket.end(`${socket.remoteAddress?.replace(/^::ffff:/, "")}\n`);
    });
    await new Promise<void>((resolve) => server.listen({ fd }, resolve));
    server.unref();
    servers.push(server);
  }
  return { [Symbol.dispose]: () => servers.forEach((server) => void server.close()) };
}

/** The first answer within some seconds. A new IPv6 address needs some time before it answers. */
async function reach(kernel: Kernel, ns: Netns, to: { readonly ip: string; readonly port: number }) {
  let answer: string | undefined;
  for (let tries = 0; answer === undefined && tries < 12; tries++) answer = await tcpCall(kernel, ns, to);
  return answer;
}

/** Makes one call, for cases that should get no response. */
function attempt(kernel: Kernel, ns: Netns, to: { readonly ip: string; readonly port: number }) {
  return tcpCall(kernel, ns, { ...to, timeoutMs: 300 });
}

function routesOf(place: Place): string {
  return shell(`nsenter --net=${place.sandbox.netnsPath} sh -c 'ip route show default; ip -6 route show default'`);
}

/** The interfaces by which the host has an advertised default route. */
function advertisedLinks(): readonly string[] {
  const routes = shell("ip -6 route show default proto ra");
  return [...routes.matchAll(/dev (\S+)/g)].map(([, link = ""]) => link).toSorted((a, b) => a.localeCompare(b));
}

/** Sends advertisements from the outside until the host has a default route by this interface. */
function advertise(link: string): Promise<unknown> {
  const router = { path: "/run/netns/wn-out", link, mac: "02:00:00:00:00:01", ip: "fe80::1" };
  return eventually(`${link} accepts an advertisement`, () => {
    sendFrames(router, routerAdvertisement(router));
    return advertisedLinks().includes(link);
  });
}

function addUplink(link: string): void {
  shell(`ip link add ${link} up type veth peer name ${link} netns wn-out; ip -n wn-out link set ${link} up`);
}

inOwnMachine(import.meta.filename, () => {
  test("the host keeps its advertised routes, accepts new ones, and has the settings of its operator", async () => {
    await using world = await openDualWorld({ keeps: true });
    const settingsOf = (link: string) =>
      shell(`cd /proc/sys/net/ipv6/conf/${link}; cat accept_ra forwarding`).trim().replace("\n", " ");
    for (const link of ["proxy", "static"]) addUplink(link);
    shell("sysctl net.ipv6.conf.all.forwarding=0 net.ipv6.conf.proxy.proxy_ndp=1 net.ipv6.conf.static.accept_ra=0");
    for (const link of ["eth0", "proxy"]) await advertise(link);

    await world.room.networks.create(testSpec("six", dual), signal);
    assert.deepEqual(advertisedLinks(), ["eth0", "proxy"]);
    assert.deepEqual(["all", "eth0", "proxy", "static"].map(settingsOf), ["1 1", "1 0", "2 1", "0 1"]);

    shell("ip -6 route flush proto ra");
    addUplink("later.7");
    for (const link of ["eth0", "later.7", "proxy"]) await advertise(link);

    shell("sysctl net.ipv6.conf.all.forwarding=0");
    await eventually("forwarding is restored", () => settingsOf("all") === "1 1");
    await world.restart();
    assert.deepEqual(advertisedLinks(), ["eth0", "later.7", "proxy"]);
    shell("ip link del proxy; ip link del static; ip link del later.7");
  });

  test("dual stack: inside, out by translation, in by published ports, not in otherwise", async () => {
    await using world = await openDualWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("front", dual), signal);
    await room.networks.create(testSpec("back", dual), signal);
    const a = await open(world, "aa", "front", { publish: [publish] });
    const b = await open(world, "bb", "front");
    const c = await open(world, "cc", "back");
    using _a = await serve(kernel, a.ns, 80);
    using _out = await serve(kernel, world.outside, 90);
    const call = (ns: Netns, ip: string, port = 80) => reach(kernel, ns, { ip, port });
    const refused = (ns: Netns, ip: string, port = 80) => attempt(kernel, ns, { ip, port });
    assert.equal(await call(b.ns, a.v4), b.v4);
    assert.equal(await call(b.ns, a.v6), b.v6);
    assert.match(shell(`nsenter --net=${b.sandbox.netnsPath} busybox ping -6 -c3 -W1 ${a.v6}`), /ttl=/);
    assert.equal(await call(a.ns, outsideIp, 90), hostIp);
    assert.equal(await call(a.ns, outsideIp6, 90), hostIp6, "translated in IPv6 as well");
    assert.equal(await call(world.outside, hostIp, 18080), outsideIp);
    assert.equal(await call(world.outside, hostIp6, 18080), outsideIp6, "by the kernel: the caller's address is seen");
    for (const ip of [a.v4, a.v6]) {
      assert.equal(await refused(c.ns, ip), undefined, `another network does not reach ${ip}`);
      assert.equal(await refused(world.outside, ip), undefined, `outside does not route to ${ip}`);
      assert.ok(await call("host", ip), "the host does");
    }
    assert.ok(await call(c.ns, hostIp6, 18080), "another network, by the published port");
    for (const { gateway } of (await room.networks.find("back")).pools) {
      assert.ok(await call(c.ns, String(gateway), 18080), `the same by that network's gateway ${gateway}`);
    }
  });

  test("IPv6 alone: no IPv4 address, no IPv4 route, names with AAAA only", async () => {
    await using world = await openDualWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("six", { enableIpv4: false, enableIpv6: true }), signal);
    const at = (address: string, port: number) => {
      const hostAddress = parseIp(address);
      return { ...publish, hostAddress, hostPortFirst: port, hostPortLast: port };
    };
    const ports = [publish, at("127.0.0.1", 18081), at("::1", 18082)];
    const a = await open(world, "aa", "six", { publish: ports });
    const b = await open(world, "bb", "six");
    assert.equal(a.v4, "undefined");
    const bindings = a.sandbox.endpoints[0]?.ports.map(({ hostAddress, hostPort }) => `${hostAddress} ${hostPort}`);
    assert.deepEqual(bindings?.sort(), ["127.0.0.1 18081", ":: 18080", "::1 18082"], "as docker port shows them");
    using _a = await serve(kernel, a.ns, 80);
    assert.equal(await reach(kernel, b.ns, { ip: a.v6, port: 80 }), b.v6);
    assert.equal(await reach(kernel, world.outside, { ip: hostIp6, port: 18080 }), outsideIp6);
    for (const [ip, port] of [["::1", 18080] as const, ["::1", 18082] as const, ["127.0.0.1", 18081] as const]) {
      assert.ok(await reach(kernel, "host", { ip, port }), `the host itself, at ${ip} port ${port}`);
    }
    assert.ok(await reach(kernel, a.ns, { ip: hostIp6, port: 18080 }), "its own published port");
    assert.doesNotMatch(shell(`nsenter --net=${a.sandbox.netnsPath} ip -4 addr show eth0`), /inet /);
    assert.match(routesOf(a), /^default via fd/);
    assert.match(shell(`ip -6 -o addr show type bridge scope global`), /fd/);
  });

  test("IPv6 in a container is what --sysctl says, and links made inside have it", async () => {
    await using world = await openDualWorld();
    await world.room.networks.create(testSpec("dual", dual), signal);
    await world.room.networks.create(testSpec("four"), signal);
    const key = (name: string) => `net.ipv6.conf.${name}.disable_ipv6`;
    const look = async (name: string, network: string, sysctls: Readonly<Record<string, string>>) => {
      const place = await open(world, name, network, { sysctls });
      const inside = `nsenter --net=${place.sandbox.netnsPath}`;
      shell(`${inside} ip link add wg9 type veth peer name wg8`);
      const values = ["all", "default", "lo", "eth0", "wg9"].map((link) => shell(`${inside} sysctl -n ${key(link)}`));
      return `${values.map((value) => value.trim()).join("")} ${place.v6 === "undefined" ? "none" : "address"}`;
    };
    // These are dockerd 28's settings.
    assert.equal(await look("a", "dual", {}), "00000 address");
    assert.equal(await look("b", "four", {}), "00010 none");
    assert.equal(await look("c", "dual", { [key("all")]: "1" }), "11111 none");
    assert.equal(await look("d", "four", { [key("all")]: "0" }), "00010 none");
    assert.equal(await look("e", "dual", { [key("default")]: "1" }), "01001 address");
    assert.equal(await look("f", "dual", { [key("eth0")]: "1" }), "00010 none");
    const off = { "com.docker.network.endpoint.sysctls": `${key("IFNAME")}=1` };
    const endpoints = [{ ...plainEndpoint("dual"), driverOptions: off }];
    assert.equal((await open(world, "g", "dual", { endpoints })).v6, "undefined");
  });

  test("routed: published ports at the container's own address, pings, nothing else, no translation", async () => {
    await using world = await openDualWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("routed", { ...dual, options: modes("routed") }), signal);
    await room.networks.create(testSpec("other", dual), signal);
    const a = await open(world, "aa", "routed", { publish: [publish] });
    const other = await open(world, "oo", "other");
    using _80 = await serve(kernel, a.ns, 80);
    using _81 = await serve(kernel, a.ns, 81);
    using _out = await serve(kernel, world.outside, 90);
    for (const [ip, own, host] of [
      [a.v4, outsideIp, hostIp],
      [a.v6, outsideIp6, hostIp6],
    ] as const) {
      assert.equal(await reach(kernel, world.outside, { ip, port: 80 }), own);
      assert.equal(await attempt(kernel, world.outside, { ip, port: 81 }), undefined, "not published");
      assert.equal(await attempt(kernel, world.outside, { ip: host, port: 18080 }), undefined, "no port of the host's");
      assert.ok(await reach(kernel, other.ns, { ip, port: 80 }), "from another network");
      const ping = shell(`ip netns exec wn-out busybox ping ${ip.includes(":") ? "-6" : "-4"} -c3 -W1 ${ip}`);
      assert.match(ping, /ttl=/);
    }
    assert.equal(await reach(kernel, a.ns, { ip: outsideIp, port: 90 }), a.v4);
    assert.equal(await reach(kernel, a.ns, { ip: outsideIp6, port: 90 }), a.v6);
    assert.deepEqual(
      a.sandbox.endpoints[0]?.ports.map((port) => [port.hostAddress, port.hostPort]),
      [
        ["0.0.0.0", 0],
        ["::", 0],
      ],
    );
  });

  test("nat-unprotected: all ports to whoever can route there; trusted interfaces: published ports", async () => {
    await using world = await openDualWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("open", { ...dual, options: modes("nat-unprotected") }), signal);
    const trusting = { [bridgeOption("trusted_host_interfaces")]: "eth9:eth0" };
    await room.networks.create(testSpec("trusting", { ...dual, options: trusting }), signal);
    const a = await open(world, "aa", "open");
    const b = await open(world, "bb", "trusting", { publish: [publish] });
    using _a = await serve(kernel, a.ns, 81);
    using _b80 = await serve(kernel, b.ns, 80);
    using _b81 = await serve(kernel, b.ns, 81);
    using _out = await serve(kernel, world.outside, 90);
    for (const [open, guarded] of [
      [a.v4, b.v4],
      [a.v6, b.v6],
    ] as const) {
      assert.ok(await reach(kernel, world.outside, { ip: open, port: 81 }));
      assert.ok(await reach(kernel, world.outside, { ip: guarded, port: 80 }));
      assert.equal(await attempt(kernel, world.outside, { ip: guarded, port: 81 }), undefined);
    }
    assert.equal(await reach(kernel, a.ns, { ip: outsideIp, port: 90 }), hostIp, "still translated");
  });

  test("--allow-direct-routing opens published ports at the container's address", async () => {
    await using world = await openDualWorld({ config: { directRouting: true } });
    const { kernel, room } = world;
    await room.networks.create(testSpec("front", dual), signal);
    const a = await open(world, "aa", "front", { publish: [publish] });
    using _80 = await serve(kernel, a.ns, 80);
    using _81 = await serve(kernel, a.ns, 81);
    for (const ip of [a.v4, a.v6]) {
      assert.ok(await reach(kernel, world.outside, { ip, port: 80 }));
      assert.equal(await attempt(kernel, world.outside, { ip, port: 81 }), undefined);
    }
  });

  test("internal and isolated: no way out nor in; the host is on the one bridge and not on the other", async () => {
    await using world = await openDualWorld();
    const { kernel, room } = world;
    await room.networks.create(testSpec("inner", { ...dual, internal: true }), signal);
    await room.networks.create(testSpec("alone", { ...dual, internal: true, options: modes("isolated") }), signal);
    await assert.rejects(room.networks.create(testSpec("bad", { options: modes("isolated") }), signal), {
      message: "gateway mode 'isolated' can only be used for an internal network",
    });
    using _out = await serve(kernel, world.outside, 90);
    using _host = await serve(kernel, "host", 91);
    for (const name of ["inner", "alone"]) {
      const a = await open(world, `${name}a`, name);
      const b = await open(world, `${name}b`, name);
      using _a = await serve(kernel, a.ns, 80);
      assert.equal(await reach(kernel, b.ns, { ip: a.v4, port: 80 }), b.v4);
      assert.equal(await reach(kernel, b.ns, { ip: a.v6, port: 80 }), b.v6);
      assert.equal(routesOf(a), "", "no default route");
      shell(
        `nsenter --net=${a.sandbox.netnsPath} sh -c 'ip route add ${outsideIp} dev eth0; ip -6 route add ${outsideIp6} dev eth0'`,
      );
      assert.equal(await attempt(kernel, a.ns, { ip: outsideIp, port: 90 }), undefined);
      assert.equal(await attempt(kernel, world.outside, { ip: a.v4, port: 80 }), undefined);
      const [pool] = (await room.networks.find(name)).pools;
      if (name === "inner") assert.ok(await tcpCall(kernel, a.ns, { ip: String(pool?.gateway), port: 91 }));
      else assert.equal(pool?.gateway, undefined);
    }
    const isolated = (await room.networks.find("alone")).id.slice(0, 12);
    assert.doesNotMatch(shell(`ip -o addr show dev br-${isolated} scope global`), /inet/);
  });

  test("ICC off: neither family from one container to the next, all else works", async () => {
    await using world = await openDualWorld();
    const { kernel, room } = world;
    await room.networks.create(
      testSpec("apart", { ...dual, options: { [bridgeOption("enable_icc")]: "false" } }),
      signal,
    );
    const a = await open(world, "aa", "apart", { publish: [publish] });
    const b = await open(world, "bb", "apart");
    using _a = await serve(kernel, a.ns, 80);
    using _out = await serve(kernel, world.outside, 90);
    assert.equal(await attempt(kernel, b.ns, { ip: a.v4, port: 80 }), undefined);
    assert.equal(await attempt(kernel, b.ns, { ip: a.v6, port: 80 }), undefined);
    assert.equal(await reach(kernel, b.ns, { ip: outsideIp6, port: 90 }), hostIp6);
    assert.ok(await reach(kernel, world.outside, { ip: hostIp6, port: 18080 }));
    assert.ok(await reach(kernel, b.ns, { ip: hostIp, port: 18080 }), "by the published port");
  });

  test("host_ipv4 and host_ipv6 are the source of what goes out; inhibit_ipv4 leaves the bridge without address", async () => {
    await using world = await openDualWorld();
    const { kernel, room } = world;
    shell("ip addr add 192.0.2.7/24 dev eth0; ip -6 addr add 2001:db8:1::7/64 dev eth0 nodad");
    const options = { "com.docker.network.host_ipv4": "192.0.2.7", "com.docker.network.host_ipv6": "2001:db8:1::7" };
    await room.networks.create(testSpec("front", { ...dual, options }), signal);
    await room.networks.create(
      testSpec("bare", { options: { [bridgeOption("inhibit_ipv4")]: "true", [bridgeOption("name")]: "bare0" } }),
      signal,
    );
    const a = await open(world, "aa", "front");
    using _out = await serve(kernel, world.outside, 90);
    assert.equal(await reach(kernel, a.ns, { ip: outsideIp, port: 90 }), "192.0.2.7");
    assert.equal(await reach(kernel, a.ns, { ip: outsideIp6, port: 90 }), "2001:db8:1::7");
    assert.doesNotMatch(shell("ip -4 -o addr show dev bare0"), /inet/);
    const b = await open(world, "bb", "bare");
    const gateway = (await room.networks.find("bare")).pools[0]?.gateway;
    assert.match(routesOf(b), new RegExp(`^default via ${gateway}`));
  });

  test("links on a default bridge without ICC open what is exposed, one way, and follow a new address", async () => {
    await using world = await openDualWorld({ config: { icc: false } });
    const { kernel, room } = world;
    const db = await open(world, "db", "bridge");
    const linked = (address: string): SandboxRequest["linkedHosts"] => [
      { address: address as IpAddress, names: ["store", "db"], ports: [{ protocol: "tcp", containerPort: 80 }] },
    ];
    const app = await open(world, "app", "bridge", { linkedHosts: linked(db.v4) });
    const other = await open(world, "oo", "bridge");
    using _80 = await serve(kernel, db.ns, 80);
    using _81 = await serve(kernel, db.ns, 81);
    using _app = await serve(kernel, app.ns, 80);
    const call = (from: Place, to: Place, port: number) => tcpCall(kernel, from.ns, { ip: to.v4, port });
    assert.equal(await call(app, db, 80), app.v4);
    assert.equal(await call(app, db, 81), undefined, "not exposed");
    assert.equal(await call(db, app, 80), undefined, "the other way");
    assert.equal(await call(other, db, 80), undefined, "who is not linked");
    const fresh = await open(world, "dd", "bridge");
    using _fresh = await serve(kernel, fresh.ns, 80);
    await room.containers.relink(app.sandbox.id, linked(fresh.v4), signal);
    assert.equal(await call(app, fresh, 80), app.v4);
    assert.equal(await call(app, db, 80), undefined);
    await room.containers.relink(app.sandbox.id, [], signal);
    assert.equal(await call(app, fresh, 80), undefined);
  });

  test("default routes of both families follow Docker's rule through connects and disconnects", async () => {
    await using world = await openDualWorld();
    const { room } = world;
    for (const [name, change] of [
      ["nb", {}],
      ["na", dual],
      ["nz", dual],
      ["inner", { ...dual, internal: true }],
    ] as const) {
      await room.networks.create(testSpec(name, change), signal);
    }
    const first = await open(world, "aa", "nb");
    const gateways = async (name: string) => (await room.networks.find(name)).pools.map((pool) => String(pool.gateway));
    const expected = async (v4: string, v6?: string) => {
      const [wanted4, wanted6] = [(await gateways(v4))[0], v6 === undefined ? undefined : (await gateways(v6))[1]];
      const found = [...routesOf(first).matchAll(/default via (\S+)/g)].map((match) => match[1]);
      assert.deepEqual(found, [wanted4, ...(wanted6 === undefined ? [] : [wanted6])]);
    };
    await expected("nb");
    const connect = (network: string, change: object = {}) =>
      room.containers.connect(first.sandbox.id, { ...plainEndpoint(network), ...change }, signal);
    await connect("inner");
    await expected("nb");
    await connect("nz");
    await expected("nz", "nz"); // Both families go before one.
    await connect("na");
    await expected("na", "na"); // Then by name.
    await room.containers.disconnect(first.sandbox.id, "na", signal);
    await expected("nz", "nz");
    await connect("na", { gatewayPriority: -1 });
    await expected("nz", "nz");
    await room.containers.disconnect(first.sandbox.id, "nb", signal);
    await connect("nb", { gatewayPriority: 5 });
    await expected("nb", "nz"); // The first by priority has no IPv6: that family goes to the next.
    await world.restart();
    await room[Symbol.asyncDispose]();
    await expected("nb", "nz");
  });

  test("interfaces: prefix, name, settings, link-local addresses, fixed addresses in both families", async () => {
    await using world = await openDualWorld();
    const { room } = world;
    const pools = [
      { subnet: { address: parseIp("10.77.0.0"), prefix: 24 }, auxiliary: {} },
      { subnet: { address: parseIp("fd77::"), prefix: 64 }, auxiliary: {} },
    ];
    const options = { "com.docker.network.container_iface_prefix": "lan" };
    await room.networks.create(
      testSpec("front", { ...dual, options, ipam: { driver: "default", options: {}, pools } }),
      signal,
    );
    const endpoint = {
      ...plainEndpoint("front"),
      ipv4: parseIp("10.77.0.99"),
      ipv6: parseIp("fd77::99"),
      linkLocal: [parseIp("169.254.9.9"), parseIp("fe80::9")],
      driverOptions: {
        "com.docker.network.endpoint.sysctls": "net.ipv4.conf.IFNAME.log_martians=1,net.ipv6.conf.ifname.hop_limit=33",
      },
    };
    const a = await open(world, "aa", "front", { endpoints: [endpoint] });
    const inside = (command: string) => shell(`nsenter --net=${a.sandbox.netnsPath} ${command}`);
    const addresses = inside("ip -o addr show dev lan0");
    for (const text of ["10.77.0.99/24", "fd77::99/64", "169.254.9.9/16", "fe80::9/64"])
      assert.ok(addresses.includes(text), text);
    assert.equal(
      inside("cat /proc/sys/net/ipv4/conf/lan0/log_martians /proc/sys/net/ipv6/conf/lan0/hop_limit"),
      "1\n33\n",
    );
    await room.networks.create(testSpec("named"), signal);
    const wanted = { ...plainEndpoint("named"), driverOptions: { "com.docker.network.endpoint.ifname": "wan" } };
    await room.containers.connect(a.sandbox.id, wanted, signal);
    assert.match(inside("ip -o link show dev wan"), /wan/);
    await room.networks.create(testSpec("more"), signal);
    await assert.rejects(
      room.containers.connect(a.sandbox.id, { ...wanted, network: "more" }, signal),
      /error renaming interface "veth" to "wan": file exists/,
    );
    assert.deepEqual(
      room.containers
        .sandbox(a.sandbox.id)
        ?.endpoints.map(({ interfaceName }) => interfaceName)
        .sort(),
      ["lan0", "wan"],
    );
  });
});
