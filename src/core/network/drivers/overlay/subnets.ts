// How an overlay's subnets lie on its devices. Each subnet that it was created with has a segment of its own, as in
// Docker, and the namespace routes between segments. A subnet that is added later shares the first segment.
// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { isDeepStrictEqual } from "node:util";
import { EngineError } from "../../../../lib/base/errors.ts";
import { type Cidr, contains, familyOf, formatCidr } from "../../../../lib/base/ip.ts";
import type { IpamPool, Network } from "../../model/model.ts";
import { parseOverlayOptions } from "./options.ts";

/** One link of a network: a bridge and its VXLAN device. */
export interface Segment {
  readonly vni: number;
  readonly bridge: string;
  readonly tunnel: string;
}

/** One IPv4 subnet of a network, with its segment. */
export interface Subnet extends Segment {
  readonly pool: IpamPool;
}

/** No more are remembered. */
const maxFormerSubnets = 64;

function ipv4PoolsOf({ pools }: Pick<Network, "pools">): readonly IpamPool[] {
  return pools.filter((pool) => familyOf(pool.subnet.address) === 4);
}

/** A segment outlives its subnets, so that no device changes its name or goes while the network is in use. */
export function segmentsOf(network: Network): readonly Segment[] {
  const pools = ipv4PoolsOf(network);
  const hasChanged = pools.some(({ vni }) => vni !== undefined);
  const vnis = hasChanged ? network.vnis : network.vnis.slice(0, pools.length);
  return vnis.map((vni, i) => ({ vni, bridge: `br${i}`, tunnel: `vxlan${i}` }));
}

/** @throws {EngineError} `invalid` when the manager gave fewer VNIs than there are IPv4 subnets. */
export function subnetsOf(network: Network): readonly Subnet[] {
  if (network.vnis.length === 0) throw new EngineError("invalid", "no VNI provided");
  const segments = segmentsOf(network);
  return ipv4PoolsOf(network).map((pool, i) => {
    const segment = pool.vni === undefined ? segments[i] : segments.find(({ vni }) => vni === pool.vni);
    if (segment === undefined) {
      throw new EngineError("invalid", `insufficient vnis(${network.vnis.length}) passed to overlay`);
    }
    return { pool, ...segment };
  });
}

/** The subnet to which an address belongs; the prefix lengths must agree (trap T17). */
export function subnetFor(subnets: readonly Subnet[], address: Cidr): Subnet | undefined {
  return subnets.find(({ pool }) => pool.subnet.prefix === address.prefix && contains(pool.subnet, address.address));
}

/** The subnets of the first segment, which alone has IPv6 and the direct path. */
export function firstSegmentSubnets(network: Pick<Network, "pools" | "vnis">): readonly Cidr[] {
  return ipv4PoolsOf(network)
    .filter(({ vni }, i) => (vni === undefined ? i === 0 : vni === network.vnis[0]))
    .map(({ subnet }) => subnet);
}

/** The subnets that an endpoint with this address reaches without a router, its own too. */
export function onLinkSubnets(network: Network, address: Cidr): readonly Cidr[] {
  if (network.spec.driver !== "overlay") return [address];
  const subnets = subnetsOf(network);
  const own = subnetFor(subnets, address);
  return subnets.filter(({ vni }) => vni === own?.vni).map(({ pool }) => pool.subnet);
}

/** Whether two forms of an overlay need the same in the kernel. */
export function isSameLayout(a: Network, b: Network): boolean {
  const layoutOf = ({ pools, spec }: Network) => ({
    subnets: pools.map(({ subnet }) => formatCidr(subnet)),
    mtuBytes: parseOverlayOptions(spec.options).mtuBytes,
  });
  return a === b || isDeepStrictEqual(layoutOf(a), layoutOf(b));
}

/** The network with the subnets that its earlier form had, and that it lacks. */
export function withFormerSubnets(network: Network, earlier: Network | undefined): Network {
  if (earlier === undefined) return network;
  const present = new Set(network.pools.map(({ subnet }) => formatCidr(subnet)));
  const known = [...(earlier.formerSubnets ?? []), ...earlier.pools.map(({ subnet }) => subnet)];
  const formerSubnets = known.filter((subnet) => !present.has(formatCidr(subnet))).slice(-maxFormerSubnets);
  return formerSubnets.length === 0 ? network : { ...network, formerSubnets };
}
