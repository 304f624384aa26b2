import assert from "node:assert/strict";
import { test } from "node:test";
import { type IpAddress, parseCidr } from "../../../lib/base/ip.ts";
import type { Network, NetworkSpec } from "../model/model.ts";
import { testEndpoint, testNetwork } from "../testing/records.ts";
import { type Attached, defaultRoute, gatewayEndpoint, needsGatewayBridge } from "./gateway.ts";

function attached(driver: string, options: NetworkSpec["options"], change: Partial<NetworkSpec> = {}): Attached {
  const network = testNetwork(`n-${driver}`, { driver, options, ...change });
  return { network, endpoint: testEndpoint(network, "172.18.0.5") };
}

const gateway = "172.18.0.1" as IpAddress;

test("defaultRoute(): a gateway, the device itself where the kernel routes, nothing on closed and internal networks", () => {
  assert.deepEqual(defaultRoute(attached("macvlan", { parent: "eth0" }), 4), { gateway });
  assert.deepEqual(defaultRoute(attached("ipvlan", { parent: "eth0" }), 4), { gateway });
  for (const mode of ["l3", "l3s"]) {
    const routed = attached("ipvlan", { parent: "eth0", ipvlan_mode: mode });
    assert.deepEqual(defaultRoute(routed, 4), { gateway: undefined });
    assert.equal(defaultRoute(routed, 6), undefined, "no address in that family");
    const six = { ...routed, endpoint: { ...routed.endpoint, ipv6: parseCidr("fd00::5/64") } };
    assert.deepEqual(defaultRoute(six, 6), { gateway: undefined });
  }
  for (const none of [
    attached("macvlan", {}),
    attached("ipvlan", { ipvlan_mode: "l3" }),
    attached("macvlan", { parent: "eth0" }, { internal: true }),
    attached("ipvlan", { parent: "eth0", ipvlan_mode: "l3" }, { internal: true }),
  ]) {
    assert.equal(defaultRoute(none, 4), undefined);
  }
});

test("gatewayEndpoint() passes over a network that leads nowhere", () => {
  const closed = attached("macvlan", {});
  const bridge = attached("bridge", {});
  assert.equal(gatewayEndpoint([closed, bridge])?.network.spec.driver, "bridge");
  assert.equal(gatewayEndpoint([closed]), undefined);
});

test("needsGatewayBridge(): only for overlays without another egress route", () => {
  const inner = attached("overlay", {}, { internal: true });
  assert.equal(needsGatewayBridge([inner]), false);
  const overlay = testNetwork("o", { driver: "overlay" });
  const on = (options: NetworkSpec["options"], driver = "macvlan") => attached(driver, options).network;
  const needsIt = (...others: readonly Network[]) =>
    needsGatewayBridge([overlay, ...others].map((network) => ({ network, endpoint: undefined })));
  assert.equal(needsIt(), true);
  assert.equal(needsIt(testNetwork("b")), false);
  assert.equal(needsIt(on({ parent: "eth0" })), false);
  assert.equal(needsIt({ ...on({ parent: "eth0" }), pools: [] }), true);
  assert.equal(needsIt(on({})), true);
  assert.equal(needsIt({ ...on({ parent: "eth0", ipvlan_mode: "l3" }, "ipvlan"), pools: [] }), false);
});

test("needsGatewayBridge(): a container that is older than its network's gateway keeps its egress route", () => {
  const overlay = attached("overlay", {});
  const wire = attached("macvlan", { parent: "eth0" });
  const older = { ...wire, endpoint: { ...wire.endpoint, gateway: undefined } };
  assert.deepEqual([needsGatewayBridge([overlay, wire]), needsGatewayBridge([overlay, older])], [false, true]);
});
