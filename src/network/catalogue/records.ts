import type { Cidr } from "../../base/ip.ts";
import { checkStored, field, schemaOf } from "../../base/stored-json.ts";
import type { RecordCodec } from "../../store/mod.ts";
import { hasRouter } from "../drivers/parent/attachment.ts";
import { withRouter } from "../ipam/addresses.ts";
import { isRemoteIpam } from "../ipam/remote.ts";
import type { Endpoint, Network } from "../model.ts";
import { cidrSchema, endpointSchema, networkSchema } from "../record-schemas.ts";

/**
 * A stored network, `network/<id>`. Installed swarm networks are stored as well, so that a restart need not wait for a
 * manager.
 */
export interface NetworkRecord {
  readonly network: Network;
  /** This node's load-balancer address on a swarm network. */
  readonly nodeAddress?: Cidr;
  /**
   * Set while plugins are being notified that the network was created or removed. If this is still set at the start,
   * the network is removed.
   */
  readonly isUnfinished?: boolean;
}

const recordSchema = schemaOf<NetworkRecord>({
  network: networkSchema,
  nodeAddress: cidrSchema.optional(),
  isUnfinished: field.boolean.optional(),
});

export const networkCodec: RecordCodec<NetworkRecord> = {
  version: 2,
  upgrade: (json, version) => {
    const record = checkStored(recordSchema, json);
    return version < 2 ? { ...record, network: withRouters(record.network) } : record;
  },
};

/**
 * Adds the router's address to networks from before version 2. At that time a network on a host's interface had a
 * gateway only if one was named, and containers got the router's address. Ranges apart from it were used as they are: a
 * gateway there would take their containers' other way to the outside.
 */
function withRouters(network: Network): Network {
  if (network.pools.length === 0 || isRemoteIpam(network.spec.ipam) || !hasRouter(network)) return network;
  const pools = network.pools.map((before) => {
    const { ipRange: _, ...whole } = before;
    const { gateway } = withRouter(before);
    const isNew = before.gateway === undefined && gateway !== undefined && gateway === withRouter(whole).gateway;
    return isNew ? { ...before, gateway, isGatewayShared: true as const } : before;
  });
  return { ...network, pools };
}

/** A stored endpoint, `endpoint/<id>`. These records are the only source for which addresses are in use. */
export const endpointCodec: RecordCodec<Endpoint> = {
  version: 1,
  upgrade: (json) => checkStored(endpointSchema, json),
};
