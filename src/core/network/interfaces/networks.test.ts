import assert from "node:assert/strict";
import { mkdtemp, mkdtempDisposable, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { formatCidr, type IpAddress, parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { MemoryStore } from "../../../lib/store/mod.ts";
import { openFakeKernel } from "../../kernel/mod.ts";
import type { NetworksConfig } from "../model/config.ts";
import type { NetworkEvent, NetworkSpec, Sandbox } from "../model/model.ts";
import { networkCodec } from "../networks/catalogue/records.ts";
import { noSwarm, openFakeNetworks } from "../testing/fake.ts";
import { type Requests, requests, withNetworks } from "../testing/module.ts";
import { testNetwork, testRequest, testSpec } from "../testing/records.ts";
import type { NetworkModule } from "../wiring/open.ts";

const signal = new AbortController().signal;

test("a fresh host has bridge, host and none, and keeps them", async () => {
  await withNetworks(async ({ module }) => {
    const list = (await module.networks.list()).map(({ spec, scope }) => `${spec.name} ${spec.driver} ${scope}`);
    assert.deepEqual(list.sort(), ["bridge bridge local", "host host local", "none null local"]);
    const message = "bridge is a pre-defined network and cannot be removed";
    await assert.rejects(module.networks.remove("bridge", signal), { code: "forbidden", message });
  });
});

test("create() refuses in Docker's words and changes nothing", async () => {
  await withNetworks(async ({ module }) => {
    const refused = async (change: Parameters<typeof testSpec>[1], expected: string, name = "x") =>
      assert.rejects(module.networks.create(testSpec(name, change), signal), { message: expected });
    const noPlugin = (name: string) => `could not find plugin ${name} in v1 plugin registry: plugin not found`;
    await refused({ driver: "nodriver" }, noPlugin("nodriver"));
    await refused(
      { driver: "overlay" },
      'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.',
    );
    await refused({ driver: "host" }, 'only one instance of "host" network is allowed');
    await refused({}, "operation is not permitted on predefined none network ", "none");
    await module.networks.create(testSpec("x"), signal);
    await refused({}, "network with name x already exists");
    await refused(
      { ipam: { driver: "default", options: {}, pools: [{ subnet: parseCidr("172.18.0.0/24"), auxiliary: {} }] } },
      "invalid pool request: Pool overlaps with other one on this address space",
      "y",
    );
    assert.equal((await module.networks.list()).length, 4);
  });
});

test("a swarm's networks have IPv4", async () => {
  const message = "IPv4 cannot be disabled in a Swarm scoped network";
  await withNetworks(
    async ({ module }) => {
      for (const change of [{ driver: "overlay" }, { driver: "bridge", scope: "swarm" as const, enableIpv6: true }]) {
        const spec = testSpec("x", { ...change, enableIpv4: false });
        await assert.rejects(module.networks.create(spec, signal), { code: "invalid", message });
      }
    },
    { swarm: () => ({ ...noSwarm, role: "manager" }) },
  );
});

test("a VPN's routes are kept clear of as long as that leaves a subnet, and keep no network from being made", async () => {
  await withNetworks(async ({ module, kernel }) => {
    const subnetOf = async (name: string, ...routes: readonly string[]) => {
      const tun = { kind: "link", ns: "host", link: { type: "dummy", name: "tun0", mtuBytes: 1400 } } as const;
      const address = { kind: "address", ns: "host", link: "tun0", address: parseCidr("172.20.0.9/16") } as const;
      const objects = routes.map((text) => {
        const route = { destination: parseCidr(text), link: "tun0", gateway: parseIp("172.20.0.1") };
        return { kind: "route", ns: "host", route } as const;
      });
      await kernel.reconcile("vpn", [tun, address, ...objects], signal);
      const { network } = await module.networks.create(testSpec(name), signal);
      return network.pools.map(({ subnet }) => formatCidr(subnet)).join();
    };
    assert.equal(await subnetOf("a", "172.16.0.0/12"), "10.48.0.0/23");
    assert.equal(await subnetOf("b", "0.0.0.0/1", "128.0.0.0/1"), "172.18.0.0/16");
    assert.equal(await subnetOf("c", "0.0.0.0/1", "128.0.0.0/1", "172.19.0.0/24"), "172.21.0.0/16");
  });
});

test("small subnets follow Docker's first ones, and keep clear of the site around a subnet of the host", async () => {
  const subnetsWith = async (defaultAddressPools: NetworksConfig["defaultAddressPools"], count: number) => {
    const subnets: string[] = [];
    const body: Parameters<typeof withNetworks>[0] = async ({ module, kernel }) => {
      const link = { kind: "link", ns: "host", link: { type: "dummy", name: "vpc", mtuBytes: 1500 } } as const;
      const address = { kind: "address", ns: "host", link: "vpc", address: parseCidr("172.24.16.9/20") } as const;
      await kernel.reconcile("vpc", [link, address], signal);
      for (let number = 0; number < count; number++) {
        const { network } = await module.networks.create(testSpec(`n${number}`), signal);
        subnets.push(...network.pools.map(({ subnet }) => formatCidr(subnet)));
      }
    };
    await withNetworks(body, { config: { defaultAddressPools } });
    return subnets;
  };

  const large = [18, 19, 20, 21, 22, 23].map((number) => `172.${number}.0.0/16`);
  assert.deepEqual(await subnetsWith(undefined, 8), [...large, "172.25.0.0/22", "172.25.4.0/22"]);
  assert.deepEqual(await subnetsWith([{ base: parseCidr("172.24.0.0/14"), size: 24 }], 1), ["172.24.1.0/24"]);
});

test("check() refuses aliases and addresses on the default bridge, and unknown networks", async () => {
  await withNetworks(async ({ module }) => {
    const check = (network: string, change: object) =>
      module.containers.check({ mode: "private", publish: [], endpoints: [testRequest(network, change)] });
    await assert.rejects(check("bridge", { aliases: ["db"] }), {
      message:
        "invalid endpoint settings:\nnetwork-scoped alias is supported only for containers in user defined networks",
    });
    await assert.rejects(check("bridge", { ipv4: "172.17.0.9" as IpAddress }), {
      message:
        "invalid endpoint settings:\n* user specified IP address is supported on user defined networks only\n* user specified IP address is supported only when connecting to networks with user configured subnets",
    });
    await assert.rejects(check("nope", {}), { message: "network nope not found" });
  });
});

test("openSandbox() gives addresses, names, files; closeSandbox() leaves nothing", async () => {
  await withNetworks(async ({ module, kernel, request }) => {
    const events: string[] = [];
    using _ = module.networks.events((event: NetworkEvent) => events.push(event.action));
    await module.networks.create(testSpec("front"), signal);
    const empty = kernel.elements("host", { family: "ip", name: "weft" }, "everywhere");
    const publish = [
      { protocol: "tcp" as const, containerPort: 80, hostAddress: undefined, hostPortFirst: 8080, hostPortLast: 8080 },
    ];
    const wanted = request("web", "front", { publish });
    const sandbox = await module.containers.openSandbox(wanted, signal);
    assert.deepEqual(
      sandbox.endpoints.map((e) => e.ipv4 && formatCidr(e.ipv4)),
      ["172.18.0.2/16"],
    );
    assert.deepEqual(kernel.elements("host", { family: "ip", name: "weft" }, "everywhere"), [
      "tcp . 8080 : 172.18.0.2 . 80",
    ]);
    assert.match(await readFile(join(wanted.filesDirectory, "hosts"), "utf8"), /172\.18\.0\.2\tweb\n$/);
    assert.match(await readFile(join(wanted.filesDirectory, "resolv.conf"), "utf8"), /nameserver 127\.0\.0\.11/);
    assert.deepEqual(await module.containers.openSandbox(wanted, signal), sandbox, "again is the same");
    await assert.rejects(
      module.networks.remove("front", signal),
      /network front has active endpoints \(name:"web" id:/,
    );
    await module.containers.closeSandbox(sandbox.id, signal);
    await module.containers.closeSandbox(sandbox.id, signal);
    assert.deepEqual(kernel.elements("host", { family: "ip", name: "weft" }, "everywhere"), empty);
    assert.deepEqual(kernel.namespaces(), []);
    await module.networks.remove("front", signal);
    assert.deepEqual(events, ["create", "connect", "disconnect", "destroy"]);
  });
});

const hostBinding = "com.docker.network.bridge.host_binding_ipv4";
const onLoopback = { defaultPublishAddress: "127.0.0.2" as IpAddress };

/** The host's addresses of `-p 80` for a container on this network. */
async function publishedAt(
  { module, request }: { readonly module: NetworkModule; readonly request: Requests },
  network: string,
  change: Parameters<Requests>[2] = {},
): Promise<string> {
  const publish = [
    { protocol: "tcp", containerPort: 80, hostAddress: undefined, hostPortFirst: 0, hostPortLast: 0 },
  ] as const;
  const wanted = request(`on-${network}`, network, { publish, ...change });
  const { endpoints } = await module.containers.openSandbox(wanted, signal);
  await module.containers.closeSandbox(wanted.sandboxId, signal);
  return endpoints.flatMap(({ ports }) => ports.map(({ hostAddress }) => hostAddress)).join(" ");
}

test("the daemon's publish address is that of the default bridge, and of new networks that name none", async () => {
  const store = new MemoryStore();
  await withNetworks(async ({ module }) => void (await module.networks.create(testSpec("older"), signal)), { store });

  const cases: readonly (readonly [NetworkSpec, string])[] = [
    [testSpec("plain"), "127.0.0.2"],
    [testSpec("dual", { enableIpv6: true }), "127.0.0.2"],
    [testSpec("empty", { options: { [hostBinding]: "" } }), "127.0.0.2"],
    [testSpec("configured", { configFrom: "config" }), "127.0.0.2"],
    [testSpec("bound", { options: { [hostBinding]: "127.0.0.3" } }), "127.0.0.3"],
    [testSpec("open", { options: { [hostBinding]: "0.0.0.0" } }), "0.0.0.0 ::"],
  ];
  const body: Parameters<typeof withNetworks>[0] = async (world) => {
    const { networks } = world.module;
    await networks.create(testSpec("config", { configOnly: true }), signal);
    for (const [spec, addresses] of cases) {
      assert.equal((await networks.create(spec, signal)).warning, "");
      assert.equal(await publishedAt(world, spec.name), addresses, spec.name);
    }
    assert.equal(await publishedAt(world, "bridge"), "127.0.0.2");
    assert.equal(await publishedAt(world, "older"), "0.0.0.0 ::");

    assert.equal(await publishedAt(world, "older", onLoopback), "127.0.0.2", "a container's own default");
    assert.equal(await publishedAt(world, "open", onLoopback), "0.0.0.0 ::", "the network's option wins");

    const { network } = await networks.create(testSpec("closed", { internal: true }), signal);
    assert.deepEqual(networks.ignoredSettings(network), []);
  };
  const pools = [
    { base: parseCidr("10.9.0.0/16"), size: 24 },
    { base: parseCidr("fd00:9::/48"), size: 64 },
  ];
  await withNetworks(body, { store, hasIpv6: true, config: { ...onLoopback, defaultAddressPools: pools } });
});

test("default-network-opts wins over the daemon's publish address", async () => {
  const body: Parameters<typeof withNetworks>[0] = async (world) => {
    await world.module.networks.create(testSpec("plain"), signal);
    assert.equal(await publishedAt(world, "plain"), "0.0.0.0");
  };
  await withNetworks(body, { config: { ...onLoopback, networkOptions: { bridge: { [hostBinding]: "0.0.0.0" } } } });
});

test("a new bridge keeps clear of an overlay that this worker does not have yet", async () => {
  const overlay = { ...testNetwork("app", { driver: "overlay" }, "172.18.0.0/24"), scope: "swarm" } as const;
  const body: Parameters<typeof withNetworks>[0] = async ({ module }) => {
    const { network } = await module.networks.create(testSpec("own"), signal);
    assert.deepEqual(
      network.pools.map(({ subnet }) => formatCidr(subnet)),
      ["172.19.0.0/16"],
    );
  };
  await withNetworks(body, { swarm: () => ({ ...noSwarm, role: "worker", attachable: () => [overlay] }) });
});

test("the networks host and none have their containers as members", async () => {
  await withNetworks(async ({ module: { networks, containers }, request }) => {
    const onHost = request("a", "host", { mode: "host", endpoints: [] });
    await containers.openSandbox(onHost, signal);
    await containers.openSandbox(request("b", "none"), signal);
    const membersOf = async (name: string) => networks.endpoints((await networks.find(name)).id).map((one) => one.name);
    assert.deepEqual([await membersOf("host"), await membersOf("none")], [["a"], ["b"]]);

    await containers.closeSandbox(onHost.sandboxId, signal);
    assert.deepEqual(await membersOf("host"), []);
  });
});

test("a setting of an interface goes with its network and keeps nothing else from working", async () => {
  await withNetworks(async ({ module, kernel, request }) => {
    for (const name of ["a", "b"]) await module.networks.create(testSpec(name), signal);
    const key = "net.ipv4.conf.eth0.forwarding";
    const { id, netnsPath: path } = await module.containers.openSandbox(
      request("web", "a", { sysctls: { [key]: "0" } }),
      signal,
    );
    assert.equal(kernel.sysctl({ path }, key), "0");
    await module.containers.connect(id, testRequest("b"), signal);
    await module.containers.disconnect(id, "a", signal);
    const routes = kernel.routes({ path }).map(({ destination, link }) => `${formatCidr(destination)} ${link}`);
    assert.ok(routes.includes("0.0.0.0/0 eth1"), routes.join());
    const wrong = request("typo", "a", { sysctls: { "net.ipv4.conf.eth7.forwarding": "0" } });
    await assert.rejects(module.containers.openSandbox(wrong, signal), /eth7/);
  });
});

test("a failed openSandbox() leaves nothing behind", async () => {
  await withNetworks(async ({ module, kernel, request }) => {
    await module.networks.create(testSpec("front"), signal);
    const twice = request("web", "front", { endpoints: [testRequest("front"), testRequest("nope")] });
    await assert.rejects(module.containers.openSandbox(twice, signal), { message: "network nope not found" });
    assert.deepEqual(kernel.namespaces(), []);
    await module.networks.remove("front", signal);
  });
});

/** A network's name, its settings and subnets (`subnet`, `subnet range`), and its first container's addresses. */
const onParents: readonly (readonly [string, Partial<NetworkSpec>, readonly string[], string])[] = [
  ["macvlan", {}, ["10.44.0.0/24"], "10.44.0.2/24 by 10.44.0.1"],
  ["its range", {}, ["10.44.0.0/24 10.44.0.64/27"], "10.44.0.65/24 by 10.44.0.64"],
  [
    "both families",
    { enableIpv6: true },
    ["10.44.0.0/24", "fd44::/64"],
    "10.44.0.2/24 by 10.44.0.1, fd44::2/64 by fd44::1",
  ],
  ["internal", { internal: true }, ["10.44.0.0/24"], "10.44.0.1/24"],
  ["no parent", { options: {} }, ["10.44.0.0/24"], "10.44.0.1/24"],
  ["ipvlan", { driver: "ipvlan" }, ["10.44.0.0/24"], "10.44.0.2/24 by 10.44.0.1"],
  ["ipvlan l3", { driver: "ipvlan", options: { parent: "eth0", ipvlan_mode: "l3" } }, ["10.44.0.0/24"], "10.44.0.1/24"],
  [
    "ipvlan l3s",
    { driver: "ipvlan", options: { parent: "eth0", ipvlan_mode: "l3s" } },
    ["10.44.0.0/24"],
    "10.44.0.1/24",
  ],
  // compat: Docker refuses the first and has no address left for a container in the second.
  ["kept by name", { labels: { kept: "10.44.0.1" } }, ["10.44.0.0/24"], "10.44.0.2/24"],
  ["a range of one", {}, ["10.44.0.0/24 10.44.0.64/32"], "10.44.0.64/24"],
];

const shownAddresses = ({ endpoints }: Sandbox) =>
  endpoints
    .flatMap(({ ipv4, gateway, ipv6, gateway6 }) => [[ipv4, gateway] as const, [ipv6, gateway6] as const])
    .flatMap(([own, gateway]) => (own === undefined ? [] : [formatCidr(own) + (gateway ? ` by ${gateway}` : "")]))
    .join(", ");

for (const [name, change, subnets, expected] of onParents) {
  test(`on a host's interface the first address is the router's, where there is one: ${name}`, async () => {
    const kernel = openFakeKernel();
    kernel.addForeignLink("host", "eth0");
    await withNetworks(
      async ({ module, request }) => {
        const pools = subnets.map((text) => {
          const [subnet = "", range] = text.split(" ");
          const kept = change.labels?.["kept"];
          const auxiliary: Record<string, IpAddress> = kept === undefined ? {} : { other: parseIp(kept) };
          return { subnet: parseCidr(subnet), ...(range && { ipRange: parseCidr(range) }), auxiliary };
        });
        const ipam = { driver: "default", options: {}, pools };
        const spec = testSpec("wire", { driver: "macvlan", options: { parent: "eth0" }, ipam, ...change });
        await module.networks.create(spec, signal);
        assert.equal(shownAddresses(await module.containers.openSandbox(request("c1", "wire"), signal)), expected);
      },
      { kernel, hasIpv6: true },
    );
  });
}

test("a network on a host's interface from before version 2 gets its router, and loses no address", async () => {
  const kernel = openFakeKernel();
  kernel.addForeignLink("host", "eth0");
  const store = new MemoryStore();
  const pools = [{ subnet: parseCidr("10.44.0.0/30"), auxiliary: {} }];
  const ipam = { driver: "default", options: {}, pools };
  const wire = testNetwork("wire", { driver: "macvlan", options: { parent: "eth0" }, ipam });
  const record = { v: 1, d: { network: { ...wire, pools } } };
  await store.commit([{ kind: "put", key: `network/${wire.id}`, value: Buffer.from(JSON.stringify(record)) }]);
  const open = async (module: NetworkModule, request: Requests, name: string, ipv4?: IpAddress) => {
    const endpoints = [testRequest("wire", { ipv4 })];
    return shownAddresses(await module.containers.openSandbox(request(name, "wire", { endpoints }), signal));
  };
  const router = parseIp("10.44.0.1");
  await withNetworks(
    async ({ module, request }) => {
      assert.equal(await open(module, request, "asked", router), "10.44.0.1/30", "as it was made with this address");
      await assert.rejects(open(module, request, "twice", router), { message: "Address already in use" });
      assert.equal(await open(module, request, "next"), "10.44.0.2/30 by 10.44.0.1");
    },
    { kernel, store },
  );
  await withNetworks(
    async ({ module, request }) => {
      assert.equal(await open(module, request, "asked", router), "10.44.0.1/30", "it runs on");
      await module.containers.recovered(new Set([request("asked", "wire").sandboxId]), signal);
      assert.equal(await open(module, request, "next"), "10.44.0.2/30 by 10.44.0.1");
      await module.containers.closeSandbox(request("asked", "wire").sandboxId, signal);
      assert.equal(await open(module, request, "last"), "10.44.0.1/30", "nothing else is free");
    },
    { kernel: kernel.restart(), store },
  );
  const apart = [{ subnet: parseCidr("10.44.0.0/24"), ipRange: parseCidr("10.44.0.64/27"), auxiliary: {} }];
  const ranged = { network: { ...wire, pools: apart } };
  assert.deepEqual(networkCodec.upgrade(ranged, 1), ranged, "a range apart from the router's address");
});

test("recovered() releases the dead and keeps the living with their addresses", async () => {
  const kernel = openFakeKernel();
  const store = new MemoryStore();
  const directory = await mkdtemp(join(tmpdir(), "wn-networks-"));
  const request = requests(directory);
  const first = await openFakeNetworks({ kernel, store }, signal);
  await first.networks.create(testSpec("front"), signal);
  for (const name of ["a", "b"]) await first.containers.openSandbox(request(name, "front"), signal);
  await first[Symbol.asyncDispose]();
  const second = await openFakeNetworks({ kernel: kernel.restart(), store }, signal);
  const b = await second.containers.openSandbox(request("b", "front"), signal);
  assert.equal(b.endpoints[0]?.ipv4?.address, "172.18.0.3");
  await second.containers.recovered(new Set([b.id]), signal);
  const front = await second.networks.find("front");
  assert.deepEqual(
    second.networks.endpoints(front.id).map(({ name }) => name),
    ["b"],
  );
  await second[Symbol.asyncDispose]();
  await rm(directory, { recursive: true });
});

test("a removal of a network that outlasts weftd's stop takes no running container for dead", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "wn-networks-"));
  const kernel = openFakeKernel();
  const store = new MemoryStore();
  const first = await openFakeNetworks({ kernel, store }, signal);
  await first.containers.recovered(new Set(), signal);
  for (const name of ["front", "unused"]) await first.networks.create(testSpec(name), signal);
  await first.containers.openSandbox(requests(directory.path)("a", "front"), signal);
  await first[Symbol.asyncDispose]();
  for (const name of ["unused", "front"]) await assert.rejects(first.networks.remove(name, signal), /is stopping/);
  await using second = await openFakeNetworks({ kernel: kernel.restart(), store }, signal);
  assert.equal(second.networks.endpoints((await second.networks.find("front")).id).length, 1);
});

test("every new address on a bridge is announced, whoever chose it, and not again without a new one", async () => {
  await withNetworks(async ({ module, kernel, request }) => {
    const a = await module.containers.openSandbox(request("a", "bridge"), signal);
    const [endpoint] = a.endpoints;
    assert.deepEqual(kernel.announced, [`eth0 ${endpoint?.ipv4?.address} ${endpoint?.mac}`]);
    await module.containers.openSandbox(request("a", "bridge"), signal);
    assert.equal(kernel.announced.length, 1);
    const [count, ms] = ["com.docker.network.advertise_addr_nmsgs", "com.docker.network.advertise_addr_ms"] as const;
    const refused = (options: Readonly<Record<string, string>>, message: string) =>
      assert.rejects(module.networks.create(testSpec("x", { options }), signal), { code: "invalid", message });
    await refused({ [count]: "4" }, `${count} must be in the range 0 to 3`);
    await refused({ [count]: "x" }, `value for option ${count} "x" must be an integer`);
    await refused({ [ms]: "99" }, `${ms} must be in the range 100 to 2000`);
  });
});
