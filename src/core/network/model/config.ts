import type { Cidr, IpAddress, IpFamily } from "../../../lib/base/ip.ts";
import type { DnsOptions } from "./model.ts";

/**
 * A pool that is cut into blocks of prefix length `size`. The first free block is used (reference: network-data-plane
 * 11.1).
 */
export interface DefaultPool {
  readonly base: Cidr;
  readonly size: number;
}

/** The part of the daemon's configuration that this module needs. */
export interface NetworksConfig {
  /** Device of the default bridge, `docker0` unless given. */
  readonly bridgeName: string | undefined;
  /**
   * Whether there is no default bridge (`--bridge none`), so that containers that name no network have only loopback.
   */
  readonly bridgeDisabled: boolean;
  readonly bip: Cidr | undefined;
  readonly bip6: Cidr | undefined;
  readonly fixedCidr: Cidr | undefined;
  readonly fixedCidr6: Cidr | undefined;
  readonly defaultGateway: IpAddress | undefined;
  readonly defaultGateway6: IpAddress | undefined;
  /** Whether the default bridge has IPv6. */
  readonly ipv6: boolean;
  readonly mtuBytes: number;
  /** Pools for new networks; undefined for `localDefaultPools`. */
  readonly defaultAddressPools: readonly DefaultPool[] | undefined;
  readonly dns: DnsOptions;
  readonly icc: boolean;
  readonly ipMasquerade: boolean;
  /** `--ip`: the address that the default bridge publishes ports at, if a port names none. */
  readonly defaultPublishAddress: IpAddress | undefined;
  /** Whether weftd may switch IP forwarding on. */
  readonly ipForward: boolean;
  /** Whether forwarding, if weftd switches it on, is open to all traffic and not only to containers. */
  readonly ipForwardNoDrop: boolean;
  /** Whether anybody who can route to a container reaches its published ports. */
  readonly directRouting: boolean;
  /**
   * Whether weftd relays connections that the kernel cannot translate: from IPv6 on the host to a container without
   * IPv6.
   */
  readonly userlandProxy: boolean;
  /** Whether the host's own input rules decide who reaches published ports. */
  readonly publishedPortsObeyInput: boolean;
  /** The families for which `--iptables` or `--ip6tables` is false. */
  readonly familiesWithoutRules: readonly IpFamily[];
  /** Whether containers' resolvers repeat recent answers for external names. */
  readonly dnsCache: boolean;
  /** The addresses for `host-gateway`, one per family. The default is the default bridge's. */
  readonly hostGateways: readonly IpAddress[];
  /** Driver options for new networks, by driver. Options of the network itself win. */
  readonly networkOptions: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

export const defaultNetworksConfig: NetworksConfig = {
  bridgeName: undefined,
  bridgeDisabled: false,
  bip: undefined,
  bip6: undefined,
  fixedCidr: undefined,
  fixedCidr6: undefined,
  defaultGateway: undefined,
  defaultGateway6: undefined,
  ipv6: false,
  mtuBytes: 1500,
  defaultAddressPools: undefined,
  dns: { servers: [], search: [], options: [] },
  icc: true,
  ipMasquerade: true,
  defaultPublishAddress: undefined,
  ipForward: true,
  ipForwardNoDrop: false,
  directRouting: false,
  userlandProxy: true,
  publishedPortsObeyInput: true,
  familiesWithoutRules: [],
  dnsCache: false,
  hostGateways: [],
  networkOptions: {},
};
