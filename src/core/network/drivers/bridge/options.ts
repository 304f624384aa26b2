// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { EngineError } from "../../../../lib/base/errors.ts";
import { notGoBool, parseGoBool } from "../../../../lib/base/go-values.ts";
import { familyOf, type IpAddress, type IpFamily, tryParseIp } from "../../../../lib/base/ip.ts";
import { getOwn } from "../../../../lib/base/records.ts";
import { isInterfaceName } from "../../firewall/interface-name.ts";
import type { NetworkSpec } from "../../model/model.ts";

export const bridgeOptionKeys = {
  name: "com.docker.network.bridge.name",
  icc: "com.docker.network.bridge.enable_icc",
  masquerade: "com.docker.network.bridge.enable_ip_masquerade",
  hostBinding: "com.docker.network.bridge.host_binding_ipv4",
  defaultBridge: "com.docker.network.bridge.default_bridge",
  mtu: "com.docker.network.driver.mtu",
  inhibitIpv4: "com.docker.network.bridge.inhibit_ipv4",
  gatewayMode4: "com.docker.network.bridge.gateway_mode_ipv4",
  gatewayMode6: "com.docker.network.bridge.gateway_mode_ipv6",
  trustedInterfaces: "com.docker.network.bridge.trusted_host_interfaces",
  hostIpv4: "com.docker.network.host_ipv4",
  hostIpv6: "com.docker.network.host_ipv6",
  interfacePrefix: "com.docker.network.container_iface_prefix",
} as const;

/**
 * How a bridge is connected to the outside, by family. `nat`: translated, only published ports are reachable.
 * `nat-unprotected`: the same, but whoever can route to a container reaches all its ports. `routed`: no translation,
 * published ports at the container's own address. `isolated`: not even the host is on the bridge.
 */
type GatewayMode = "nat" | "nat-unprotected" | "routed" | "isolated";
const gatewayModes: readonly GatewayMode[] = ["nat", "nat-unprotected", "routed", "isolated"];

/** Driver options of a bridge network, parsed (reference: network-data-plane 9.2). */
export interface BridgeOptions {
  readonly bridgeName: string | undefined;
  readonly icc: boolean;
  readonly masquerade: boolean;
  readonly publishAddress: IpAddress | undefined;
  readonly isDefault: boolean;
  readonly mtuBytes: number | undefined;
  /** The bridge gets no IPv4 address: another machine on its network is the gateway. */
  readonly inhibitIpv4: boolean;
  readonly gatewayMode: { readonly 4: GatewayMode; readonly 6: GatewayMode };
  /** Host interfaces from which published ports can be reached by routing. */
  readonly trustedInterfaces: readonly string[];
  /** Source address of outgoing traffic, instead of the interface's. */
  readonly sourceAddress: { readonly 4: IpAddress | undefined; readonly 6: IpAddress | undefined };
  /** The prefix of the names of containers' interfaces. */
  readonly interfacePrefix: string;
}

/** Cached by spec, because a new network is compared with all others. */
const parsed = new WeakMap<NetworkSpec["options"], BridgeOptions>();

/**
 * Parses the options. Unknown keys are kept in the spec and ignored, as the reference engine does. @throws
 * {EngineError} `invalid`.
 */
export function parseBridgeOptions(options: NetworkSpec["options"]): BridgeOptions {
  return parsed.getOrInsertComputed(options, () => parse(options));
}

function parse(options: NetworkSpec["options"]): BridgeOptions {
  const text = (key: string): string | undefined => (getOwn(options, key) === "" ? undefined : getOwn(options, key));
  const flag = (key: string, otherwise: boolean): boolean => {
    const value = text(key);
    if (value === undefined) return otherwise;
    const isTrue = parseGoBool(value);
    if (isTrue === undefined) throw parseFailure(key, value, notGoBool(value));
    return isTrue;
  };
  const bridgeName = text(bridgeOptionKeys.name);
  if (bridgeName !== undefined && !isInterfaceName(bridgeName)) {
    throw new EngineError("invalid", `invalid bridge name ${JSON.stringify(bridgeName)}: not an interface name`);
  }
  const binding = text(bridgeOptionKeys.hostBinding);
  const publishAddress = binding === undefined ? undefined : tryParseIp(binding);
  if (binding !== undefined && publishAddress === undefined) {
    throw parseFailure(bridgeOptionKeys.hostBinding, binding, "nil ip");
  }
  return {
    bridgeName,
    icc: flag(bridgeOptionKeys.icc, true),
    masquerade: flag(bridgeOptionKeys.masquerade, true),
    publishAddress,
    isDefault: flag(bridgeOptionKeys.defaultBridge, false),
    mtuBytes: parseMtu(text(bridgeOptionKeys.mtu)),
    inhibitIpv4: flag(bridgeOptionKeys.inhibitIpv4, false),
    gatewayMode: {
      4: parseGatewayMode(bridgeOptionKeys.gatewayMode4, text(bridgeOptionKeys.gatewayMode4)),
      6: parseGatewayMode(bridgeOptionKeys.gatewayMode6, text(bridgeOptionKeys.gatewayMode6)),
    },
    trustedInterfaces: parseInterfaces(text(bridgeOptionKeys.trustedInterfaces) ?? ""),
    sourceAddress: {
      4: parseAddress(bridgeOptionKeys.hostIpv4, text(bridgeOptionKeys.hostIpv4), 4),
      6: parseAddress(bridgeOptionKeys.hostIpv6, text(bridgeOptionKeys.hostIpv6), 6),
    },
    interfacePrefix: parsePrefix(text(bridgeOptionKeys.interfacePrefix) ?? "eth"),
  };
}

function parseGatewayMode(key: string, text: string | undefined): GatewayMode {
  const mode = text === undefined ? "nat" : gatewayModes.find((one) => one === text);
  if (mode === undefined) throw parseFailure(key, text ?? "", `unknown gateway mode ${text}`);
  return mode;
}

function parseAddress(key: string, text: string | undefined, family: IpFamily): IpAddress | undefined {
  if (text === undefined) return undefined;
  const address = tryParseIp(text);
  if (address === undefined || familyOf(address) !== family) throw parseFailure(key, text, "nil ip");
  return address;
}

/** Parses a list of interface names that are separated by colons. */
function parseInterfaces(text: string): readonly string[] {
  const names = text.split(":").filter((name) => name !== "");
  for (const name of names) {
    if (!isInterfaceName(name)) {
      throw parseFailure(bridgeOptionKeys.trustedInterfaces, text, `${JSON.stringify(name)} is not an interface name`);
    }
  }
  return names;
}

/** Checks an interface prefix. A number follows it, so some of the 15 bytes must stay free. */
function parsePrefix(prefix: string): string {
  if (!isInterfaceName(prefix) || Buffer.byteLength(prefix) > 12) {
    throw parseFailure(bridgeOptionKeys.interfacePrefix, prefix, "not a valid interface name prefix");
  }
  return prefix;
}

function parseMtu(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const mtuBytes = Number(text);
  if (!/^-?\d+$/.test(text)) {
    throw parseFailure(bridgeOptionKeys.mtu, text, `strconv.Atoi: parsing ${JSON.stringify(text)}: invalid syntax`);
  }
  if (mtuBytes < 0 || mtuBytes > 65535) throw new EngineError("invalid", `invalid MTU number: ${text}`);
  return mtuBytes === 0 ? undefined : mtuBytes;
}

function parseFailure(key: string, value: string, reason: string): EngineError {
  return new EngineError("invalid", `failed to parse ${key} value: ${value} (${reason})`);
}
