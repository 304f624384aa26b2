import * as z from "zod";
import {
  type Cidr,
  formatCidr,
  type IpAddress,
  type MacAddress,
  parseCidr,
  parseIp,
  parseMac,
} from "../../../lib/base/ip.ts";
import { parseJson } from "../../../lib/base/json.ts";
import { flag, text, texts } from "../../../lib/wire/json/go-fields.ts";

/** A container's place on a network, as the store has it. The record has everything that other hosts need. */
export interface EndpointRecord {
  readonly id: string;
  readonly name: string;
  /**
   * Whether the container has no name that can be looked up. Other engines give one to containers without a name of
   * their own.
   */
  readonly isAnonymous: boolean;
  readonly aliases: readonly string[];
  readonly address: Cidr;
  readonly mac: MacAddress;
  /** The sandbox's id. Empty until the container joins, and again when it has left. */
  readonly sandboxId: string;
  /** The host's advertised address, at which tunnels to it end. */
  readonly host: IpAddress;
  readonly poolId: string;
}

const endpointJson = z.object({
  id: z.string().min(1),
  name: z.string(),
  anonymous: flag,
  myAliases: texts,
  sandbox: text,
  locator: z.string(),
  ep_iface: z.object({ addr: z.string(), mac: z.string(), v4PoolID: z.string() }),
});

/** @throws if the value is no endpoint. */
export function decodeEndpoint(value: string): EndpointRecord {
  const json = endpointJson.parse(JSON.parse(value));
  return {
    id: json.id,
    name: json.name,
    isAnonymous: json.anonymous,
    aliases: json.myAliases,
    address: parseCidr(json.ep_iface.addr),
    mac: parseMac(json.ep_iface.mac),
    sandboxId: json.sandbox,
    host: parseIp(json.locator),
    poolId: json.ep_iface.v4PoolID,
  };
}

/**
 * Encodes an endpoint with all members, because dockerd panics if some are missing (docs/protocols/cluster-store.md).
 */
export function encodeEndpoint(record: EndpointRecord): string {
  return JSON.stringify({
    anonymous: record.isAnonymous,
    disableResolution: false,
    ep_iface: {
      addr: formatCidr(record.address),
      dstPrefix: "eth",
      mac: record.mac,
      routes: null,
      srcName: `veth${record.id.slice(0, 7)}`,
      v4PoolID: record.poolId,
      v6PoolID: "",
    },
    exposed_ports: null,
    generic: {},
    id: record.id,
    ingressPorts: null,
    joinInfo: { StaticRoutes: null, disableGatewayService: false },
    loadBalancer: false,
    locator: record.host,
    myAliases: record.aliases,
    name: record.name,
    sandbox: record.sandboxId,
    svcAliases: null,
    svcID: "",
    svcName: "",
    virtualIP: "<nil>",
  });
}

const countJson = z.object({ Count: z.int() });

/** A missing or damaged value counts as 0, so that containers can come and go, and the audit can repair it. */
export function decodeCount(value: string | undefined): number {
  return countJson.safeParse(parseJson(value ?? "")).data?.Count ?? 0;
}

export function encodeCount(count: number): string {
  return JSON.stringify({ Count: count });
}
