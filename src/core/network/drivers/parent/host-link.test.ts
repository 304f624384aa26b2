import assert from "node:assert/strict";
import { test } from "node:test";
import { formatCidr, parseCidr, parseIp, parseMac } from "../../../../lib/base/ip.ts";
import { type FakeKernel, openFakeKernel } from "../../../kernel/mod.ts";
import type { NetworkSpec } from "../../model/model.ts";
import { withNetworks } from "../../testing/module.ts";
import { testNetwork, testRequest, testSpec } from "../../testing/records.ts";
import { checkConnectHost, planHostLink } from "./host-link.ts";

const signal = new AbortController().signal;
const subnet = "192.168.7.0/24";

function lanWith(value: string, driver = "macvlan", more: NetworkSpec["options"] = {}) {
  return testNetwork("lan", { driver, options: { parent: "eth0", "weft.connect-host": value, ...more } }, subnet);
}

function plan(network: ReturnType<typeof lanWith>, ofParent: readonly string[], routedByOthers: string[] = []) {
  const { objects, problem } = planHostLink({
    network,
    parent: { name: "eth0", mac: parseMac("02:00:00:00:00:01"), addresses: ofParent.map(parseCidr) },
    containers: ["192.168.7.64", "192.168.7.65"].map((text) => ({ address: parseIp(text), mac: undefined })),
    hostRoutes: routedByOthers.map((destination) => ({ destination: parseCidr(destination), link: "shim" })),
  });
  return {
    problem,
    addresses: objects.flatMap((one) => (one.kind === "address" ? formatCidr(one.address) : [])),
    routes: objects.flatMap((one) =>
      one.kind === "route" ? `${formatCidr(one.route.destination)} from ${one.route.source}` : [],
    ),
  };
}

test("checkConnectHost() refuses what cannot work, with the reason", () => {
  for (const [network, message] of [
    [lanWith("ture"), /expected true, false or an IPv4 address$/],
    [lanWith("fd00::1"), /expected true, false or an IPv4 address$/],
    [lanWith("10.0.0.9"), /in no subnet of the network$/],
    [lanWith("192.168.7.1"), /the gateway's address/],
    [lanWith("192.168.7.255"), /are reserved$/],
    [lanWith("true", "macvlan", { macvlan_mode: "private" }), /it needs macvlan_mode=bridge, not private$/],
    [lanWith("192.168.7.9", "ipvlan", { ipvlan_flag: "vepa" }), /it needs ipvlan_flag=bridge, not vepa$/],
    [lanWith("true", "ipvlan"), /give the host a free address/],
  ] as const) {
    assert.throws(() => checkConnectHost(network), { code: "invalid", message });
  }
  checkConnectHost(lanWith("false", "macvlan", { macvlan_mode: "private" }));
});

test("planHostLink() takes no address but one that the operator has given", () => {
  const from = (source: string) => [`192.168.7.64/32 from ${source}`, `192.168.7.65/32 from ${source}`];
  const ofParent = ["10.0.0.2/24", "192.168.7.2/24"];
  const withOwn = { problem: undefined, addresses: [], routes: from("192.168.7.2") };
  const withGiven = { problem: undefined, addresses: ["192.168.7.9/32"], routes: from("192.168.7.9") };

  assert.deepEqual(plan(lanWith("true"), ofParent), withOwn);
  assert.deepEqual(plan(lanWith("192.168.7.2"), ofParent), withOwn);
  assert.deepEqual(plan(lanWith("192.168.7.9"), ofParent), withGiven);
  assert.deepEqual(plan(lanWith("192.168.7.9", "ipvlan"), []), withGiven);
});

test("planHostLink() makes nothing without a usable address, and says why", () => {
  assert.deepEqual(plan(lanWith("true"), ["10.0.0.2/24"]), {
    problem: "eth0 has no address in 192.168.7.0/24; give the host a free one with weft.connect-host=ADDRESS",
    addresses: [],
    routes: [],
  });
  assert.match(plan(lanWith("192.168.7.2", "ipvlan"), ["192.168.7.2/24"]).problem ?? "", /ipvlan needs a free one/);
});

test("planHostLink() leaves a container to the operator's own route for it", () => {
  const { routes } = plan(lanWith("true"), ["192.168.7.2/24"], ["192.168.7.64/32", subnet]);
  assert.deepEqual(routes, ["192.168.7.65/32 from 192.168.7.2"]);
});

function kernelWithEth0(): FakeKernel {
  const kernel = openFakeKernel();
  kernel.addForeignLink("host", "eth0");
  return kernel;
}

function lanSpec(name: string, range: string, options: NetworkSpec["options"] = {}): NetworkSpec {
  const pools = [
    { subnet: parseCidr(subnet), ipRange: parseCidr(range), gateway: parseIp("192.168.7.1"), auxiliary: {} },
  ];
  const ipam = { driver: "default", options: {}, pools };
  return testSpec(name, { driver: "macvlan", options: { parent: "eth0", ...options }, ipam });
}

test("the host's link comes and goes with the network, and its routes with the containers", async () => {
  await withNetworks(
    async ({ module, kernel, request }) => {
      const spec = lanSpec("lan", "192.168.7.64/27", { "weft.connect-host": "192.168.7.64" });
      const { network, warning } = await module.networks.create(spec, signal);
      const link = `wh-${network.id.slice(0, 12)}`;
      const routed = () =>
        kernel.routes("host").flatMap((one) => (one.link === link && !one.isConnected ? one.destination.address : []));
      assert.equal(warning, "");

      const { id } = await module.containers.openSandbox(request("c", "lan"), signal);
      assert.deepEqual(routed(), ["192.168.7.65"], "the host's address is passed over");
      assert.match(kernel.neighbours("host", link).join(), /^192\.168\.7\.65 [\da-f:]+$/);
      await module.containers.closeSandbox(id, signal);
      assert.deepEqual(kernel.neighbours("host", link), []);
      assert.deepEqual(routed(), []);

      await module.networks.remove("lan", signal);
      assert.equal(kernel.linkIndex("host", link), undefined);
      assert.doesNotMatch(kernel.tables("host").join(), /weft-host-/);
    },
    { kernel: kernelWithEth0() },
  );
});

test("a host without an address on the LAN is named in the network's warning", async () => {
  await withNetworks(
    async ({ module }) => {
      const spec = lanSpec("lan", "192.168.7.64/27", { "weft.connect-host": "true" });
      const { network, warning } = await module.networks.create(spec, signal);
      assert.match(warning, /^weft\.connect-host has no effect now: eth0 has no address in 192\.168\.7\.0\/24/);
      assert.deepEqual(module.networks.ignoredSettings(network), [{ kind: "pending", text: warning }]);
    },
    { kernel: kernelWithEth0() },
  );
});

test("two networks on one parent do not give out the same address", async () => {
  await withNetworks(
    async ({ module, request }) => {
      await module.networks.create(lanSpec("one", "192.168.7.64/27"), signal);
      await module.networks.create(lanSpec("two", "192.168.7.96/27"), signal);
      const run = (name: string, network: string, address?: string) => {
        const endpoints = [testRequest(network, { ipv4: address === undefined ? undefined : parseIp(address) })];
        return module.containers.openSandbox(request(name, network, { endpoints }), signal);
      };

      await run("a", "one", "192.168.7.96");
      await assert.rejects(run("b", "two", "192.168.7.96"), /Address already in use/);
      assert.equal((await run("c", "two")).endpoints[0]?.ipv4?.address, "192.168.7.97");
    },
    { kernel: kernelWithEth0() },
  );
});
