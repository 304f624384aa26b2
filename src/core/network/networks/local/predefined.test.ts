import assert from "node:assert/strict";
import { test } from "node:test";
import { formatCidr, parseCidr, parseIp } from "../../../../lib/base/ip.ts";
import { defaultNetworksConfig, type NetworksConfig } from "../../model/config.ts";
import { defaultBridgeSpec } from "./predefined.ts";

/** The subnet, range, gateway and named gateway of each pool that these flags lead to. */
function pools(config: Partial<NetworksConfig>, device: readonly string[] = []) {
  const spec = defaultBridgeSpec({ ...defaultNetworksConfig, ...config }, device.map(parseCidr));
  return spec.ipam.pools.map(({ subnet, ipRange, gateway, auxiliary }) =>
    [
      subnet === undefined ? "any" : formatCidr(subnet),
      ipRange === undefined ? "-" : formatCidr(ipRange),
      gateway ?? "-",
      ...Object.entries(auxiliary).map(([name, ip]) => `${name}=${ip}`),
    ].join(" "),
  );
}

test("defaultBridgeSpec() leaves addresses to IPAM unless they are given", () => {
  assert.deepEqual(pools({}), []);
  assert.deepEqual(pools({ ipv6: true }), []);
  assert.deepEqual(pools({ defaultGateway: parseIp("172.17.0.9") }), ["any - - DefaultGatewayIPv4=172.17.0.9"]);
});

test("defaultBridgeSpec(): fixed-cidr is the subnet, and a range of it where the bridge's own address is known", () => {
  const fixedCidr = parseCidr("10.1.7.0/24");
  assert.deepEqual(pools({ fixedCidr }), ["10.1.7.0/24 - -"]);
  assert.deepEqual(pools({ fixedCidr, bip: parseCidr("10.1.0.1/16") }), ["10.1.0.0/16 10.1.7.0/24 10.1.0.1"]);
  assert.deepEqual(pools({ fixedCidr }, ["fe80::1/64", "10.1.0.5/16"]), ["10.1.0.0/16 10.1.7.0/24 10.1.0.5"]);
});

test("defaultBridgeSpec(): IPv6 only when it is switched on", () => {
  const six = { bip6: parseCidr("fd00::1/64"), fixedCidr6: parseCidr("fd00::7:0/112") };
  assert.deepEqual(pools(six), []);
  assert.deepEqual(pools({ ...six, ipv6: true, defaultGateway6: parseIp("fd00::9") }), [
    "fd00::/64 fd00::7:0/112 fd00::1 DefaultGatewayIPv6=fd00::9",
  ]);
  assert.deepEqual(pools({ ipv6: true }, ["fe80::1/64", "fd01::1/64"]), ["fd01::/64 - fd01::1"]);
});
