import { createHash } from "node:crypto";
import { type Cidr, familyOf, ipFromBytes, parseCidr, surroundingRange } from "../../../../lib/base/ip.ts";
import type { DefaultPool } from "../../model/config.ts";

const pool = (base: string, size: number): DefaultPool => ({ base: parseCidr(base), size });

/** Default pools of local networks, in order. docs/decisions/addresses.md has the reasons. */
export const localDefaultPools: readonly DefaultPool[] = [
  // compat: Docker's first seven subnets (reference: network-data-plane 11.1).
  pool("172.17.0.0/16", 16),
  pool("172.18.0.0/16", 16),
  pool("172.19.0.0/16", 16),
  pool("172.20.0.0/14", 16),
  // A bridge has at most 1,023 ports, so these are as good as larger ones.
  pool("172.24.0.0/14", 22),
  pool("172.28.0.0/14", 24),
  // This is for hosts on which routes, or networks of Docker's size, fill all of the above.
  pool("10.48.0.0/13", 23),
];

/**
 * The /16 around each of these that is smaller. A host sees only its own subnet of a site or a VPC, and the small blocks
 * of `localDefaultPools` would fit beside it, where the site's other subnets are.
 */
export function sitesAround(subnets: readonly Cidr[]): readonly Cidr[] {
  return subnets
    .filter(({ address, prefix }) => familyOf(address) === 4 && prefix > surroundingRange(address).prefix)
    .map(({ address }) => surroundingRange(address));
}

/** Default pools of swarm networks; `swarm init --default-addr-pool` replaces them. */
export const globalDefaultPools: readonly DefaultPool[] = [pool("10.0.0.0/8", 24)];

/**
 * The engine's own IPv6 pool, a /48 split into /64: `fd`, then bytes 3 to 7 of SHA-256 over the engine id's text.
 * Added if no other pool is IPv6.
 */
export function ulaPool(engineId: string): DefaultPool {
  const hash = createHash("sha256").update(engineId).digest();
  const bytes = new Uint8Array(16);
  bytes[0] = 0xfd;
  bytes.set(hash.subarray(3, 8), 1);
  return { base: { address: ipFromBytes(bytes), prefix: 48 }, size: 64 };
}
