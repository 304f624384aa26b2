import { type IpAddress, type MacAddress, parseCidr, parseIp } from "../../../lib/base/ip.ts";
import type { SourceGuard } from "../firewall/source-guard.ts";
import {
  type Endpoint,
  type EndpointRequest,
  type Network,
  type NetworkSpec,
  plainEndpoint,
  plainNetworkSpec,
} from "../model/model.ts";
import type { AddressClaims } from "../networks/ipam/addresses.ts";

/** For tests that open a driver alone. */
export const noSourceGuard: Pick<SourceGuard, "ensure" | "remove"> = { ensure: async () => {}, remove: async () => {} };

/** Builders for this module's tests. */
export function testSpec(name: string, change: Partial<NetworkSpec> = {}): NetworkSpec {
  return { ...plainNetworkSpec(name, "bridge"), ...change };
}

export function testNetwork(name: string, change: Partial<NetworkSpec> = {}, subnet = "172.18.0.0/16"): Network {
  const cidr = parseCidr(subnet);
  const gateway = parseIp(cidr.address.replace(/0$/, "1"));
  return {
    id: `${Buffer.from(name).toString("hex")}${"0".repeat(64)}`.slice(0, 64),
    createdAt: "2026-01-01T00:00:00.000Z",
    spec: testSpec(name, change),
    scope: "local",
    pools: [{ subnet: cidr, gateway, auxiliary: {} }],
    vnis: [],
  };
}

/** The claims on a network whose addresses belong to nobody, with these changes. */
export function testClaims(change: Partial<AddressClaims> = {}): AddressClaims {
  const never = () => false;
  return {
    isTaken: never,
    isFixed: never,
    isLeased: never,
    former: [],
    spare: () => [],
    fullUpTo: () => undefined,
    ...change,
  };
}

export function testRequest(network: string, change: Partial<EndpointRequest> = {}): EndpointRequest {
  return { ...plainEndpoint(network), ...change };
}

export function testEndpoint(network: Network, address: string, change: Partial<Endpoint> = {}): Endpoint {
  return {
    id: "e".repeat(64),
    networkId: network.id,
    networkName: network.spec.name,
    sandboxId: "5".repeat(64),
    containerId: "c".repeat(64),
    containerName: "web",
    request: testRequest(network.spec.name),
    mac: "02:00:00:00:00:01" as MacAddress,
    ipv4: { address: address as IpAddress, prefix: 16 },
    ipv6: undefined,
    gateway: network.pools[0]?.gateway,
    gateway6: undefined,
    dnsNames: [],
    interfaceName: "eth0",
    attachmentId: undefined,
    ports: [],
    ...change,
  };
}
