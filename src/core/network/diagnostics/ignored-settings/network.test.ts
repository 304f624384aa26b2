import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCidr } from "../../../../lib/base/ip.ts";
import { defaultNetworksConfig } from "../../model/config.ts";
import type { NetworkSpec } from "../../model/model.ts";
import { defaultBridgeSpec, gatewayBridgeSpec, hostSpec } from "../../networks/local/predefined.ts";
import { testSpec } from "../../testing/records.ts";
import { ignoredSettings } from "./mod.ts";

const mtu = "com.docker.network.driver.mtu";
const ipam = { driver: "default", options: {}, pools: [{ subnet: parseCidr("192.168.7.0/24"), auxiliary: {} }] };

function warningsOf(change: Partial<NetworkSpec>, context: Parameters<typeof ignoredSettings>[1] = {}) {
  const isOfSwarm = change.driver === "overlay" || change.scope === "swarm";
  return ignoredSettings({ spec: testSpec("n", change), scope: isOfSwarm ? "swarm" : "local" }, context).map(
    ({ text }) => text,
  );
}

function withKeys(driver: string, ...keys: readonly string[]): readonly string[] {
  const options = Object.fromEntries(keys.map((key) => [key, "1500"]));
  return warningsOf(driver === "config" ? { configOnly: true, options } : { driver, options });
}

test("ignoredSettings() names the option or flag that was meant", () => {
  for (const [driver, typed, meant] of [
    ["overlay", "com.docker.network.mtu", mtu],
    ["overlay", "com.docker.network.driver.overlay.mtu", mtu],
    ["bridge", "com.dokcer.network.driver.mtu", mtu],
    ["ipvlan", "MTU", mtu],
    ["overlay", "encryption", "encrypted"],
    ["overlay", "encypted", "encrypted"],
    ["overlay", "multicast", "weft.multicast"],
    ["bridge", "com.docker.network.bridge.enable-icc", "com.docker.network.bridge.enable_icc"],
    ["bridge", "weft.source_guard", "weft.source-guard"],
    ["config", "parnet", "parent"],
    ["bridge", "com.docker.network.internal", "--internal"],
    ["macvlan", "ip_range", "--ip-range"],
  ] as const) {
    assert.deepEqual(withKeys(driver, typed), [`the option "${typed}" has no effect: did you mean ${meant}?`]);
  }
});

test("ignoredSettings() names unknown options, quoted and limited", () => {
  assert.deepEqual(withKeys("bridge", "constructor"), [
    'the option "constructor" has no effect: the driver has no such option',
  ]);
  assert.match(withKeys("bridge", `a\n${"b".repeat(5000)}`).join(), /^the option "a\\nb{118}…" has no effect/);
  assert.equal(withKeys("bridge", ...Array.from({ length: 500 }, (_, at) => `key${at}`)).length, 20);
});

test("ignoredSettings() accepts other programs' and plugins' options, both spellings together, and Weft's networks", () => {
  assert.deepEqual(withKeys("bridge", mtu, "com.example.name"), []);
  assert.deepEqual(withKeys("some-plugin", "mtu"), []);
  assert.deepEqual(withKeys("overlay", "com.docker.network.mtu", mtu), []);
  assert.deepEqual(withKeys("config", "parent", "ipvlan_mode"), []);
  for (const spec of [defaultBridgeSpec(defaultNetworksConfig), gatewayBridgeSpec, hostSpec]) {
    assert.deepEqual(warningsOf(spec), []);
  }
});

test("ignoredSettings() accepts the daemon's defaults where they do not fit, unless they are misspelt", () => {
  const options = { "weft.direct": "true", encrypted: "" };
  assert.deepEqual(warningsOf({ driver: "overlay", options }), [
    '"weft.direct=true" has no effect on an encrypted network',
  ]);
  assert.deepEqual(warningsOf({ driver: "overlay", options }, { defaults: { overlay: options } }), []);
  const defaults = { bridge: { [mtu]: "1450" } };
  assert.equal(warningsOf({ options: { ...defaults.bridge, mtu: "1300" } }, { defaults }).length, 1);
  assert.equal(warningsOf({ options: { mtu: "1400" } }, { defaults: { bridge: { mtu: "1400" } } }).length, 1);
});

test("ignoredSettings() names in one warning all that a swarm's macvlan leaves out", () => {
  assert.deepEqual(
    warningsOf({ driver: "macvlan", scope: "swarm", ipam, options: { parent: "eth0" }, internal: true }),
    [
      '"parent=eth0" and "--subnet 192.168.7.0/24" have no effect with --scope swarm: create a new macvlan or ipvlan network with an IPv4 --subnet, or a --config-only network on each node for --config-from',
    ],
  );
});

test("ignoredSettings() checks a config-only network's settings against the network that uses them", () => {
  const config = testSpec("c", { configOnly: true, ipam, options: { parent: "eth0" } });
  const from = (change: Partial<NetworkSpec>) => warningsOf({ configFrom: "c", ...change }, { config });

  assert.deepEqual(from({ driver: "macvlan", scope: "swarm" }), []);
  assert.deepEqual(from({}), ['"parent=eth0" has no effect with the driver bridge, only with macvlan and ipvlan']);
  assert.deepEqual(from({ driver: "macvlan", enableIpv6: true }), [
    '"--ipv6" has no effect with --config-from: the config-only network decides that',
  ]);
  assert.match(from({ driver: "overlay" }).join(), /^"--config-from c" has no effect with the driver overlay/);
});

test("ignoredSettings() reports an invalid value that nothing has checked, and does not throw", () => {
  const config = testSpec("c", { options: { ipvlan_mode: "l9", "com.docker.network.advertise_addr_ms": "100" } });
  assert.match(warningsOf({ driver: "ipvlan", configFrom: "c" }, { config }).join(), /ipvlan mode 'l9' is not valid/);
});

test("ignoredSettings() names an option that was given as a label", () => {
  const labels = { "weft.multicast": "true", encrypted: "yes" };
  assert.deepEqual(warningsOf({ driver: "overlay", labels }), [
    "the label weft.multicast has no effect: it is an option, so set it with --opt or driver_opts",
  ]);
});

test("ignoredSettings() says where a misplaced label belongs", () => {
  const misplaced = { "weft.ipv6-egress": "true", "weft.allow.from": "web" };
  assert.deepEqual(warningsOf({ driver: "overlay", options: misplaced }), [
    'the option "weft.ipv6-egress" has no effect: it is a label, so set it on the service with --label',
    'the option "weft.allow.from" has no effect: it is a label, so set it on the network with --label',
  ]);
  assert.deepEqual(warningsOf({ driver: "overlay", labels: misplaced }), [
    'the label "weft.ipv6-egress" has no effect on a network: set it on the services',
  ]);
});
