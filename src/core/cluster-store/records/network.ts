import * as z from "zod";
import {
  type Cidr,
  formatCidr,
  type IpAddress,
  networkOf,
  parseCidr,
  parseIp,
  tryParseCidr,
  tryParseIp,
} from "../../../lib/base/ip.ts";
import { parseJsonObject } from "../../../lib/base/json.ts";
import { flag, text } from "../../../lib/wire/json/go-fields.ts";
import type { IpamPool, IpamPoolSpec, Network } from "../../network/mod.ts";
import { addressSpace } from "./keys.ts";
import { poolIdOf } from "./pools.ts";

/** A network as the store has it. */
export interface NetworkRecord {
  /** The network without its VNIs, which are in another record. */
  readonly network: Network;
  /** Whether somebody is removing the network. */
  readonly isBeingRemoved: boolean;
}

const optionsLabel = "com.docker.network.generic";
const textMap = z
  .record(z.string(), z.string())
  .nullish()
  .transform((value) => value ?? {});

const networkJson = z.object({
  name: z.string().min(1),
  id: z.string().regex(/^[0-9a-f]{64}$/),
  networkType: z.string(),
  created: text,
  enableIPv6: flag,
  internal: flag,
  attachable: flag,
  inDelete: flag,
  labels: textMap,
  ipamType: text,
  ipamOptions: textMap,
  ipamV4Config: text,
  ipamV4Info: text,
  generic: z
    .object({ [optionsLabel]: textMap })
    .nullish()
    .transform((value) => value?.[optionsLabel] ?? {}),
});

const configJson = z
  .array(z.object({ PreferredPool: text, SubPool: text, Gateway: text, AuxAddresses: textMap }))
  .nullish();
const infoJson = z.array(z.object({ IPAMData: z.string(), PoolID: z.string() })).nullish();
const poolJson = z.object({ Pool: z.string(), Gateway: text, AuxAddresses: textMap });

/** @throws if the value is no network; dockerd panics over some of these. */
export function decodeNetwork(value: string): NetworkRecord {
  const json = networkJson.parse(JSON.parse(value));
  const requested = json.ipamV4Config === "" ? [] : (configJson.parse(JSON.parse(json.ipamV4Config)) ?? []);
  const given = json.ipamV4Info === "" ? [] : (infoJson.parse(JSON.parse(json.ipamV4Info)) ?? []);
  const network: Network = {
    id: json.id,
    createdAt: json.created,
    scope: "global",
    vnis: [],
    pools: given.map(decodePool),
    spec: {
      name: json.name,
      driver: json.networkType,
      scope: "global",
      ipam: {
        driver: json.ipamType === "" ? "default" : json.ipamType,
        options: json.ipamOptions,
        pools: requested.flatMap((pool): readonly IpamPoolSpec[] => {
          const [subnet, ipRange] = [tryParseCidr(pool.PreferredPool), tryParseCidr(pool.SubPool)];
          const gateway = tryParseIp(pool.Gateway);
          if (subnet === undefined && gateway === undefined) return [];
          const auxiliary = addressesOf(pool.AuxAddresses);
          return [{ ...(subnet && { subnet }), ...(ipRange && { ipRange }), ...(gateway && { gateway }), auxiliary }];
        }),
      },
      enableIpv4: true,
      enableIpv6: json.enableIPv6,
      internal: json.internal,
      attachable: json.attachable,
      ingress: false,
      configOnly: false,
      configFrom: undefined,
      options: json.generic,
      labels: json.labels,
    },
  };
  return { network, isBeingRemoved: json.inDelete };
}

/** The same record with its mark for removal changed. Unknown members stay. */
export function markRemoval(value: string, isBeingRemoved: boolean): string {
  return JSON.stringify({ ...parseJsonObject(value), inDelete: isBeingRemoved });
}

/** Encodes a network with all members, because dockerd panics if some are missing (docs/protocols/cluster-store.md). */
export function encodeNetwork({ id, createdAt, spec, pools }: Network): string {
  const requested = spec.ipam.pools.filter(({ subnet, gateway }) => subnet !== undefined || gateway !== undefined);
  const configs = (requested.length === 0 ? [undefined] : requested).map((pool) => ({
    PreferredPool: pool?.subnet === undefined ? "" : formatCidr(pool.subnet),
    SubPool: pool?.ipRange === undefined ? "" : formatCidr(pool.ipRange),
    Gateway: pool?.gateway ?? "",
    AuxAddresses: pool === undefined || Object.keys(pool.auxiliary).length === 0 ? null : pool.auxiliary,
  }));
  return JSON.stringify({
    addrSpace: addressSpace,
    attachable: spec.attachable,
    configFrom: "",
    configOnly: false,
    created: createdAt,
    enableIPv6: false,
    generic: {
      "com.docker.network.enable_ipv6": false,
      [optionsLabel]: spec.options,
      ...(spec.internal && { "com.docker.network.internal": true }),
    },
    id,
    inDelete: false,
    ingress: false,
    internal: spec.internal,
    ipamOptions: spec.ipam.options,
    ipamType: spec.ipam.driver,
    ipamV4Config: JSON.stringify(configs),
    ipamV4Info: JSON.stringify(pools.map(encodePool)),
    labels: spec.labels,
    loadBalancerIP: "",
    loadBalancerMode: "NAT",
    name: spec.name,
    networkType: spec.driver,
    persist: true,
    postIPv6: false,
    scope: "global",
  });
}

function encodePool(pool: IpamPool) {
  const { prefix } = pool.subnet;
  const auxiliary = Object.entries(pool.auxiliary).map(([name, address]) => [name, formatCidr({ address, prefix })]);
  const data = {
    AddressSpace: addressSpace,
    ...(auxiliary.length > 0 && { AuxAddresses: Object.fromEntries(auxiliary) }),
    ...(pool.gateway !== undefined && { Gateway: formatCidr({ address: pool.gateway, prefix }) }),
    Pool: formatCidr(pool.subnet),
  };
  return { IPAMData: JSON.stringify(data), PoolID: poolIdOf(pool) };
}

function decodePool({ IPAMData, PoolID }: { readonly IPAMData: string; readonly PoolID: string }): IpamPool {
  const { Pool, Gateway, AuxAddresses } = poolJson.parse(JSON.parse(IPAMData));
  // In `GlobalDefault/10.9.0.0/24/10.9.0.128/25`, the last two parts are the range.
  const [, , , address, prefix] = PoolID.split("/");
  const ipRange = address === undefined ? undefined : tryParseCidr(`${address}/${prefix}`);
  const auxiliary = Object.entries(AuxAddresses).map(([name, cidr]) => [name, parseCidr(cidr).address] as const);
  return {
    subnet: networkOf(parseCidr(Pool)),
    ...(ipRange !== undefined && { ipRange }),
    ...(Gateway !== "" && { gateway: parseCidr(Gateway).address }),
    auxiliary: Object.fromEntries(auxiliary),
  };
}

function addressesOf(texts: Readonly<Record<string, string>>): Readonly<Record<string, IpAddress>> {
  return Object.fromEntries(Object.entries(texts).map(([name, value]) => [name, parseIp(value)]));
}

/** The overlay driver's record of a network. The first container that joins fills in the VNIs, which are 0 before. */
export interface OverlayRecord {
  readonly mtu: number;
  readonly secure: boolean;
  readonly subnets: readonly { readonly SubnetIP: string; readonly GwIP: string; readonly Vni: number }[];
}

const overlayJson = z.object({
  mtu: z
    .number()
    .nullish()
    .transform((value) => value ?? 0),
  secure: flag,
  subnets: z.array(
    z.object({
      SubnetIP: z.string(),
      GwIP: z.string(),
      Vni: z
        .number()
        .int()
        .min(0)
        .max(2 ** 24 - 1),
    }),
  ),
});

/** @throws if the value is no such record. */
export function decodeOverlay(value: string): OverlayRecord {
  return overlayJson.parse(JSON.parse(value));
}

export function overlayRecordOf(
  { pools, spec }: Pick<Network, "pools" | "spec">,
  vnis: readonly number[],
): OverlayRecord {
  const gatewayOf = ({ gateway, subnet }: IpamPool): Cidr => ({
    address: gateway ?? subnet.address,
    prefix: subnet.prefix,
  });
  return {
    mtu: Number(spec.options["com.docker.network.driver.mtu"] ?? 0),
    secure: false,
    subnets: pools.map((pool, i) => ({
      SubnetIP: formatCidr(pool.subnet),
      GwIP: formatCidr(gatewayOf(pool)),
      Vni: vnis[i] ?? 0,
    })),
  };
}
