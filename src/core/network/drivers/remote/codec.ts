// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import {
  type Cidr,
  formatCidr,
  type IpAddress,
  type MacAddress,
  tryParseCidr,
  tryParseIp,
  tryParseMac,
} from "../../../../lib/base/ip.ts";
import { getOwn } from "../../../../lib/base/records.ts";
import type { Endpoint, IpamPool, Network } from "../../model/model.ts";
import type { RemotePorts } from "../driver.ts";

/**
 * The abilities that a driver plugin reports. This file makes the requests to such plugins and reads their answers
 * (reference: network-data-plane 12.3). Pure.
 */

export interface Capabilities {
  readonly scope: "local" | "global";
  readonly connectivityScope: "local" | "global";
  readonly checksGateways: boolean;
}

/** @throws {EngineError} `invalid`. */
export function decodeCapabilities(plugin: string, json: unknown): Capabilities {
  const fields = json as Readonly<Record<string, unknown>>;
  const scope = fields["Scope"];
  if (scope !== "local" && scope !== "global") {
    throw new EngineError("invalid", `invalid capability: expecting 'local' or 'global', got ${String(scope ?? "")}`);
  }
  const connectivity = fields["ConnectivityScope"];
  if (connectivity !== undefined && connectivity !== "" && connectivity !== "local" && connectivity !== "global") {
    const text = `plugin ${JSON.stringify(plugin)} has the connectivity scope ${JSON.stringify(connectivity)}: expected "local" or "global"`;
    throw new EngineError("invalid", text);
  }
  return {
    scope,
    connectivityScope: connectivity === "local" || connectivity === "global" ? connectivity : scope,
    checksGateways: fields["GwAllocChecker"] === true,
  };
}

export function createNetworkBody(network: Network): unknown {
  const data = (family: 4 | 6) =>
    network.pools.filter((pool) => pool.subnet.address.includes(":") === (family === 6)).map(poolData);
  return {
    NetworkID: network.id,
    Options: {
      "com.docker.network.enable_ipv4": network.spec.enableIpv4,
      "com.docker.network.enable_ipv6": network.spec.enableIpv6,
      ...(network.spec.internal && { "com.docker.network.internal": true }),
      "com.docker.network.generic": network.spec.options,
    },
    IPv4Data: data(4),
    IPv6Data: data(6),
  };
}

function poolData(pool: IpamPool): unknown {
  const inside = (address: IpAddress) => formatCidr({ address, prefix: pool.subnet.prefix });
  return {
    AddressSpace: pool.addressSpace ?? "LocalDefault",
    Pool: formatCidr(pool.subnet),
    ...(pool.gateway !== undefined && { Gateway: inside(pool.gateway) }),
    AuxAddresses: Object.fromEntries(Object.entries(pool.auxiliary).map(([name, ip]) => [name, inside(ip)])),
  };
}

/** IP protocol numbers (RFC 790). */
const protocolNumbers: Readonly<Record<string, number>> = { tcp: 6, udp: 17, sctp: 132 };

export function portOptions(ports: RemotePorts): Readonly<Record<string, unknown>> {
  return {
    "com.docker.network.endpoint.exposedports": ports.exposed.map(({ protocol, containerPort }) => ({
      Proto: protocolNumbers[protocol],
      Port: containerPort,
    })),
    "com.docker.network.portmap": ports.published.map((port) => ({
      Proto: protocolNumbers[port.protocol],
      IP: "",
      Port: port.containerPort,
      // A plugin knows no ranges, and must not open such a port at every address.
      HostIP: port.hostRanges === undefined ? (port.hostAddress ?? "") : "127.0.0.1",
      HostPort: port.hostPortFirst,
      HostPortEnd: port.hostPortLast,
    })),
  };
}

export function createEndpointBody(endpoint: Endpoint, ports: RemotePorts): unknown {
  const cidr = (address: Cidr | undefined) => (address === undefined ? "" : formatCidr(address));
  return {
    NetworkID: endpoint.networkId,
    EndpointID: endpoint.id,
    Interface: {
      Address: cidr(endpoint.ipv4),
      AddressIPv6: cidr(endpoint.ipv6),
      MacAddress: endpoint.request.mac ?? "",
    },
    Options: {
      ...endpoint.request.driverOptions,
      ...portOptions(ports),
      ...(endpoint.request.mac !== undefined && { "com.docker.network.endpoint.macaddress": endpoint.request.mac }),
    },
  };
}

interface EndpointResponse {
  readonly ipv4: Cidr | undefined;
  readonly ipv6: Cidr | undefined;
  readonly mac: MacAddress | undefined;
}

/** Reads what the plugin chose. It may only fill in what was not given. @throws {EngineError} `internal`. */
export function decodeEndpoint(json: unknown, requested: EndpointResponse): EndpointResponse {
  const fields = ((json as { Interface?: unknown }).Interface ?? {}) as Readonly<Record<string, unknown>>;
  const take = <T>(key: string, before: T | undefined, parse: (text: string) => T | undefined): T | undefined => {
    const text = getOwn(fields, key);
    if (text === undefined || text === "" || text === null) return before;
    if (before !== undefined) {
      throw new EngineError("internal", "driver attempted to replace existing interface data, a bug in the driver");
    }
    const value = typeof text === "string" ? parse(text) : undefined;
    if (value === undefined) throw bad("CreateEndpoint", key, text);
    return value;
  };
  return {
    ipv4: take("Address", requested.ipv4, tryParseCidr),
    ipv6: take("AddressIPv6", requested.ipv6, tryParseCidr),
    mac: take("MacAddress", requested.mac, tryParseMac),
  };
}

/** How the endpoint gets into the sandbox. */
export interface JoinResponse {
  /** The interface in the host's namespace; undefined if the plugin needs none. */
  readonly source: string | undefined;
  /** The prefix of the interface's name in the sandbox, such as `eth` for ethN, unless a whole name is given. */
  readonly prefix: string;
  readonly name: string | undefined;
  readonly gateway: IpAddress | undefined;
  readonly gateway6: IpAddress | undefined;
  readonly routes: readonly { readonly destination: Cidr; readonly gateway: IpAddress | undefined }[];
  /** Whether no other endpoint may be the sandbox's way to the outside. */
  readonly refusesGateway: boolean;
}

/** @throws {EngineError} `internal`. */
export function decodeJoin(json: unknown): JoinResponse {
  const fields = json as Readonly<Record<string, unknown>>;
  const names = (fields["InterfaceName"] ?? {}) as Readonly<Record<string, unknown>>;
  const source = interfaceName("SrcName", names["SrcName"]);
  const routes = Array.isArray(fields["StaticRoutes"]) ? (fields["StaticRoutes"] as readonly unknown[]) : [];
  return {
    source,
    prefix: interfaceName("DstPrefix", names["DstPrefix"]) ?? "eth",
    name: interfaceName("DstName", names["DstName"]),
    gateway: optionalIp("Gateway", fields["Gateway"]),
    gateway6: optionalIp("GatewayIPv6", fields["GatewayIPv6"]),
    routes: routes.map(decodeRoute),
    refusesGateway: fields["DisableGatewayService"] === true,
  };
}

function decodeRoute(json: unknown): JoinResponse["routes"][number] {
  const fields = (json ?? {}) as Readonly<Record<string, unknown>>;
  const destination = tryParseCidr(String(fields["Destination"] ?? ""));
  if (destination === undefined) throw bad("Join", "StaticRoutes.Destination", fields["Destination"]);
  // Type 0 leads to a next hop; type 1 is a destination on the link itself.
  const gateway = fields["RouteType"] === 1 ? undefined : optionalIp("StaticRoutes.NextHop", fields["NextHop"]);
  return { destination, gateway };
}

/** Checks a name from a plugin: it will be given to the kernel, so Linux must accept it. */
function interfaceName(key: string, value: unknown): string | undefined {
  if (value === undefined || value === null || value === "") return undefined;
  if (typeof value === "string" && /^[^\s/"\\:]{1,15}$/.test(value)) return value;
  throw bad("Join", `InterfaceName.${key}`, value);
}

function optionalIp(key: string, value: unknown): IpAddress | undefined {
  if (value === undefined || value === null || value === "") return undefined;
  const address = typeof value === "string" ? tryParseIp(value) : undefined;
  if (address === undefined) throw bad("Join", key, value);
  return address;
}

function bad(method: string, key: string, value: unknown): EngineError {
  const text = `the network plugin answered ${method} with an invalid ${key}: ${JSON.stringify(value) ?? "nothing"}`;
  return new EngineError("internal", text);
}
