import { anyAddress, familyOf, type IpAddress, isLoopback, isUnspecified } from "../../../lib/base/ip.ts";
import type { PortBinding, PortPublish } from "../model/model.ts";

/**
 * Host addresses that one publish binds. compat: nothing said means 0.0.0.0 and [::] with the same port, the second
 * only where the host has IPv6 (reference: network-data-plane 9.5), and the first only where the container has IPv4.
 */
export function hostAddresses(
  publish: PortPublish,
  defaults: { readonly address: IpAddress | undefined; readonly hasIpv6: boolean; readonly isIpv6Alone?: boolean },
): readonly IpAddress[] {
  if (publish.hostAddress !== undefined) return [publish.hostAddress];
  const address = defaults.address ?? anyAddress[4];
  if (address !== anyAddress[4]) return [address];
  if (!defaults.hasIpv6) return [anyAddress[4]];
  return defaults.isIpv6Alone === true ? [anyAddress[6]] : [anyAddress[4], anyAddress[6]];
}

/** The first and last host port to try. Without a requested port, any of the system's ephemeral range. */
export function hostPorts(publish: PortPublish, ephemeral: PortRange): PortRange {
  if (publish.hostPortFirst === 0) return ephemeral;
  return { first: publish.hostPortFirst, last: Math.max(publish.hostPortFirst, publish.hostPortLast) };
}

export interface PortRange {
  readonly first: number;
  readonly last: number;
}

/** Parses the content of `/proc/sys/net/ipv4/ip_local_port_range`. */
export function parsePortRange(text: string): PortRange {
  const [first, last] = text.trim().split(/\s+/).map(Number);
  const isPort = (n: number | undefined): n is number => n !== undefined && Number.isInteger(n) && n > 0 && n < 65536;
  return isPort(first) && isPort(last) && first <= last ? { first, last } : { first: 49153, last: 65535 };
}

/** Fixed ports first, so that a range does not take a port that another publish names. compat: */
export function inOrder(publish: readonly PortPublish[]): readonly PortPublish[] {
  const choices = ({ hostPortFirst, hostPortLast }: PortPublish) =>
    hostPortFirst === 0 ? 65536 : Math.max(0, hostPortLast - hostPortFirst);
  return publish.toSorted((a, b) => choices(a) - choices(b));
}

/** Bindings by protocol and container port: a range of thousands is looked up, not searched. */
export function byContainerPort(bindings: readonly PortBinding[]): ReadonlyMap<string, readonly PortBinding[]> {
  return Map.groupBy(bindings, containerPortOf);
}

function containerPortOf({ protocol, containerPort }: Pick<PortBinding, "protocol" | "containerPort">): string {
  return `${protocol} ${containerPort}`;
}

/** Earlier bindings that this publish may have had, at any address. Routed ones (host port 0) are left out. */
export function earlierBindings(
  publish: PortPublish,
  earlier: ReadonlyMap<string, readonly PortBinding[]>,
  isTaken: (binding: PortBinding) => boolean,
): readonly PortBinding[] {
  const { first, last } = hostPorts(publish, { first: 1, last: 65535 });
  return (earlier.get(containerPortOf(publish)) ?? []).filter(
    (binding) => binding.hostPort >= first && binding.hostPort <= last && !isTaken(binding),
  );
}

/** Earlier bindings that still fit this publish, so that a restart keeps every port. */
export function reusableBindings(
  publish: PortPublish,
  addresses: readonly IpAddress[],
  earlier: ReadonlyMap<string, readonly PortBinding[]>,
  isTaken: (binding: PortBinding) => boolean = () => false,
): readonly PortBinding[] | undefined {
  const mine = earlierBindings(publish, earlier, isTaken).filter(({ hostAddress }) => addresses.includes(hostAddress));
  const port = mine[0]?.hostPort;
  const kept = mine.filter((binding) => binding.hostPort === port);
  return addresses.every((address) => kept.some((binding) => binding.hostAddress === address)) ? kept : undefined;
}

/** Whether two bindings exclude each other: the same port, and addresses that overlap. */
export function conflicts(a: PortBinding, b: PortBinding): boolean {
  if (a.protocol !== b.protocol || a.hostPort !== b.hostPort) return false;
  if (familyOf(a.hostAddress) !== familyOf(b.hostAddress)) return false;
  return a.hostAddress === b.hostAddress || isUnspecified(a.hostAddress) || isUnspecified(b.hostAddress);
}

export interface ContainerAddresses {
  readonly ipv4: IpAddress | undefined;
  readonly ipv6: IpAddress | undefined;
}

/**
 * The address to which weftd relays what no kernel NAT can translate (except SCTP): connections to a container that has
 * no address of the host address's family, and everything that is sent to [::1]. Undefined if nothing is relayed.
 */
export function relayTargetOf(
  { protocol, hostAddress }: PortBinding,
  { ipv4, ipv6 }: ContainerAddresses,
): IpAddress | undefined {
  if (protocol === "sctp") return undefined;
  if (familyOf(hostAddress) === 4) return ipv4 === undefined ? ipv6 : undefined;
  if (ipv6 === undefined) return ipv4;
  return isUnspecified(hostAddress) || isLoopback(hostAddress) ? ipv6 : undefined;
}
