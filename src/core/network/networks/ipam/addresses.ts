// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { EngineError, hasCode } from "../../../../lib/base/errors.ts";
import {
  bitsOf,
  type Cidr,
  contains,
  familyOf,
  formatCidr,
  type IpAddress,
  type IpFamily,
  isUnspecified,
  overlaps,
} from "../../../../lib/base/ip.ts";
import { hasRouter } from "../../drivers/parent/attachment.ts";
import type { DefaultPool } from "../../model/config.ts";
import type { EndpointRequest, IpamPool, IpamPoolSpec, Network, NetworkSpec } from "../../model/model.ts";
import { isAssignable } from "./allocate.ts";
import type { AddressUse } from "./ipam.ts";
import { ipam } from "./mod.ts";

interface PoolContext {
  /** The pools of all other networks of this address space. */
  readonly used: readonly Pick<IpamPool, "subnet" | "ipRange">[];
  /** Automatic choice avoids these: the networks that the host is on, and its name servers. */
  readonly avoid: readonly Cidr[];
  /** Routes of the host to other networks. They are avoided as long as another block is free. */
  readonly routed?: readonly Cidr[];
  readonly defaults: readonly DefaultPool[];
  /** Whether networks of this driver get a gateway address if none was requested. */
  readonly hasGateway: (family: IpFamily) => boolean;
}

/** Subnets, ranges and gateways of a new local network. Pure. @throws {EngineError} in Docker's words. */
export function assignPools(spec: NetworkSpec, context: PoolContext): readonly IpamPool[] {
  const families: IpFamily[] = [...(spec.enableIpv4 ? ([4] as const) : []), ...(spec.enableIpv6 ? ([6] as const) : [])];
  const used = [...context.used];
  const pools: IpamPool[] = [];
  const isRouterOutside = hasRouter({ spec });
  for (const family of families) {
    const requested = spec.ipam.pools.filter(
      (pool) => pool.subnet !== undefined && familyOf(pool.subnet.address) === family,
    );
    for (const pool of requested.length > 0 ? requested : [{ auxiliary: auxiliaryAlone(spec, family) }]) {
      const assigned = isRouterOutside
        ? withRouter(assignPool(pool, family, { ...context, used, hasGateway: () => false }))
        : assignPool(pool, family, { ...context, used });
      used.push(assigned);
      pools.push(assigned);
    }
  }
  return pools;
}

/**
 * Without a named gateway, the router on the wire of a macvlan or ipvlan has the first address of the range, as in
 * Docker. There is none if that address is kept by name, which Docker refuses, or is the only one, which leaves
 * Docker's containers without any. Pure.
 */
export function withRouter(pool: IpamPool): IpamPool {
  const { subnet, ipRange, auxiliary } = pool;
  if (pool.gateway !== undefined || (ipRange ?? subnet).prefix === bitsOf(familyOf(subnet.address))) return pool;
  const gateway = ipam.chooseAddress({ subnet, range: ipRange, isTaken: () => false }, {});
  return Object.values(auxiliary).includes(gateway) ? pool : { ...pool, gateway };
}

/** The default bridge may have a gateway without a subnet. */
function auxiliaryAlone(spec: NetworkSpec, family: IpFamily): IpamPoolSpec["auxiliary"] {
  const entries = spec.ipam.pools
    .filter((pool) => pool.subnet === undefined)
    .flatMap((pool) => Object.entries(pool.auxiliary))
    .filter(([, ip]) => familyOf(ip) === family);
  return Object.fromEntries(entries);
}

function assignPool(spec: IpamPoolSpec, family: IpFamily, context: PoolContext): IpamPool {
  const subnet = chooseSubnet(spec, family, context);
  const wider = spec.ipRange !== undefined && spec.ipRange.prefix <= subnet.prefix;
  const range = wider ? undefined : spec.ipRange;
  const taken = new Set<IpAddress>();
  const use = { subnet, range, isTaken: (ip: IpAddress) => taken.has(ip) };
  const gateway = assignGateway(spec.gateway, use, context.hasGateway(family));
  if (gateway !== undefined) taken.add(gateway);
  for (const [name, address] of Object.entries(spec.auxiliary)) {
    if (!contains(subnet, address)) {
      const text = `auxiliary address: (${name}:${address}) must belong to the master pool: ${formatCidr(subnet)}`;
      throw new EngineError("forbidden", text);
    }
    if (taken.has(address)) {
      const text = `failed to allocate secondary ip address (${name}:${address}): Address already in use`;
      throw new EngineError("internal", text);
    }
    taken.add(address);
  }
  const parts = { ...(range === undefined ? {} : { ipRange: range }), ...(gateway === undefined ? {} : { gateway }) };
  return { subnet, auxiliary: spec.auxiliary, ...parts };
}

function assignGateway(wanted: IpAddress | undefined, use: AddressUse, isNeeded: boolean): IpAddress | undefined {
  if (wanted === undefined) return isNeeded ? ipam.chooseAddress(use, {}) : undefined;
  try {
    return ipam.chooseAddress(use, { wanted });
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    throw new EngineError(error.code, `failed to allocate gateway (${wanted}): ${error.message}`, { cause: error });
  }
}

function chooseSubnet(spec: IpamPoolSpec, family: IpFamily, context: PoolContext): Cidr {
  const wanted = spec.subnet;
  const taken = [...context.used.map(({ subnet }) => subnet), ...context.avoid];
  if (wanted === undefined) return ipam.choosePool(context.defaults, family, taken, context.routed);
  if (isUnspecified(wanted.address)) {
    // `0.0.0.0/26`: any block of that size (reference: network-data-plane 11.1).
    const sized = context.defaults
      .filter((pool) => familyOf(pool.base.address) === family && pool.base.prefix <= wanted.prefix)
      .map((pool) => ({ base: pool.base, size: wanted.prefix }));
    return ipam.choosePool(sized, family, taken, context.routed);
  }
  if (context.used.some((other) => meets(other, spec, wanted))) {
    throw new EngineError("forbidden", "invalid pool request: Pool overlaps with other one on this address space");
  }
  return wanted;
}

/** Networks may share a subnet if each has its own range. The driver decides whether it allows that. */
function meets(other: PoolContext["used"][number], spec: IpamPoolSpec, subnet: Cidr): boolean {
  if (!overlaps(other.subnet, subnet)) return false;
  const [theirs, ours] = [other.ipRange, spec.ipRange];
  if (theirs === undefined || ours === undefined || formatCidr(other.subnet) !== formatCidr(subnet)) return true;
  return overlaps(theirs, ours);
}

export interface EndpointAddresses {
  readonly ipv4: Cidr | undefined;
  readonly ipv6: Cidr | undefined;
  readonly gateway: IpAddress | undefined;
  readonly gateway6: IpAddress | undefined;
}

export const noAddresses: EndpointAddresses = {
  ipv4: undefined,
  ipv6: undefined,
  gateway: undefined,
  gateway6: undefined,
};

/** Who has or wants a network's addresses, as one container must see it. */
export interface AddressClaims {
  /** Whether it is in use. */
  readonly isTaken: (address: IpAddress) => boolean;
  /** Whether a container was created with it. Only a request for this very address gets it. */
  readonly isFixed: (address: IpAddress) => boolean;
  /** Whether it belongs to a container, which may be stopped or waits for a successor. */
  readonly isLeased: (address: IpAddress) => boolean;
  /** The addresses that belong to this container. */
  readonly former: readonly IpAddress[];
  /** The leased addresses, in the order in which others get them. */
  readonly spare: () => readonly IpAddress[];
  /** The address of a subnet up to which none is free. */
  readonly fullUpTo: (subnet: Cidr) => IpAddress | undefined;
}

/** Chooses a new endpoint's addresses. Pure. @throws {EngineError} in Docker's words. */
export function assignAddresses(network: Network, request: EndpointRequest, claims: AddressClaims): EndpointAddresses {
  const v4 = assignAddress(network, { family: 4, wanted: request.ipv4 }, claims);
  const v6 = assignAddress(network, { family: 6, wanted: request.ipv6 }, claims);
  return { ipv4: v4?.address, gateway: v4?.gateway, ipv6: v6?.address, gateway6: v6?.gateway };
}

interface Assigned {
  readonly address: Cidr;
  readonly gateway: IpAddress | undefined;
}

function assignAddress(
  network: Network,
  { family, wanted }: { readonly family: IpFamily; readonly wanted: IpAddress | undefined },
  claims: AddressClaims,
): Assigned | undefined {
  const pools = network.pools.filter((pool) => familyOf(pool.subnet.address) === family);
  const [first] = pools;
  if (first === undefined) return undefined;
  if (wanted !== undefined) {
    return takeWanted(pools.find(({ subnet }) => contains(subnet, wanted)) ?? first, wanted, claims);
  }

  const found =
    firstAvailable(pools, claims.former, claims) ??
    lowestFree(pools, claims) ??
    firstAvailable(pools, claims.spare(), claims) ??
    sharedGateway(pools, claims);
  if (found !== undefined) return found;

  // compat: no available IPv4 addresses on this network's address pools: NAME (ID)
  const full = `no available IPv${family} addresses on this network's address pools`;
  throw new EngineError("exhausted", `${full}: ${network.spec.name} (${network.id})`);
}

function takeWanted(whole: IpamPool, wanted: IpAddress, claims: AddressClaims): Assigned {
  const [pool = whole] = wanted === whole.gateway ? withSharedGateway(whole) : [];
  return assignedIn(pool, ipam.chooseAddress(useOf(pool, claims.isTaken), { wanted }));
}

/** The first of these addresses that is in a pool's range, and that nobody has or was created with. */
function firstAvailable(
  pools: readonly IpamPool[],
  candidates: readonly IpAddress[],
  claims: AddressClaims,
): Assigned | undefined {
  const uses = pools.map((pool) => ({ pool, use: useOf(pool, (ip) => claims.isTaken(ip) || claims.isFixed(ip)) }));
  for (const address of candidates) {
    const fitting = uses.find(({ use }) => isAssignable(use, address));
    if (fitting !== undefined) return assignedIn(fitting.pool, address);
  }
  return undefined;
}

/** compat: the lowest free address, as in Docker 28. The next subnet serves when one is full. */
function lowestFree(pools: readonly IpamPool[], claims: AddressClaims): Assigned | undefined {
  const isClaimed = (ip: IpAddress) => claims.isTaken(ip) || claims.isLeased(ip) || claims.isFixed(ip);
  for (const pool of pools) {
    const last = claims.fullUpTo(pool.subnet);
    try {
      return assignedIn(pool, ipam.chooseAddress(useOf(pool, isClaimed), last === undefined ? {} : { last }));
    } catch (error) {
      if (!hasCode(error, "exhausted")) throw error;
    }
  }
  return undefined;
}

function sharedGateway(pools: readonly IpamPool[], claims: AddressClaims): Assigned | undefined {
  const gateways = pools.flatMap(({ gateway }) => gateway ?? []);
  return firstAvailable(pools.flatMap(withSharedGateway), gateways, claims);
}

function useOf({ subnet, ipRange, gateway, auxiliary }: IpamPool, isTaken: (ip: IpAddress) => boolean): AddressUse {
  const kept = new Set([gateway, ...Object.values(auxiliary)]);
  return { subnet, range: ipRange, isTaken: (ip) => kept.has(ip) || isTaken(ip) };
}

function assignedIn({ subnet, gateway, auxiliary }: IpamPool, address: IpAddress): Assigned {
  const override = auxiliary[familyOf(address) === 4 ? "DefaultGatewayIPv4" : "DefaultGatewayIPv6"];
  return { address: { address, prefix: subnet.prefix }, gateway: override ?? gateway };
}

/**
 * The pool with its gateway's address free to use. The container that gets this address has no default route on this
 * network.
 */
function withSharedGateway({ gateway, isGatewayShared, ...pool }: IpamPool): readonly IpamPool[] {
  return gateway !== undefined && isGatewayShared === true ? [pool] : [];
}

/** A single address as a subnet, for `avoid`. */
export function hostCidr(ip: IpAddress): Cidr {
  return { address: ip, prefix: bitsOf(familyOf(ip)) };
}
