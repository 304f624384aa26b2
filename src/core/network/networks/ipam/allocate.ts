// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { EngineError } from "../../../../lib/base/errors.ts";
import {
  bitsOf,
  type Cidr,
  contains,
  familyOf,
  type IpAddress,
  type IpFamily,
  ipFromBigInt,
  ipToBigInt,
  type Span,
  spanOf,
} from "../../../../lib/base/ip.ts";
import type { DefaultPool } from "../../model/config.ts";
import type { IpamPool } from "../../model/model.ts";
import type { AddressUse, Ipam } from "./ipam.ts";

export const ipam: Ipam = { choosePool, chooseAddress };

/** How full a subnet is, as `docker network inspect` counts it. */
export interface PoolUsage {
  /** This includes the addresses that nobody can have, such as that for broadcasts. */
  readonly inUse: bigint;
  /** The free addresses in the pool's range. */
  readonly available: bigint;
}

/** `taken` may have duplicates, and addresses of other subnets. */
export function poolUsage({ subnet, ipRange, gateway, auxiliary }: IpamPool, taken: readonly IpAddress[]): PoolUsage {
  const all = [...taken, ...Object.values(auxiliary), ...(gateway === undefined ? [] : [gateway])];
  const used = new Set(all.filter((ip) => contains(subnet, ip)).map(ipToBigInt));
  const [whole, hosts] = [spanOf(subnet), hostsOf(subnet)];
  if (hosts.first !== whole.first) used.add(whole.first);
  if (hosts.last !== whole.last) used.add(whole.last);
  const { first, last } = spanOf(ipRange ?? subnet);
  const inRange = [...used].filter((address) => address >= first && address <= last);
  return { inUse: BigInt(used.size), available: last - first + 1n - BigInt(inRange.length) };
}

type Range = Pick<Span, "first" | "last">;

function choosePool(
  pools: readonly DefaultPool[],
  family: IpFamily,
  taken: readonly Cidr[],
  avoid: readonly Cidr[] = [],
): Cidr {
  const widths = [...new Set(avoid.map(({ prefix }) => prefix))].sort((a, b) => a - b);
  for (const max of [-1, ...widths]) {
    const block = freeBlock(pools, family, [...taken, ...avoid.filter(({ prefix }) => prefix > max)]);
    if (block !== undefined) return block;
  }
  throw new EngineError("invalid", "all predefined address pools have been fully subnetted");
}

function freeBlock(pools: readonly DefaultPool[], family: IpFamily, taken: readonly Cidr[]): Cidr | undefined {
  const spans = taken.map(spanOf).filter((span) => span.family === family);
  spans.sort((a, b) => (a.first < b.first ? -1 : a.first > b.first ? 1 : 0));
  for (const pool of pools) {
    if (familyOf(pool.base.address) !== family) continue;
    const block = firstFreeBlock(spanOf(pool.base), 1n << BigInt(bitsOf(family) - pool.size), spans);
    if (block !== undefined) return { address: ipFromBigInt(block, family), prefix: pool.size };
  }
  return undefined;
}

/**
 * Finds a block in one pass over `taken`, which is sorted by first address. Each overlapping span moves the candidate
 * behind it.
 */
function firstFreeBlock(pool: Range, blockSize: bigint, taken: readonly Range[]): bigint | undefined {
  let candidate = pool.first;
  for (const span of taken) {
    if (span.first > candidate + blockSize - 1n) break;
    if (span.last < candidate) continue;
    const behind = span.last + 1n - pool.first;
    candidate = pool.first + ((behind + blockSize - 1n) / blockSize) * blockSize;
  }
  return candidate + blockSize - 1n <= pool.last ? candidate : undefined;
}

function chooseAddress(
  use: AddressUse,
  options: {
    readonly wanted?: IpAddress;
    readonly last?: IpAddress;
    /** Sets the free addresses that are only chosen if there is no other. */
    readonly isAvoided?: (address: IpAddress) => boolean;
  },
): IpAddress {
  if (options.wanted !== undefined) return takeWanted(use, options.wanted);
  const family = familyOf(use.subnet.address);
  const span = assignable(use);
  if (span !== undefined) {
    const start = startAfter(span, family, options.last);
    const search = (one: AddressUse) =>
      firstFree(one, family, start, span.last) ?? firstFree(one, family, span.first, start - 1n);
    const { isAvoided } = options;
    const preferred = isAvoided && search({ ...use, isTaken: (address) => use.isTaken(address) || isAvoided(address) });
    const found = preferred ?? search(use);
    if (found !== undefined) return found;
  }
  // compat: the caller appends `: <network> (<id>)`.
  throw new EngineError("exhausted", `no available IPv${family} addresses on this network's address pools`);
}

/** Whether the address is free, and one of those that are given without a request. */
export function isAssignable(use: AddressUse, address: IpAddress): boolean {
  const span = assignable(use);
  if (span === undefined || !contains(use.subnet, address)) return false;
  const value = ipToBigInt(address);
  return value >= span.first && value <= span.last && !use.isTaken(address);
}

function takeWanted(use: AddressUse, wanted: IpAddress): IpAddress {
  if (!contains(use.subnet, wanted)) {
    const message = `invalid address ${wanted}: It does not belong to any of this network's subnets`;
    throw new EngineError("invalid", message);
  }
  const value = ipToBigInt(wanted);
  const hosts = hostsOf(use.subnet);
  if (value < hosts.first || value > hosts.last || use.isTaken(wanted)) {
    throw new EngineError("forbidden", "Address already in use");
  }
  return wanted;
}

/**
 * The first free address between two. All addresses that it checks, except the last, are taken. So the cost depends on
 * what is taken, not on the size of the pool.
 */
function firstFree(use: AddressUse, family: IpFamily, first: bigint, last: bigint): IpAddress | undefined {
  for (let value = first; value <= last; value++) {
    const ip = ipFromBigInt(value, family);
    if (!use.isTaken(ip)) return ip;
  }
  return undefined;
}

function startAfter(span: Range, family: IpFamily, last: IpAddress | undefined): bigint {
  if (last === undefined || familyOf(last) !== family) return span.first;
  const next = ipToBigInt(last) + 1n;
  return next < span.first || next > span.last ? span.first : next;
}

/** The addresses that can be assigned automatically: the range, within the subnet's host addresses. */
function assignable(use: AddressUse): Range | undefined {
  const hosts = hostsOf(use.subnet);
  // A range wider than its subnet is replaced by the subnet (reference: network-data-plane 11.1).
  if (use.range === undefined || use.range.prefix <= use.subnet.prefix) return hosts;
  const range = spanOf(use.range);
  const first = range.first > hosts.first ? range.first : hosts.first;
  const last = range.last < hosts.last ? range.last : hosts.last;
  return first <= last ? { first, last } : undefined;
}

/**
 * The subnet without its reserved addresses: network and broadcast in IPv4, the subnet-router anycast address in IPv6
 * (RFC 4291 s2.6.1). Point-to-point subnets (RFC 3021, RFC 6164) and single addresses have none.
 */
function hostsOf(subnet: Cidr): Range {
  const { first, last } = spanOf(subnet);
  if (last - first < 2n) return { first, last };
  return { first: first + 1n, last: familyOf(subnet.address) === 4 ? last - 1n : last };
}
