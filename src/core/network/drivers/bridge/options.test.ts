import assert from "node:assert/strict";
import { test } from "node:test";
import type { IpAddress } from "../../../../lib/base/ip.ts";
import type { PortPublish } from "../../model/model.ts";
import { testEndpoint, testNetwork } from "../../testing/records.ts";
import { endpointOptionErrors, endpointSysctls } from "../endpoint-options.ts";
import { parseBridgeOptions } from "./options.ts";
import { type PortOwners, planPorts } from "./port-plan.ts";

const mode4 = "com.docker.network.bridge.gateway_mode_ipv4";
const mode6 = "com.docker.network.bridge.gateway_mode_ipv6";

test("parseBridgeOptions() refuses in Docker's words", () => {
  for (const [key, value, message] of [
    [mode4, "foo", `failed to parse ${mode4} value: foo (unknown gateway mode foo)`],
    ["com.docker.network.host_ipv4", "::1", "failed to parse com.docker.network.host_ipv4 value: ::1 (nil ip)"],
    [
      "com.docker.network.bridge.inhibit_ipv4",
      "maybe",
      'failed to parse com.docker.network.bridge.inhibit_ipv4 value: maybe (strconv.ParseBool: parsing "maybe": invalid syntax)',
    ],
  ] as const) {
    assert.throws(() => parseBridgeOptions({ [key]: value }), { code: "invalid", message });
  }
  assert.throws(() => parseBridgeOptions({ "com.docker.network.bridge.trusted_host_interfaces": 'eth0:a"b' }));
  assert.throws(() => parseBridgeOptions({ "com.docker.network.container_iface_prefix": "much-too-long-a-name" }));
});

function plan(owner: PortOwners[4], publish: readonly PortPublish[]) {
  return planPorts({ 4: owner, 6: owner }, { publish, relays: true });
}

test("planPorts() keeps host ports for the family that is translated", () => {
  const network = testNetwork("n", { options: { [mode4]: "routed" } });
  const endpoint = { ...testEndpoint(network, "172.18.0.2"), ipv6: { address: "fd00::2" as IpAddress, prefix: 64 } };
  const port = (hostAddress: string | undefined): PortPublish => ({
    protocol: "tcp",
    containerPort: 80,
    hostAddress: hostAddress as IpAddress | undefined,
    hostPortFirst: 8080,
    hostPortLast: 8080,
  });
  const { translated, routed } = plan({ network, endpoint }, [port(undefined), port("192.0.2.1")]);
  assert.deepEqual(translated, [{ ...port(undefined), hostAddress: "::" }]);
  assert.deepEqual(routed, [{ protocol: "tcp", containerPort: 80, hostAddress: "0.0.0.0", hostPort: 0 }]);
  const plain = testNetwork("p");
  assert.deepEqual(plan({ network: plain, endpoint }, [port(undefined)]).translated, [port(undefined)]);
});

test("planPorts() leaves a port at the network's own publish address, in that address's family alone", () => {
  const split = (publishAddress: string) => {
    const options = { [mode6]: "routed", "com.docker.network.bridge.host_binding_ipv4": publishAddress };
    const network = testNetwork("n", { options });
    const endpoint = { ...testEndpoint(network, "172.18.0.2"), ipv6: { address: "fd00::2" as IpAddress, prefix: 64 } };
    const port = { protocol: "tcp" as const, containerPort: 80, hostPortFirst: 8080, hostPortLast: 8080 };
    const { translated, routed } = plan({ network, endpoint }, [{ ...port, hostAddress: undefined }]);
    return [...translated, ...routed].map(({ hostAddress }) => hostAddress);
  };
  assert.deepEqual(split("127.0.0.1"), ["127.0.0.1"]);
  assert.deepEqual(split("0.0.0.0"), ["0.0.0.0", "::"]);
  assert.deepEqual(split("::1"), ["::"]);
});

test("planPorts() relays to a routed network only from an address that the port names", () => {
  const hostAddresses = (options: Record<string, string>, hostAddress?: string) => {
    const network = testNetwork("n", { options });
    const port = { protocol: "tcp" as const, containerPort: 80, hostPortFirst: 8080, hostPortLast: 8080 };
    const owner = { network, endpoint: testEndpoint(network, "172.18.0.2") };
    const { translated } = plan(owner, [{ ...port, hostAddress: hostAddress as IpAddress | undefined }]);
    return translated.map((one) => one.hostAddress);
  };
  assert.deepEqual(hostAddresses({ [mode4]: "routed" }), []);
  for (const named of ["::", "::1", "fd00::111"]) {
    assert.deepEqual(hostAddresses({ [mode4]: "routed" }, named), [named]);
    assert.deepEqual(hostAddresses({ [mode6]: "routed" }, named), []);
  }
});

test("endpoint options: settings of the interface by either spelling, others refused", () => {
  const key = "com.docker.network.endpoint.sysctls";
  assert.deepEqual(endpointSysctls({ [key]: "net.ipv4.conf.IFNAME.rp_filter=0,net.ipv6.conf.ifname.a.b=1" }), [
    { key: "net.ipv4.conf.IFNAME.rp_filter", value: "0" },
    { key: "net.ipv6.conf.ifname.a.b", value: "1" },
  ]);
  for (const text of ["foo", "net.ipv4.conf.eth0.x=1", "net.core.conf.IFNAME.x=1", "net.ipv4.conf.IFNAME=1"]) {
    assert.equal(endpointOptionErrors({ [key]: text }).length, 1, text);
  }
  assert.deepEqual(endpointOptionErrors({ "com.docker.network.endpoint.ifname": "wan0" }), []);
  for (const name of ["lo", "a/b", "more-than-fifteen"]) {
    assert.equal(endpointOptionErrors({ "com.docker.network.endpoint.ifname": name }).length, 1, name);
  }
});
