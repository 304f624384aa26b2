import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { MemoryStore } from "../../../lib/store/mod.ts";
import type { Endpoint, PortPublish } from "../model/model.ts";
import { portsPerBlock } from "../model/port-blocks.ts";
import { withNetworks } from "../testing/module.ts";
import { testRequest, testSpec } from "../testing/records.ts";

const signal = new AbortController().signal;

/** The request of `-p HOST:80`, or of `-p FIRST-LAST:80`; 0 stands for any port. */
function published(hostPortFirst: number, change: Partial<PortPublish> = {}): PortPublish {
  const hostPortLast = hostPortFirst;
  return { protocol: "tcp", containerPort: 80, hostAddress: undefined, hostPortFirst, hostPortLast, ...change };
}

const portsOf = ({ endpoints }: { readonly endpoints: readonly Pick<Endpoint, "ports">[] }) =>
  endpoints.flatMap(({ ports }) => ports.map(({ hostAddress, hostPort }) => `${hostAddress} ${hostPort}`));

test("without relays a port is published in the container's own families alone, after an upgrade as well", async () => {
  const store = new MemoryStore();
  const publish = [published(8080), published(8081, { hostAddress: parseIp("::1") })];
  const open = async (userlandProxy: boolean) => {
    let ports: readonly string[] = [];
    const body: Parameters<typeof withNetworks>[0] = async ({ module, request }) => {
      ports = portsOf(await module.containers.openSandbox(request("web", "bridge", { publish }), signal));
    };
    await withNetworks(body, { store, hasIpv6: true, config: { userlandProxy } });
    return ports;
  };
  assert.deepEqual(await open(true), ["0.0.0.0 8080", ":: 8080", "::1 8081"]);
  assert.deepEqual(await open(false), ["0.0.0.0 8080"]);
});

const lanPool = { subnet: parseCidr("10.9.0.0/24"), gateway: parseIp("10.9.0.1"), auxiliary: {} };
const lan = {
  driver: "macvlan",
  ipam: { driver: "default", options: {}, pools: [lanPool] },
  options: { parent: "eth0" },
};

test("a host port is free when the default route has moved to a network that publishes nothing", async () => {
  const routed = { options: { "com.docker.network.bridge.gateway_mode_ipv4": "routed" } };
  for (const change of [lan, routed]) {
    await withNetworks(async ({ module, kernel, request }) => {
      kernel.addForeignLink("host", "eth0");
      await module.networks.create(testSpec("next", change), signal);
      const publish = [published(8080)];
      const web = await module.containers.openSandbox(request("web", "bridge", { publish }), signal);
      await module.containers.connect(web.id, testRequest("next", { gatewayPriority: 1 }), signal);
      const other = await module.containers.openSandbox(request("other", "bridge", { publish }), signal);
      assert.deepEqual(portsOf(other), ["0.0.0.0 8080"]);
    });
  }
});

test("a port moves with the default route to the next network's publish address", async () => {
  await withNetworks(async ({ module, request }) => {
    const options = { "com.docker.network.bridge.host_binding_ipv4": "127.0.0.1" };
    await module.networks.create(testSpec("bound", { options }), signal);
    const publish = [published(8080)];
    const web = await module.containers.openSandbox(request("web", "bridge", { publish }), signal);
    const { ports } = await module.containers.connect(web.id, testRequest("bound", { gatewayPriority: 1 }), signal);
    assert.deepEqual(portsOf({ endpoints: [{ ports }] }), ["127.0.0.1 8080"]);
  });
});

test("a port stays when the network that would take the default route cannot be connected", async () => {
  await withNetworks(async ({ module, kernel, request }) => {
    kernel.addForeignLink("host", "eth0");
    await module.networks.create(testSpec("lan", lan), signal);
    const web = await module.containers.openSandbox(request("web", "bridge", { publish: [published(0)] }), signal);
    kernel.removeForeignLink("host", "eth0");
    await assert.rejects(module.containers.connect(web.id, testRequest("lan", { gatewayPriority: 1 }), signal));
    assert.deepEqual(portsOf({ endpoints: module.containers.sandbox(web.id)?.endpoints ?? [] }), portsOf(web));
  });
});

test("several host ports of one container port stay over a connect and a restart", async () => {
  const range = published(8080, { hostPortLast: 8100 });
  const store = new MemoryStore();
  const all = { publish: [published(8080), published(0), range, range, published(8080)] };
  let before: readonly string[] = [];
  await withNetworks(
    async ({ module, request }) => {
      await module.networks.create(testSpec("next"), signal);
      const web = await module.containers.openSandbox(request("web", "bridge", all), signal);
      before = portsOf(web);
      assert.deepEqual(before, ["0.0.0.0 8080", "0.0.0.0 8081", "0.0.0.0 8082", "0.0.0.0 32768"]);
      const { ports } = await module.containers.connect(web.id, testRequest("next", { gatewayPriority: 1 }), signal);
      assert.deepEqual(portsOf({ endpoints: [{ ports }] }), before);
    },
    { store },
  );
  await withNetworks(
    async ({ module, request }) => {
      const endpoints = [testRequest("bridge"), testRequest("next", { gatewayPriority: 1 })];
      const web = await module.containers.openSandbox(request("web", "", { ...all, endpoints }), signal);
      assert.deepEqual(portsOf(web), before);
    },
    { store },
  );
});

test("a random port keeps its number at other addresses, and has a number again after a routed network", async () => {
  const publish = [published(0)];
  const pools = [parseCidr("10.8.0.0/24"), parseCidr("fd00:8::/64")].map((subnet) => ({ subnet, auxiliary: {} }));
  const dual = { enableIpv6: true, ipam: { driver: "default", options: {}, pools } };
  const routed = { options: { "com.docker.network.bridge.gateway_mode_ipv4": "routed" } };
  const body: Parameters<typeof withNetworks>[0] = async ({ module, request }) => {
    await module.networks.create(testSpec("dual", dual), signal);
    await module.networks.create(testSpec("routed", routed), signal);
    const web = await module.containers.openSandbox(request("web", "bridge", { publish }), signal);
    const connect = async (network: string, gatewayPriority: number) => {
      const { ports } = await module.containers.connect(web.id, testRequest(network, { gatewayPriority }), signal);
      return portsOf({ endpoints: [{ ports }] });
    };
    assert.deepEqual(portsOf(web), ["0.0.0.0 32768"]);
    assert.deepEqual(await connect("dual", 1), ["0.0.0.0 32768", ":: 32768"]);
    assert.deepEqual(await connect("routed", 2), ["0.0.0.0 0"]);
    await module.containers.disconnect(web.id, "routed", signal);
    const [port] = portsOf({ endpoints: module.containers.sandbox(web.id)?.endpoints ?? [] });
    assert.match(port ?? "", /^0\.0\.0\.0 32/);
  };
  await withNetworks(body, { hasIpv6: true, config: { userlandProxy: false } });
});

test("each family's ports lead to the network with its default route, so that the container sees the client", async () => {
  const pools = [{ subnet: parseCidr("fd00:6::/64"), auxiliary: {} }];
  const six = { enableIpv4: false, enableIpv6: true, ipam: { driver: "default", options: {}, pools } };
  const body: Parameters<typeof withNetworks>[0] = async ({ module, request }) => {
    await module.networks.create(testSpec("six", six), signal);
    const { id } = await module.containers.openSandbox(request("web", "bridge", { publish: [published(0)] }), signal);
    const portsByNetwork = () => module.containers.sandbox(id)?.endpoints.map((one) => portsOf({ endpoints: [one] }));
    await module.containers.connect(id, testRequest("six"), signal);
    assert.deepEqual(portsByNetwork(), [["0.0.0.0 32768"], [":: 32768"]]);
    await module.containers.disconnect(id, "six", signal);
    assert.deepEqual(portsByNetwork(), [["0.0.0.0 32768", ":: 32768"]]);
  };
  await withNetworks(body, { hasIpv6: true });
});

test("a network for IPv6 does not open the ports that the IPv4 network keeps on loopback", async () => {
  const pools = [{ subnet: parseCidr("fd00:6::/64"), auxiliary: {} }];
  const six = { enableIpv4: false, enableIpv6: true, ipam: { driver: "default", options: {}, pools } };
  const bound = { options: { "com.docker.network.bridge.host_binding_ipv4": "127.0.0.1" } };
  const body: Parameters<typeof withNetworks>[0] = async ({ module, request }) => {
    await module.networks.create(testSpec("six", six), signal);
    await module.networks.create(testSpec("bound", bound), signal);
    const endpoints = [testRequest("bound"), testRequest("six")];
    const db = await module.containers.openSandbox(
      request("db", "", { publish: [published(5432)], endpoints }),
      signal,
    );
    assert.deepEqual(portsOf(db), ["127.0.0.1 5432"]);
  };
  await withNetworks(body, { hasIpv6: true });
});

test("a network with only IPv4 relays no port from [::] if either family is routed", async () => {
  for (const [family, expected] of [
    [4, "0.0.0.0 0"],
    [6, "0.0.0.0 8080"],
  ] as const) {
    const options = { [`com.docker.network.bridge.gateway_mode_ipv${family}`]: "routed" };
    const body: Parameters<typeof withNetworks>[0] = async ({ module, request }) => {
      await module.networks.create(testSpec("routed", { options }), signal);
      const web = await module.containers.openSandbox(request("web", "routed", { publish: [published(8080)] }), signal);
      assert.deepEqual(portsOf(web), [expected]);
    };
    await withNetworks(body, { hasIpv6: true });
  }
});

test("a container's thousand ports come and go in small changes, and move with its default route", async (t) => {
  await withNetworks(async ({ module, kernel, request }) => {
    const reconcile = t.mock.method(kernel, "reconcile");
    const targets = () => kernel.elements("host", { family: "ip", name: "weft" }, "everywhere").toSorted();
    const leadingTo = (address: string | undefined) =>
      publish.map(({ containerPort: port }) => `udp . ${port} : ${address} . ${port}`);
    const publish = Array.from({ length: 1000 }, (_, index) =>
      published(20_000 + index, { protocol: "udp", containerPort: 20_000 + index }),
    );

    const web = await module.containers.openSandbox(request("web", "bridge", { publish }), signal);
    assert.deepEqual(targets(), leadingTo(web.endpoints[0]?.ipv4?.address));

    await module.networks.create(testSpec("next"), signal);
    const next = await module.containers.connect(web.id, testRequest("next", { gatewayPriority: 1 }), signal);
    assert.deepEqual(targets(), leadingTo(next.ipv4?.address));

    await module.containers.closeSandbox(web.id, signal);
    assert.deepEqual(targets(), []);
    assert.ok(reconcile.mock.calls.every((call) => call.arguments[1].length < 4 * portsPerBlock));
  });
});
