import {
  type IpamPool,
  type IpamPoolSpec,
  type Network,
  type NetworkMember,
  predefinedNames,
  type RemoteName,
} from "../../../core/network/mod.ts";
import { type ApiVersion, currentVersion } from "../../../lib/api/version.ts";
import { familyOf, formatCidr, type IpFamily, isUnspecified } from "../../../lib/base/ip.ts";

export interface NetworkView {
  /** undefined in lists, which do not show the members. */
  readonly members?: readonly NetworkMember[];
  readonly peers?: readonly { readonly name: string; readonly address: string }[] | undefined;
  /** Only set with `verbose=true`. */
  readonly serviceTasks?: readonly RemoteName[];
  readonly status?: Readonly<Record<string, unknown>> | undefined;
  /** Only set for encrypted networks of this host. */
  readonly encryption?: Readonly<Record<string, unknown>> | undefined;
}

/**
 * The response of `GET /networks/{id}` and, without a view, an element of the response of `GET /networks` (reference:
 * network-data-plane 14.1).
 */
export function networkJson(
  network: Network,
  view?: NetworkView,
  version: ApiVersion = currentVersion,
): Readonly<Record<string, unknown>> {
  const { spec } = network;
  return {
    Name: spec.name,
    Id: network.id,
    Created: network.createdAt,
    Scope: network.scope,
    // compat: a network that is only a configuration has no driver.
    Driver: spec.configOnly ? "null" : spec.driver,
    EnableIPv4: spec.enableIpv4,
    EnableIPv6: spec.enableIpv6,
    IPAM: ipamOf(network),
    Internal: spec.internal,
    Attachable: spec.attachable,
    Ingress: spec.ingress,
    ConfigFrom: { Network: spec.configFrom ?? "" },
    ConfigOnly: spec.configOnly,
    Containers: containersOf(network, view),
    Options: isOfOtherNodes(network) ? null : optionsOf(network),
    // compat: a swarm network without labels has null here.
    Labels: network.scope === "swarm" && Object.keys(spec.labels).length === 0 ? null : spec.labels,
    ...(view?.peers === undefined ? {} : { Peers: view.peers.map((peer) => ({ Name: peer.name, IP: peer.address })) }),
    // compat: this field is left out if there are no services.
    ...((view?.serviceTasks ?? []).length === 0 ? {} : { Services: servicesOf(view?.serviceTasks ?? [], version) }),
    ...(view?.status === undefined ? {} : { Status: view.status }),
    // Docker does not have this field. Other clients ignore it.
    ...(view?.encryption === undefined ? {} : { Encryption: view.encryption }),
  };
}

function ipamOf(network: Network): Readonly<Record<string, unknown>> {
  const { ipam } = network.spec;
  if (isOfOtherNodes(network)) return { Driver: "", Options: null, Config: [] };
  const hasNone = network.pools.length === 0 && ipam.pools.length === 0;
  const shown = network.scope === "local" ? localPools(network) : network.pools;
  // compat: without options this is null if a swarm's manager gives the addresses, and for the predefined networks.
  const isNull =
    predefinedNames.has(network.spec.name) || (network.scope !== "local" && Object.keys(ipam.options).length === 0);
  return {
    Driver: ipam.driver,
    Options: isNull ? null : ipam.options,
    Config: hasNone ? null : shown.map(poolOf),
  };
}

/**
 * compat: a local network shows the requested pools, and then the assigned ones of the address families that were not
 * requested. A request for a size (`0.0.0.0/26`) is shown as the pool that it got.
 */
function localPools({ spec, pools }: Network): readonly (IpamPool | IpamPoolSpec)[] {
  const families = ([4, 6] as const).map((family) => ({
    requested: spec.ipam.pools.filter((pool) => isOfFamily(pool, family)),
    assigned: pools.filter((pool) => isOfFamily(pool, family)),
  }));
  const isSize = ({ subnet }: IpamPoolSpec) => subnet !== undefined && isUnspecified(subnet.address);
  return [
    ...families.flatMap(({ requested, assigned }) =>
      requested.map((pool, index) => (isSize(pool) ? (assigned[index] ?? pool) : pool)),
    ),
    ...families.flatMap(({ requested, assigned }) => (requested.length === 0 ? assigned : [])),
  ];
}

/**
 * compat: whether this is a swarm network whose addresses the swarm does not manage, such as `host` in a service, and
 * that has no part on this node.
 */
function isOfOtherNodes({ scope, spec }: Network): boolean {
  return scope === "swarm" && spec.ipam.driver === "";
}

function isOfFamily({ subnet }: IpamPool | IpamPoolSpec, family: IpFamily): boolean {
  return subnet !== undefined && familyOf(subnet.address) === family;
}

function poolOf(pool: IpamPool | IpamPoolSpec): Readonly<Record<string, unknown>> {
  const hasAuxiliary = Object.keys(pool.auxiliary).length > 0;
  return {
    ...(pool.subnet === undefined ? {} : { Subnet: formatCidr(pool.subnet) }),
    ...(pool.ipRange === undefined ? {} : { IPRange: formatCidr(pool.ipRange) }),
    ...(pool.gateway === undefined ? {} : { Gateway: pool.gateway }),
    ...(hasAuxiliary ? { AuxiliaryAddresses: pool.auxiliary } : {}),
  };
}

function containersOf(network: Network, view: NetworkView | undefined): Readonly<Record<string, unknown>> | null {
  const members = view?.members ?? [];
  // compat: on a manager without an endpoint on the swarm network the members are null.
  if (view !== undefined && network.scope === "swarm" && members.length === 0 && view.peers === undefined) return null;
  return Object.fromEntries(
    members.map((member) => [
      member.key,
      {
        Name: member.name,
        EndpointID: member.endpointId,
        MacAddress: member.mac ?? "",
        IPv4Address: member.ipv4 === undefined ? "" : formatCidr(member.ipv4),
        IPv6Address: member.ipv6 === undefined ? "" : formatCidr(member.ipv6),
      },
    ]),
  );
}

function servicesOf(records: readonly RemoteName[], version: ApiVersion): Readonly<Record<string, unknown>> {
  const byName = Map.groupBy(records, ({ serviceName }) => serviceName);
  return Object.fromEntries(
    [...byName].map(([name, all]) => [
      name,
      {
        // compat: older commands expect Go's text for a missing address. Commands of 1.52 take it for a problem.
        VIP: all.find(({ virtualIp }) => virtualIp !== undefined)?.virtualIp ?? (version < 52 ? "<nil>" : ""),
        Ports: (all.find(({ ingressPorts }) => ingressPorts.length > 0)?.ingressPorts ?? []).map(
          ({ targetPort, publishedPort }) => `Target: ${targetPort}, Publish: ${publishedPort}`,
        ),
        // The number of a load balancer in the kernel. Weft does not use one.
        LocalLBIndex: 0,
        Tasks: all.map((record) => ({
          Name: record.name,
          EndpointID: record.endpointId,
          EndpointIP: record.address,
          Info: { "Host IP": record.owner ?? "" },
        })),
      },
    ]),
  );
}

function optionsOf(network: Network): Readonly<Record<string, string>> {
  const vnis =
    network.vnis.length === 0 ? {} : { "com.docker.network.driver.overlay.vxlanid_list": network.vnis.join(",") };
  return { ...vnis, ...network.spec.options };
}
