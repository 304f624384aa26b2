import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { EngineError } from "../../../../lib/base/errors.ts";
import { parseCidr, parseMac } from "../../../../lib/base/ip.ts";
import { testEndpoint, testNetwork } from "../../testing/records.ts";
import { createEndpointBody, createNetworkBody, decodeCapabilities, decodeEndpoint, decodeJoin } from "./codec.ts";
import { endpointObjects } from "./driver.ts";

test("createNetworkBody() has pools with their gateway and kept addresses, and the user's options", () => {
  const network = testNetwork("n", { options: { shape: "round" }, internal: true });
  assert.deepEqual(createNetworkBody(network), {
    NetworkID: network.id,
    Options: {
      "com.docker.network.enable_ipv4": true,
      "com.docker.network.enable_ipv6": false,
      "com.docker.network.internal": true,
      "com.docker.network.generic": { shape: "round" },
    },
    IPv4Data: [{ AddressSpace: "LocalDefault", Pool: "172.18.0.0/16", Gateway: "172.18.0.1/16", AuxAddresses: {} }],
    IPv6Data: [],
  });
});

test("createEndpointBody() leaves the MAC to the plugin unless the user gave one", () => {
  const network = testNetwork("n");
  const endpoint = testEndpoint(network, "172.18.0.2");
  const publish = {
    protocol: "udp",
    containerPort: 53,
    hostAddress: undefined,
    hostPortFirst: 5353,
    hostPortLast: 5353,
  } as const;
  const body = createEndpointBody(endpoint, {
    exposed: [{ protocol: "tcp", containerPort: 80 }],
    published: [publish],
  });
  assert.deepEqual(body, {
    NetworkID: network.id,
    EndpointID: endpoint.id,
    Interface: { Address: "172.18.0.2/16", AddressIPv6: "", MacAddress: "" },
    Options: {
      "com.docker.network.endpoint.exposedports": [{ Proto: 6, Port: 80 }],
      "com.docker.network.portmap": [{ Proto: 17, IP: "", Port: 53, HostIP: "", HostPort: 5353, HostPortEnd: 5353 }],
    },
  });
});

test("decodeEndpoint() fills what was open and refuses what was not", () => {
  const open = { ipv4: undefined, ipv6: undefined, mac: undefined };
  const given = decodeEndpoint({ Interface: { Address: "10.1.0.9/24", MacAddress: "02:00:00:00:00:09" } }, open);
  assert.deepEqual(given, { ipv4: parseCidr("10.1.0.9/24"), ipv6: undefined, mac: parseMac("02:00:00:00:00:09") });
  assert.deepEqual(decodeEndpoint({}, given), given);
  assert.throws(
    () => decodeEndpoint({ Interface: { Address: "10.1.0.8/24" } }, given),
    /replace existing interface data/,
  );
  assert.throws(() => decodeEndpoint({ Interface: { Address: 7 } }, open), /invalid Address: 7/);
});

test("decodeJoin() takes names, gateways and routes, and nothing that could harm the host", () => {
  const join = decodeJoin({
    InterfaceName: { SrcName: "veth7", DstPrefix: "net" },
    Gateway: "10.1.0.1",
    StaticRoutes: [
      { Destination: "192.0.2.0/24", RouteType: 1, NextHop: "" },
      { Destination: "198.51.100.0/24", RouteType: 0, NextHop: "10.1.0.5" },
    ],
  });
  assert.deepEqual([join.source, join.prefix, join.gateway, join.refusesGateway], ["veth7", "net", "10.1.0.1", false]);
  assert.deepEqual(
    join.routes.map(({ gateway }) => gateway),
    [undefined, "10.1.0.5"],
  );
  const endpoint = { ...testEndpoint(testNetwork("n"), "10.1.0.2"), interfaceName: "net0" };
  const kinds = endpointObjects(endpoint, join, "/ns/a").map(({ kind }) => kind);
  assert.deepEqual(kinds, ["link", "address", "sysctl", "route", "route"]);
  assert.deepEqual(endpointObjects(endpoint, decodeJoin({}), "/ns/a"), []);
  for (const name of ["a/b", "x".repeat(16), "..\n", 5]) {
    assert.throws(() => decodeJoin({ InterfaceName: { SrcName: name } }), /invalid InterfaceName\.SrcName/);
  }
});

test("whatever a plugin answers, it is taken or refused in words", async () => {
  await fc.assert(
    fc.property(fc.object({ maxDepth: 3 }), (json) => {
      for (const decode of [
        () => decodeJoin(json),
        () => decodeCapabilities("p", json),
        () => decodeEndpoint(json, { ipv4: undefined, ipv6: undefined, mac: undefined }),
      ]) {
        try {
          decode();
        } catch (error) {
          assert.ok(error instanceof EngineError, String(error));
        }
      }
    }),
  );
});
