import { type MacAddress, macFromBytes } from "./ip.ts";
import type { Random } from "./random.ts";

/** A new id of 64 lower-case hex digits, for containers, images, local networks, endpoints and sandboxes. */
export function newHexId(random: Random): string {
  const id = Buffer.from(random.bytes(32)).toString("hex");
  // The short id is a container's host name. Resolvers take a name without letters for an address.
  return /^\d+$/.test(shortId(id)) ? `f${id.slice(1)}` : id;
}

/** A new id of 25 base-36 characters, for swarm objects (reference: swarm-control-plane 1). */
export function newSwarmId(random: Random): string {
  const bytes = random.bytes(17);
  bytes[0] = (bytes[0] as number) | 0x80;
  return BigInt(`0x${Buffer.from(bytes).toString("hex")}`)
    .toString(36)
    .slice(1, 26);
}

/** The first 12 characters of an id, which people see. */
export function shortId(id: string): string {
  return id.slice(0, 12);
}

/** Whether the term is meant as an id. Short prefixes are not, because names such as `db` look like them. */
export function isIdOf(id: string, term: string): boolean {
  return term.length >= 12 && id.startsWith(term);
}

/** A new hardware address of the range that belongs to nobody. */
export function randomMac(random: Random): MacAddress {
  const bytes = random.bytes(6);
  bytes[0] = ((bytes[0] as number) & 0xfc) | 0x02;
  return macFromBytes(bytes);
}
