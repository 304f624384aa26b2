// The address at which other hosts reach this one's overlays, and the interfaces that belong to it. Pure.
import { contains, type IpAddress } from "../../../lib/base/ip.ts";
import type { LinkInfo, RouteInfo } from "../../kernel/mod.ts";

export interface DataPath {
  readonly address: IpAddress;
  readonly portHostOrder: number;
  /**
   * Set if the host has never had the address, as with a cloud's public one. Its routes then choose the source of
   * packets. An address that is only away, like that of a stopped VPN, stays the source, so that nothing leaves by
   * another interface.
   */
  readonly isBehindNat?: true;
}

export function isSameDataPath(a: DataPath | undefined, b: DataPath): boolean {
  return a?.address === b.address && a.portHostOrder === b.portHostOrder && a.isBehindNat === b.isBehindNat;
}

/** The interfaces that have the address. Behind NAT, first come those by which the host's routes lead to it. */
export function dataPathLinks<Link extends Pick<LinkInfo, "name" | "addresses">>(
  { address, isBehindNat }: Omit<DataPath, "portHostOrder">,
  host: { readonly links: readonly Link[]; readonly routes: readonly Pick<RouteInfo, "destination" | "link">[] },
): readonly Link[] {
  const holders = host.links.filter(({ addresses }) => addresses.some((one) => one.address === address));
  if (isBehindNat !== true) return holders;

  const routes = host.routes.filter(({ destination }) => contains(destination, address));
  const longestPrefix = Math.max(...routes.map(({ destination }) => destination.prefix));
  const names = routes.filter(({ destination }) => destination.prefix === longestPrefix).map(({ link }) => link);
  return [...new Set([...host.links.filter(({ name }) => names.includes(name)), ...holders])];
}
