// The life of a kept volume's identity. A claim accepts the EXISTING copy from a decision until its node has reported
// the identity, and from then on only an IDENTICAL one:
//
//   first use, upgrade, move, `weft volume use` ---> EXISTING --- the node reports the identity ---> IDENTICAL
//                                    another node reports a newer generation, and gets the binding ------^
import { create } from "@bufbuild/protobuf";
import { newSwarmId } from "../../base/ids.ts";
import type { Random } from "../../base/random.ts";
import { hasCapability } from "../../swarm/capabilities.ts";
import type { Draft } from "../../swarm/state/objects.ts";
import { claimOn, hasIdentityOf, isOlder } from "../../swarm/volumes/claims.ts";
import { bindingOf, bindingsAt, copyOn, volumeRecordOf } from "../../swarm/volumes/locations.ts";
import { isKeptOn } from "../../swarm/volumes/moves.ts";
import { VolumeClaim_Accepts as Accepts, VolumeClaimSchema, type VolumeCopy } from "../../wire/gen/volumes_pb.ts";
import { bindServices, nextClaim, putVolumeRecord } from "./bindings.ts";

/** Brings the claims of a volume's bindings up to date with the copies that nodes have reported. */
export function settleIdentities(draft: Draft, name: string, random: Random): void {
  for (const { service } of volumeRecordOf(draft, name).bindings) followNewest(draft, name, service);
  const { bindings, unreportedNodeIds } = volumeRecordOf(draft, name);
  if (unreportedNodeIds.length > 0) return;
  const nodeIds = bindings.flatMap(({ location, isTentative }) => (isTentative ? [] : (location?.nodeId ?? [])));
  for (const nodeId of new Set(nodeIds)) {
    const record = volumeRecordOf(draft, name);
    const [node, copy, claim] = [draft.get("node", nodeId), copyOn(record, nodeId), claimOn({ name, record }, nodeId)];
    if (copy?.identity !== undefined && (claim.identity === undefined || hasIdentityOf(claim, copy))) {
      bindToCopy(draft, name, { services: [], copy });
    } else if (!claim.identity && node && hasCapability(node, "volume-identity") && isKeptOn(draft, record, nodeId)) {
      const { identity } = nextClaim(draft, record, { nodeId, id: newSwarmId(random) });
      bindServices(draft, name, { services: [], nodeId, claim: { ...claim, identity } });
    }
  }
}

/** A copy is newer than its binding if the managers have lost a decision, as in a restore. */
function followNewest(draft: Draft, name: string, service: string): void {
  const record = volumeRecordOf(draft, name);
  const { claim } = bindingOf(record, service);
  const copy = newestOf(record.copies.filter(({ identity }) => isOlder(claim?.identity, identity)));
  if (copy === undefined) return;
  // Services that are there may be about to give the copy a still newer identity.
  const [resident] = bindingsAt(record, copy.nodeId);
  if (resident?.claim?.identity === undefined) bindToCopy(draft, name, { services: [service], copy });
  else if (resident.service !== service)
    bindServices(draft, name, { services: [service], nodeId: copy.nodeId, claim: resident.claim });
}

/** After a restore: holds the volume's tasks until every node that may have a newer copy has reported. */
export function awaitReports(draft: Draft, name: string): void {
  // A node of 0.3.0 may have been upgraded since the backup.
  const unreportedNodeIds = draft.list("node").flatMap((node) => (hasCapability(node, "volume-moves") ? node.id : []));
  putVolumeRecord(draft, name, { ...volumeRecordOf(draft, name), unreportedNodeIds });
}

/** Called when a node has reported all its volumes, or was removed. */
export function stopAwaiting(draft: Draft, name: string, nodeId: string): void {
  const record = volumeRecordOf(draft, name);
  if (!record.unreportedNodeIds.includes(nodeId)) return;
  const unreportedNodeIds = record.unreportedNodeIds.filter((id) => id !== nodeId);
  putVolumeRecord(draft, name, { ...record, unreportedNodeIds });
  if (unreportedNodeIds.length > 0) return;
  // If the backup is older than the volume's identity, the copy that has one was used later.
  const copy = newestOf(record.copies.filter((one) => one.identity && bindingsAt(record, one.nodeId).length === 0));
  const services = record.bindings
    .filter(({ claim, location }) => !claim?.identity && !copyOn(record, location?.nodeId ?? "")?.identity)
    .map(({ service }) => service);
  if (copy !== undefined) bindToCopy(draft, name, { services, copy });
}

function bindToCopy(
  draft: Draft,
  name: string,
  { services, copy }: { readonly services: readonly string[]; readonly copy: VolumeCopy },
): void {
  const claim = create(VolumeClaimSchema, { identity: copy.identity, accepts: Accepts.IDENTICAL });
  bindServices(draft, name, { services, nodeId: copy.nodeId, claim });
}

function newestOf(copies: readonly VolumeCopy[]): VolumeCopy | undefined {
  return copies.toSorted((a, b) => (a.identity?.generation ?? 0) - (b.identity?.generation ?? 0)).at(-1);
}
