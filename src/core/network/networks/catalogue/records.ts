import type { Cidr } from "../../../../lib/base/ip.ts";
import { checkStored, field, schemaOf } from "../../../../lib/base/stored-json.ts";
import type { RecordCodec } from "../../../../lib/store/mod.ts";
import type { Endpoint, Network } from "../../model/model.ts";
import { cidrSchema, endpointSchema, networkSchema } from "../../model/record-schemas.ts";
import type { Lease } from "../ipam/leases.ts";
import { withRouters } from "./record-migrations.ts";

/**
 * A stored network, `network/<id>`. Installed swarm networks are stored as well, so that a restart need not wait for a
 * manager.
 */
export interface NetworkRecord {
  readonly network: Network;
  /** This node's load-balancer address on a swarm network. */
  readonly nodeAddress?: Cidr;
  readonly formerAddresses?: readonly Cidr[];
  /**
   * Set while plugins are being notified that the network was created or removed. If this is still set at the start,
   * the network is removed.
   */
  readonly isUnfinished?: boolean;
}

const recordSchema = schemaOf<NetworkRecord>({
  network: networkSchema,
  nodeAddress: cidrSchema.optional(),
  formerAddresses: cidrSchema.array().optional(),
  isUnfinished: field.boolean.optional(),
});

export const networkCodec: RecordCodec<NetworkRecord> = {
  version: 2,
  upgrade: (json, version) => {
    const record = checkStored(recordSchema, json);
    return version < 2 ? { ...record, network: withRouters(record.network) } : record;
  },
};

/** A stored endpoint, `endpoint/<id>`. These records are the only source for which addresses are in use. */
export const endpointCodec: RecordCodec<Endpoint> = {
  version: 1,
  upgrade: (json) => checkStored(endpointSchema, json),
};

const leaseSchema = schemaOf<Lease>({
  networkId: field.string,
  address: cidrSchema,
  containerId: field.string,
  name: field.string.optional(),
});

/** A stored lease, `lease/<network id>/<address>`. */
export const leaseCodec: RecordCodec<Lease> = {
  version: 1,
  upgrade: (json) => checkStored(leaseSchema, json),
};
