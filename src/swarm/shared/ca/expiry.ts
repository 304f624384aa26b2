import type { Node } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeRole } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { parseBundle } from "./chain.ts";

/** The state of a node is asked for all the time, and parsing its certificate would be most of that work. */
const expiries = new WeakMap<Uint8Array, Date | undefined>();

/** When the first certificate of a bundle expires. @throws as `parseBundle` does. */
export function expiryOf(pem: Uint8Array): Date | undefined {
  return expiries.getOrInsertComputed(pem, () => parseBundle(pem)[0]?.validToDate);
}

/** When a worker's last certificate expired. Undefined while it is valid, and for a manager, which signs its own. */
export function workerExpiredAt({ certificate }: Node, now: Date): Date | undefined {
  // swarmkit stores refused requests as nodes without a certificate.
  if (certificate?.role !== NodeRole.WORKER || certificate.certificate.length === 0) return undefined;
  const end = expiryOf(certificate.certificate);
  return end !== undefined && end < now ? end : undefined;
}
