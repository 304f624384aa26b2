import assert from "node:assert/strict";
import { test } from "node:test";
import { formatCidr, nthAddress, parseCidr, parseIp } from "../../../../lib/base/ip.ts";
import type { NetworkSpec } from "../../model/model.ts";
import { testNetwork } from "../../testing/records.ts";
import { ipv6For } from "./ipv6.ts";

function derived(ipv4: string, subnets: readonly string[], change: Partial<NetworkSpec> = {}): string | undefined {
  const pools = subnets.map(parseCidr).map((subnet) => ({ subnet, gateway: nthAddress(subnet, 1n), auxiliary: {} }));
  const network = testNetwork("both", { driver: "overlay", enableIpv6: true, ...change });
  const found = ipv6For({ ...network, scope: "swarm", pools }, parseIp(ipv4));
  return found && formatCidr(found);
}

test("ipv6For() ends the subnet with as much of the IPv4 address as fits", () => {
  assert.equal(derived("10.8.0.5", ["fd00:8::/64", "10.8.0.0/24"]), "fd00:8::a08:5/64");
  assert.equal(derived("10.8.1.5", ["10.8.1.0/24", "fd00:8::/112"]), "fd00:8::105/112");
  assert.equal(derived("10.8.1.5", ["10.8.1.0/24", "fd00:8::/120"]), "fd00:8::5/120");
});

test("ipv6For() gives no address that another could have", () => {
  assert.equal(derived("10.8.1.5", ["10.8.1.0/24", "fd00:8::/121"]), undefined);
  assert.equal(derived("10.9.1.5", ["10.8.1.0/24", "10.9.1.0/24", "fd00:8::/112"]), undefined);
  assert.equal(derived("10.8.0.1", ["10.8.0.0/24", "fd00:8::/112"]), undefined, "the gateway's");
});

test("ipv6For() gives none where the network does not carry IPv6", () => {
  const on = (change: Partial<NetworkSpec>) => derived("10.8.0.5", ["10.8.0.0/24", "fd00:8::/64"], change);
  assert.equal(derived("10.8.0.5", ["10.8.0.0/24"]), undefined);
  assert.equal(on({ enableIpv6: false }), undefined);
  assert.equal(on({ ingress: true }), undefined);
  assert.equal(on({ options: { "com.docker.network.driver.mtu": "1329" } }), undefined);
  assert.equal(on({ options: { "com.docker.network.driver.mtu": "1330" } }), "fd00:8::a08:5/64");
});
