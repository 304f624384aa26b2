import assert from "node:assert/strict";
import { test } from "node:test";
import { parseIp } from "../../../../lib/base/ip.ts";
import type { Network } from "../../model/model.ts";
import { testNetwork } from "../../testing/records.ts";
import { ignoredEndpointSettings, whyPortsAreIgnored } from "./mod.ts";

const bridge = testNetwork("front");
const overlay = testNetwork("back", { driver: "overlay" });
const lan = testNetwork("a-lan", { driver: "macvlan", options: { parent: "eth0" } });
const internal = testNetwork("inner", { internal: true });

test("ignoredEndpointSettings() names what the network's driver passes over", () => {
  const ifname = "com.docker.network.endpoint.ifname";
  const warningsOf = (network: Network, driverOptions: Record<string, string>) =>
    ignoredEndpointSettings(network, { driverOptions })
      .map(({ text }) => text)
      .join("\n");

  assert.equal(warningsOf(bridge, { [ifname]: "lan0" }), "");
  assert.equal(warningsOf(testNetwork("p", { driver: "plugin" }), { key: "value" }), "");
  assert.equal(warningsOf(lan, { ifname: "x" }), `the option "ifname" has no effect: did you mean ${ifname}?`);
  assert.match(warningsOf(overlay, { "com.docker.network.driver.mtu": "1400" }), /set it when you create the network$/);
  assert.match(
    warningsOf(overlay, { "com.docker.network.endpoint.sysctls": "x=1" }),
    /^unrecognised network interface/,
  );
  assert.match(warningsOf(testNetwork("host", { driver: "host" }), { [ifname]: "x" }), /without an interface/);

  const withLinkLocal = { driverOptions: {}, linkLocal: [parseIp("169.254.1.1")] };
  assert.deepEqual(ignoredEndpointSettings(bridge, withLinkLocal), []);
  assert.deepEqual(ignoredEndpointSettings(overlay, withLinkLocal), [
    { kind: "leftover", text: "--link-local-ip has no effect on an overlay" },
  ]);
});

test("whyPortsAreIgnored() follows the choice of the default route", () => {
  const on = (network: Network, gatewayPriority = 0) => ({ network, request: { gatewayPriority } });
  const byMacvlan = /^the macvlan network "a-lan" has the default route/;

  for (const joined of [[on(bridge)], [on(overlay)], [on(internal), on(overlay)], [on(lan), on(bridge, 1)], []]) {
    assert.equal(whyPortsAreIgnored(joined), undefined);
  }
  for (const joined of [[on(lan)], [on(lan), on(overlay, 1)], [on(bridge), on(lan)]]) {
    assert.match(whyPortsAreIgnored(joined) ?? "", byMacvlan);
  }
  assert.equal(whyPortsAreIgnored([on(lan, 1), on(testNetwork("dual", { enableIpv6: true }))]), undefined);
  assert.equal(whyPortsAreIgnored([on(internal)]), "none of the container's networks leads outside");
});
