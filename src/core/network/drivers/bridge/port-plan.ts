// How each published port reaches a container, given the bridges that it leads to. Pure.
import { anyAddress, familyOf, type IpAddress, type IpFamily, isUnspecified } from "../../../../lib/base/ip.ts";
import type { Endpoint, Network, PortBinding, PortPublish, SandboxRequest } from "../../model/model.ts";
import { publishedIpv6Of } from "./egress-addresses.ts";
import { parseBridgeOptions } from "./options.ts";

interface PortOwner {
  readonly network: Network;
  readonly endpoint: Endpoint;
}

/** The endpoint to which the host's addresses of each family lead. */
export type PortOwners = Readonly<Record<IpFamily, PortOwner | undefined>>;

interface PortPlan {
  /** These need a port on the host. */
  readonly translated: readonly PortPublish[];
  /** These are reached at the container's address, and have host port 0. */
  readonly routed: readonly PortBinding[];
  /** The families of host addresses that lead to the container. */
  readonly families: readonly IpFamily[];
}

interface PortRequest extends Pick<SandboxRequest, "publish" | "defaultPublishAddress"> {
  readonly relays: boolean;
}

export function planPorts(owners: PortOwners, request: PortRequest): PortPlan {
  const { publish, relays } = request;
  // A network that limits ports to one IPv4 address must not be undone by another one that only brings IPv6.
  const inherited = owners[4] && defaultAddressOf(owners[4].network, request);
  // compat: only a relay leads to a container that has no address of the host address's family.
  const sides = ([4, 6] as const)
    .flatMap((family) => (owners[family] === undefined ? [] : sideOf(owners[family], family, request)))
    .filter(({ hasAddress }) => hasAddress || relays);
  const translated: PortPublish[] = [];
  const routed = new Map<string, PortBinding>();
  for (const port of publish) {
    // At the container's address it would be open to everybody who can route there.
    if (port.hostRanges !== undefined) {
      translated.push(port);
      continue;
    }
    const { protocol, containerPort } = port;
    const addresses: IpAddress[] = [];
    for (const side of sides) {
      const address = hostAddressOf(port, { ...side, defaultAddress: side.defaultAddress ?? inherited });
      if (address === undefined) continue;
      const binding = { protocol, containerPort, hostAddress: anyAddress[side.family], hostPort: 0 };
      if (side.isRouted) routed.set(`${protocol} ${containerPort} ${side.family}`, binding);
      else addresses.push(address);
    }
    // Both wildcards are reserved together, so that they get the same number.
    if (addresses.length === 2 && addresses.every(isUnspecified)) translated.push(port);
    else translated.push(...addresses.map((hostAddress) => ({ ...port, hostAddress })));
  }
  return { translated, routed: [...routed.values()], families: sides.map(({ family }) => family) };
}

/** The effect of the owner's bridge on one family of the host's addresses. */
function sideOf({ network, endpoint }: PortOwner, family: IpFamily, request: PortRequest) {
  const { gatewayMode } = parseBridgeOptions(network.spec.options);
  const hasAddress = (family === 4 ? endpoint.ipv4 : publishedIpv6Of(endpoint)) !== undefined;
  return {
    family,
    hasAddress,
    isRouted: gatewayMode[family] === "routed",
    // compat: IPv4 is only relayed on request. Nor does a routed network open a port of the host unasked.
    isRelayedUnasked: family === 6 && gatewayMode[4] !== "routed",
    defaultAddress: defaultAddressOf(network, request),
  };
}

/** compat: 0.0.0.0 as the default means [::] too. */
function defaultAddressOf(network: Network, { defaultPublishAddress }: PortRequest): IpAddress | undefined {
  const { publishAddress = defaultPublishAddress } = parseBridgeOptions(network.spec.options);
  return publishAddress === anyAddress[4] ? undefined : publishAddress;
}

/** Undefined if the port is not published in this family. */
function hostAddressOf(port: PortPublish, side: ReturnType<typeof sideOf>): IpAddress | undefined {
  const { family, hasAddress, isRouted, isRelayedUnasked, defaultAddress } = side;
  if (isRouted && !hasAddress) return undefined;
  const named = port.hostAddress ?? defaultAddress;
  if (named !== undefined) return familyOf(named) === family ? named : undefined;
  return hasAddress || isRelayedUnasked ? anyAddress[family] : undefined;
}
