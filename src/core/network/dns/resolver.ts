import type { IpAddress, IpFamily } from "../../../lib/base/ip.ts";
import type { Random } from "../../../lib/base/random.ts";
import {
  addressOfReverseName,
  encodeAddresses,
  encodeEmpty,
  encodePointer,
  encodeServices,
  type Query,
  type Rcode,
  rcode,
  recordType,
} from "../../../lib/wire/dns/mod.ts";
import type { Zone } from "./dns.ts";
import { localDomain, type NameView } from "./dns.ts";

/** The time to live of containers' local answers (reference: network-data-plane 7.3). */
const usualTtlSeconds = 600;

export interface ResolverOptions {
  readonly names: NameView;
  readonly searchesFirst: boolean;
  /** False while names may still be missing after a restart. */
  readonly mayDeny: () => boolean;
  readonly ownsAddress?: ((address: IpAddress) => boolean) | undefined;
  /** If set, only names in this zone are local. */
  readonly zone?: Zone | undefined;
  readonly random: Random;
}

export interface LocalAnswer {
  readonly bytes: Uint8Array;
  /** Set if the name belongs to the caller's networks: the name without the local domain. */
  readonly ownName?: string;
}

/** Records of these types have addresses, or name other hosts in the place of this one. */
const leadingToHosts: ReadonlySet<number> = new Set([
  ...[recordType.A, recordType.AAAA, recordType.CNAME, recordType.MX],
  ...[recordType.SVCB, recordType.HTTPS, recordType.ANY],
]);
/** A resolver that validates asks for these at each top-level domain, and a container may be called `app` or `dev`. */
const ofZones: ReadonlySet<number> = new Set([recordType.NS, recordType.SOA, recordType.DS, recordType.DNSKEY]);

/** The answer from this host's own names; undefined if the query must be forwarded. */
export function answerLocally(query: Query, limitBytes: number, options: ResolverOptions): LocalAnswer | undefined {
  const { name } = query;
  if (name === undefined || name === "" || !query.isInternet) return undefined;
  const { zone, searchesFirst } = options;
  const domain = zone?.name ?? (searchesFirst ? localDomain : undefined);
  const isInDomain = domain !== undefined && name.endsWith(`.${domain}`);
  if (!isInDomain && zone !== undefined) return undefined;

  const short = isInDomain ? name.slice(0, -domain.length - 1) : name;
  const bytes = answerKnown(query, short, limitBytes, options);
  if (bytes !== undefined) return { bytes, ownName: short };
  if (!options.mayDeny()) return undefined;

  if (isOurs(query, short, options)) return { bytes: encodeEmpty(query, codeOf(short, options)), ownName: short };
  const code = isInDomain ? codeOf(short, options) : codeOfOtherName(query, name, options);
  return code === undefined ? undefined : { bytes: encodeEmpty(query, code) };
}

/** Whether the caller's networks decide about the name's records of this type, although they have none. */
function isOurs({ type }: Query, name: string, { names }: ResolverOptions): boolean {
  if (ofZones.has(type)) return false;

  const claim = names.claimOf(name);
  if (claim !== undefined) return claim === "whole" || leadingToHosts.has(type);

  const service = portQuestionIn(name)?.service;
  return service !== undefined && names.claimOf(service) === "whole";
}

/** A name without any address does not exist, because scripts wait until nslookup or dig find it. */
function codeOf(name: string, options: ResolverOptions): Rcode {
  return hasAddress(name, options) ? rcode.noError : rcode.nameError;
}

/** Undefined if upstreams may know the name. */
function codeOfOtherName({ type }: Query, name: string, options: ResolverOptions): Rcode | undefined {
  const address = addressOfReverseName(name);
  if (address !== undefined && options.ownsAddress?.(address)) {
    return options.names.reverse(address) === undefined ? rcode.nameError : rcode.noError;
  }
  // compat: such a client has tried its search domains, and no upstream knows a name without a dot.
  const isAddress = type === recordType.A || type === recordType.AAAA;
  return options.searchesFirst && isAddress && !name.includes(".") ? rcode.noError : undefined;
}

function hasAddress(name: string, { names }: ResolverOptions): boolean {
  return (names.lookup(name, 4) ?? names.lookup(name, 6)) !== undefined;
}

function answerKnown(query: Query, name: string, limitBytes: number, options: ResolverOptions): Uint8Array | undefined {
  const ttlSeconds = options.zone?.ttlSeconds ?? usualTtlSeconds;
  switch (query.type) {
    case recordType.A:
      return answerAddress(query, name, 4, limitBytes, options);
    case recordType.AAAA:
      return answerAddress(query, name, 6, limitBytes, options);
    case recordType.PTR: {
      const ip = addressOfReverseName(name);
      const target = ip === undefined ? undefined : options.names.reverse(ip);
      return target === undefined ? undefined : encodePointer(query, { target, ttlSeconds }, limitBytes);
    }
    case recordType.MX:
      return hasAddress(name, options) ? encodeEmpty(query, rcode.noError) : undefined;
    case recordType.SRV: {
      const asked = portQuestionIn(name);
      const targets = asked && options.names.lookupPort(asked.service, asked.port, asked.protocol);
      if (targets === undefined) return undefined;
      return encodeServices(query, { targets: shuffledQuickly(targets, options.random), ttlSeconds }, limitBytes);
    }
    default:
      return undefined;
  }
}

/** Reads a name such as `_http._tcp.web` (RFC 2782). */
function portQuestionIn(name: string): Readonly<Record<"port" | "protocol" | "service", string>> | undefined {
  const [, port = "", protocol = "", service = ""] = /^_([^.]+)\._([^.]+)\.(.+)$/.exec(name) ?? [];
  return service === "" ? undefined : { port, protocol, service };
}

function answerAddress(
  query: Query,
  name: string,
  family: IpFamily,
  limitBytes: number,
  options: ResolverOptions,
): Uint8Array | undefined {
  const addresses = options.names.lookup(name, family);
  if (addresses === undefined) return undefined;
  const order = addresses.length > 1 ? shuffledQuickly(addresses, options.random) : addresses;
  const ttlSeconds = options.zone?.ttlSeconds ?? usualTtlSeconds;
  return encodeAddresses(query, { family, addresses: order, ttlSeconds }, limitBytes);
}

/**
 * Shuffles by Fisher-Yates with one random number (xorshift32). One for each address would cost more than the rest of
 * the answer.
 */
function shuffledQuickly<T>(items: readonly T[], random: Random): T[] {
  const out = [...items];
  let state = random.below(0xffffffff) + 1;
  for (let i = out.length - 1; i > 0; i--) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    const j = (state >>> 0) % (i + 1);
    const a = out[i] as T;
    out[i] = out[j] as T;
    out[j] = a;
  }
  return out;
}
