// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { create } from "@bufbuild/protobuf";
import { wantsManagedAddresses } from "../../../core/network/mod.ts";
import { type DefaultPool, globalDefaultPools, ipam, ulaPool } from "../../../core/network/networks/ipam/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import {
  type Cidr,
  familyOf,
  formatCidr,
  isUnspecified,
  networkOf,
  overlaps,
  parseCidr,
  tryParseCidr,
  tryParseIp,
} from "../../../lib/base/ip.ts";
import type { Cluster, Network } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import {
  DriverSchema,
  type IPAMConfig,
  IPAMConfig_AddressFamily,
  IPAMConfigSchema,
  IPAMOptionsSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { decodeNetworkSpec } from "../../shared/state/network-codec.ts";
import { driverOf, vnisOf, vxlanIdsOption } from "../../shared/state/network-facts.ts";
import type { View } from "../../shared/state/objects.ts";
import { isIngress, isLive } from "../../shared/state/tasks.ts";

const nodeLocalDrivers: ReadonlySet<string> = new Set(["bridge", "host", "ipvlan", "macvlan"]);
const firstVni = 4096;
const lastVni = 2 ** 24 - 1;

/**
 * Whether the network has its driver state and its subnets, so that it can be used (reference: swarm-control-plane
 * 10.1).
 */
export function isAllocated(network: Network): boolean {
  return network.driverState !== undefined && network.ipam !== undefined;
}

export function poolsOf(cluster: Cluster): readonly DefaultPool[] {
  if (cluster.defaultAddressPool.length === 0) return globalDefaultPools;
  return cluster.defaultAddressPool.map((text) => ({ base: parseCidr(text), size: cluster.subnetSize || 24 }));
}

/** Removed networks that still have tasks. */
export function networksLeftBehind(view: View): readonly Network[] {
  const left = new Map<string, Network>();
  for (const task of view.list("task")) {
    if (!isLive(task)) continue;
    for (const { network } of task.networks) {
      if (network !== undefined && view.get("network", network.id) === undefined) left.set(network.id, network);
    }
  }
  return [...left.values()];
}

/** The subnets that a new network must not overlap. */
interface NetworkContext {
  /** All other networks that exist or are used by tasks. */
  readonly others: readonly Network[];
  readonly pools: readonly DefaultPool[];
  /** Subnets that the nodes' hosts have routes to. Only used automatically if no other is free. */
  readonly avoid?: readonly Cidr[];
}

/**
 * Subnets, gateways and VNIs for a new network. Pure: returns the network with `driver_state` and `ipam`.
 *
 * @throws {EngineError} `forbidden` if a wanted subnet overlaps, `conflict` if a wanted VNI is taken, `invalid` if
 * the pools are exhausted.
 */
export function allocateNetwork(network: Network, context: NetworkContext): Network {
  const driver = driverOf(network);
  const isManaged = network.spec !== undefined && wantsManagedAddresses(decodeNetworkSpec(network.spec));
  if (nodeLocalDrivers.has(driver) && !isManaged) {
    return {
      ...network,
      driverState: create(DriverSchema, { name: driver }),
      // An IPAM without a driver makes a dockerd worker panic (trap T14).
      ipam: create(IPAMOptionsSchema, { driver: create(DriverSchema) }),
    };
  }
  const taken = context.others.flatMap((other) => holdingsOf(other).subnets);
  const configs: IPAMConfig[] = [];
  for (const wanted of wantedConfigs(network)) {
    const subnet = chooseSubnet(wanted, taken, context);
    taken.push(subnet);
    configs.push(withGateway(wanted, subnet));
  }
  // The network's id makes the prefix, so that networks of different swarms differ too (RFC 4193 s3.2).
  if (isMissingIpv6(network)) {
    configs.push(withGateway(create(IPAMConfigSchema), ipam.choosePool([ulaPool(network.id)], 6, taken, [])));
  }
  const ipv4Count = configs.filter((config) => config.family === IPAMConfig_AddressFamily.IPV4).length;
  const options = { ...network.spec?.driverConfig?.options };
  if (!isManaged) options[vxlanIdsOption] = chooseVnis(options[vxlanIdsOption], ipv4Count, context.others).join(",");
  const ipamOptions = { ...network.spec?.ipam?.driver?.options };
  // compat: swarmkit adds it to options that were given. Addresses are given one after the other in any case.
  if (Object.keys(ipamOptions).length > 0 && !isManaged) ipamOptions["com.docker.network.ipam.serial"] = "true";
  return {
    ...network,
    driverState: create(DriverSchema, { name: driver, options }),
    ipam: create(IPAMOptionsSchema, {
      driver: create(DriverSchema, { name: "default", options: ipamOptions }),
      configs,
    }),
  };
}

/** Networks never change, and each new one is compared with all others. */
const holdings = new WeakMap<Network, { readonly subnets: readonly Cidr[]; readonly vnis: readonly number[] }>();

function holdingsOf(network: Network) {
  return holdings.getOrInsertComputed(network, () => ({
    subnets: (network.ipam?.configs ?? []).map(({ subnet }) => parseCidr(subnet)),
    vnis: vnisOf(network),
  }));
}

function wantedConfigs(network: Network): readonly IPAMConfig[] {
  const configs = network.spec?.ipam?.configs ?? [];
  const any = create(IPAMConfigSchema, { family: IPAMConfig_AddressFamily.IPV4 });
  // Every IPv4 subnet has a VNI, so there must be one.
  return configs.some((config) => !config.subnet.includes(":")) ? configs : [any, ...configs];
}

function isMissingIpv6(network: Network): boolean {
  const { ipv6Enabled = false, ipam: wanted } = network.spec ?? {};
  return ipv6Enabled && !isIngress(network) && wanted?.configs.some(({ subnet }) => subnet.includes(":")) !== true;
}

function chooseSubnet(wanted: IPAMConfig, taken: readonly Cidr[], { pools, avoid = [] }: NetworkContext): Cidr {
  const requested = tryParseCidr(wanted.subnet);
  if (requested === undefined) return ipam.choosePool(pools, 4, taken, avoid);
  // A request such as `0.0.0.0/26` requests a subnet of this size.
  if (isUnspecified(requested.address) && requested.prefix > 0) {
    const sized = pools.map(({ base }) => ({ base, size: requested.prefix }));
    return ipam.choosePool(sized, familyOf(requested.address), taken, avoid);
  }
  const subnet = networkOf(requested);
  if (taken.some((other) => overlaps(other, subnet))) {
    throw new EngineError("forbidden", "invalid pool request: Pool overlaps with other one on this address space");
  }
  return subnet;
}

export function withGateway(wanted: IPAMConfig, subnet: Cidr): IPAMConfig {
  const family = familyOf(subnet.address) === 4 ? IPAMConfig_AddressFamily.IPV4 : IPAMConfig_AddressFamily.IPV6;
  const reserved = new Set(Object.values(wanted.reserved));
  const use = {
    subnet,
    range: wanted.range === "" ? undefined : tryParseCidr(wanted.range),
    isTaken: (ip: string) => reserved.has(ip),
  };
  const requested = tryParseIp(wanted.gateway);
  const gateway = ipam.chooseAddress(use, requested === undefined ? {} : { wanted: requested });
  return { ...wanted, family, subnet: formatCidr(subnet), gateway };
}

/** Keeps requested ids. Otherwise continues after the highest in use, and uses the lowest free ones at the end. */
function chooseVnis(wanted: string | undefined, count: number, others: readonly Network[]): readonly number[] {
  const taken = new Set(others.flatMap((other) => holdingsOf(other).vnis));
  if (wanted !== undefined && wanted !== "") {
    const vnis = wanted.split(",").map((text) => Number(text.trim()));
    const bad = vnis.find((vni) => !Number.isInteger(vni) || vni < 0 || vni > lastVni);
    if (bad !== undefined || vnis.length < count) {
      throw new EngineError(
        "invalid",
        `invalid vxlan id list ${JSON.stringify(wanted)}: expected ${count} ids up to ${lastVni}`,
      );
    }
    const clash = vnis.find((vni) => taken.has(vni));
    if (clash !== undefined) throw new EngineError("conflict", `vxlan id ${clash} is already in use`);
    return vnis;
  }
  const vnis: number[] = [];
  let next = Math.max(firstVni - 1, ...[...taken].filter((vni) => vni < lastVni)) + 1;
  let wrapped = false;
  while (vnis.length < count) {
    if (next > lastVni) {
      if (wrapped) throw new EngineError("exhausted", "no vxlan id is free");
      wrapped = true;
      next = firstVni;
    }
    if (!taken.has(next)) {
      taken.add(next);
      vnis.push(next);
    }
    next++;
  }
  return vnis;
}
