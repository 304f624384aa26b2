import { type Cidr, familyOf, type IpAddress, type IpFamily, isLinkLocal, networkOf } from "../../../../lib/base/ip.ts";
import { gatewayBridgeName } from "../../drivers/bridge/gateway-bridge.ts";
import { bridgeOptionKeys } from "../../drivers/bridge/options.ts";
import type { NetworksConfig } from "../../model/config.ts";
import { type IpamPoolSpec, type NetworkSpec, plainNetworkSpec } from "../../model/model.ts";

const plain: NetworkSpec = { ...plainNetworkSpec("", ""), scope: "local" };

export const hostSpec: NetworkSpec = { ...plain, name: "host", driver: "host" };
export const noneSpec: NetworkSpec = { ...plain, name: "none", driver: "null" };

/**
 * The default bridge as the daemon's flags describe it. `device`: addresses of a bridge that the user has made. Pure.
 */
export function defaultBridgeSpec(config: NetworksConfig, device: readonly Cidr[] = []): NetworkSpec {
  const pools = ([4, 6] as const)
    .filter((family) => family === 4 || config.ipv6)
    .flatMap((family) => defaultPool(familyConfig(config, device, family)));
  return {
    ...plain,
    name: "bridge",
    driver: "bridge",
    enableIpv6: config.ipv6,
    ipam: { driver: "default", options: {}, pools },
    options: {
      [bridgeOptionKeys.defaultBridge]: "true",
      [bridgeOptionKeys.icc]: String(config.icc),
      [bridgeOptionKeys.masquerade]: String(config.ipMasquerade),
      [bridgeOptionKeys.hostBinding]: config.defaultPublishAddress ?? "0.0.0.0",
      [bridgeOptionKeys.name]: config.bridgeName ?? "docker0",
      [bridgeOptionKeys.mtu]: String(config.mtuBytes),
    },
  };
}

/** The spec of a default bridge with the wanted options that only change rules, so that containers can stay on it. */
export function withFirewallOptions(spec: NetworkSpec, wanted: NetworkSpec): NetworkSpec {
  const keys: readonly string[] = [bridgeOptionKeys.icc, bridgeOptionKeys.masquerade, bridgeOptionKeys.hostBinding];
  const changed = Object.entries(wanted.options).filter(([key]) => keys.includes(key));
  return { ...spec, options: { ...spec.options, ...Object.fromEntries(changed) } };
}

/** The parts of the default bridge that only a new one can change, by the flags that set them. */
const fixedParts: readonly (readonly [string, (spec: NetworkSpec) => unknown])[] = [
  ["--bridge", ({ options }) => options[bridgeOptionKeys.name]],
  ["--mtu", ({ options }) => options[bridgeOptionKeys.mtu]],
  ["--ipv6", ({ enableIpv6 }) => enableIpv6],
  ["--bip, --fixed-cidr or --default-gateway", (spec) => poolsOf(spec, 4)],
  ["--bip6, --fixed-cidr-v6 or --default-gateway-v6", (spec) => poolsOf(spec, 6)],
];

export function changedSettings(before: NetworkSpec, after: NetworkSpec): readonly string[] {
  return fixedParts.flatMap(([flags, partOf]) =>
    JSON.stringify(partOf(before)) === JSON.stringify(partOf(after)) ? [] : flags,
  );
}

function poolsOf({ ipam }: NetworkSpec, family: IpFamily): readonly IpamPoolSpec[] {
  return ipam.pools.filter(({ subnet, auxiliary }) => {
    const address = subnet?.address ?? Object.values(auxiliary)[0];
    return address !== undefined && familyOf(address) === family;
  });
}

interface FamilyConfig {
  /** The bridge's own address, from flags or from an existing device. */
  readonly own: Cidr | undefined;
  readonly fixed: Cidr | undefined;
  readonly auxiliary: Readonly<Record<string, IpAddress>>;
}

function familyConfig(config: NetworksConfig, device: readonly Cidr[], family: IpFamily): FamilyConfig {
  const found = device.find(({ address }) => familyOf(address) === family && !isLinkLocal(address));
  const gateway = family === 4 ? config.defaultGateway : config.defaultGateway6;
  const name = family === 4 ? "DefaultGatewayIPv4" : "DefaultGatewayIPv6";
  return {
    own: (family === 4 ? config.bip : config.bip6) ?? found,
    fixed: family === 4 ? config.fixedCidr : config.fixedCidr6,
    auxiliary: gateway === undefined ? {} : { [name]: gateway },
  };
}

/**
 * The pool of the default bridge. If the bridge has no address of its own, `fixed-cidr` is the whole subnet (reference:
 * network-data-plane 9.1).
 */
function defaultPool({ own, fixed, auxiliary }: FamilyConfig): readonly IpamPoolSpec[] {
  const subnet = own ?? fixed;
  if (subnet === undefined) return Object.keys(auxiliary).length === 0 ? [] : [{ auxiliary }];
  return [
    {
      subnet: networkOf(subnet),
      ...(own === undefined ? {} : { gateway: own.address }),
      ...(own === undefined || fixed === undefined ? {} : { ipRange: networkOf(fixed) }),
      auxiliary,
    },
  ];
}

/**
 * The bridge that gives containers on overlays an egress route. Created when needed, unless the user has made it
 * (reference: network-data-plane 8.7).
 */
export const gatewayBridgeSpec: NetworkSpec = {
  ...plain,
  name: gatewayBridgeName,
  driver: "bridge",
  options: {
    [bridgeOptionKeys.icc]: "false",
    [bridgeOptionKeys.masquerade]: "true",
    [bridgeOptionKeys.name]: gatewayBridgeName,
  },
};
