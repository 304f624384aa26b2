// Sends each node which volumes it keeps, gives an identity, and sets aside.
import { create, equals } from "@bufbuild/protobuf";
import { withSignal } from "../../base/async.ts";
import { Condition } from "../../base/condition.ts";
import type { ObjectChange, View } from "../../swarm/state/objects.ts";
import { claimOn, hasIdentityOf, isOlder } from "../../swarm/volumes/claims.ts";
import { copyOn, type VolumeUse, volumeRecordOf } from "../../swarm/volumes/locations.ts";
import { keepsVolumes, keptVolumesOf } from "../../swarm/volumes/mounts.ts";
import { isUndecided, type Move, movesOf, nodeToCleanUp } from "../../swarm/volumes/moves.ts";
import type { ServiceSpec } from "../../wire/gen/swarm_specs_pb.ts";
import {
  VolumeClaim_Accepts as Accepts,
  type VolumeAssignments,
  VolumeAssignmentsSchema,
  type VolumeClaim,
} from "../../wire/gen/volumes_pb.ts";

export class VolumeAssignmentStreams {
  readonly #view: View;
  /** The volumes in the spec of each service with `weft.volumes=keep`, by the service's name. */
  readonly #keptBy = new Map<string, readonly string[]>();
  /** The names of the volumes that have a binding, or a copy that was set aside or restored. */
  readonly #relevant = new Set<string>();
  readonly #changed = new Condition();
  /** By node id; undefined after a change. */
  #planned: ReadonlyMap<string, VolumeAssignments> | undefined;

  constructor(view: View) {
    this.#view = view;
  }

  note(change: ObjectChange): void {
    if (change.kind === "service") {
      const [before, after] = [change.before?.spec, change.after?.spec];
      if (before === after || !(keepsVolumes(before) || keepsVolumes(after))) return;
      this.#keptBy.delete(nameOf(before));
      if (after !== undefined && keepsVolumes(after)) this.#keptBy.set(nameOf(after), keptVolumesOf(after));
    } else if (change.kind === "volume") {
      const { bindings = [], copies = [] } = change.after?.spec ?? {};
      const isCopy = copies.some(({ setAsideFrom }) => setAsideFrom !== "" || restoredFor(change.id) !== undefined);
      if (bindings.length > 0 || isCopy) this.#relevant.add(change.id);
      else this.#relevant.delete(change.id);
    } else if (change.kind !== "move") return;
    this.#planned = undefined;
    this.#changed.notify();
  }

  async *stream(nodeId: string, signal: AbortSignal): AsyncGenerator<VolumeAssignments> {
    let sent: VolumeAssignments | undefined;
    for (;;) {
      const changed = this.#changed.next();
      this.#planned ??= this.#plan();
      const current = this.#planned.get(nodeId) ?? create(VolumeAssignmentsSchema);
      if (sent === undefined || !equals(VolumeAssignmentsSchema, sent, current)) yield current;
      sent = current;
      await withSignal(changed, signal);
    }
  }

  #plan(): ReadonlyMap<string, VolumeAssignments> {
    const planned = new Map<string, VolumeAssignments>();
    const of = (nodeId: string) => {
      const assignments = planned.get(nodeId) ?? create(VolumeAssignmentsSchema);
      planned.set(nodeId, assignments);
      return assignments;
    };
    const inSpecs = new Set([...this.#keptBy.values()].flat());
    // A volume that a service has stopped mounting stays kept, because a rollback or more replicas bring it back.
    const isKept = (name: string) =>
      inSpecs.has(name) || volumeRecordOf(this.#view, name).bindings.some(({ service }) => this.#keptBy.has(service));
    const allMoves = movesOf(this.#view).filter((move) => isUndecided(move) || nodeToCleanUp(move) !== undefined);
    for (const name of this.#relevant.union(inSpecs)) {
      const record = volumeRecordOf(this.#view, name);
      const moves = allMoves.filter(({ volumes }) => volumes.includes(name));
      const boundIds = new Set(record.bindings.flatMap(({ location }) => location?.nodeId ?? []));
      const holders = [
        ...boundIds,
        ...record.copies.map(({ nodeId }) => nodeId),
        ...moves.map(({ targetId }) => targetId),
      ];
      // A restored copy waits for the other downloads before any claim names it.
      if (isKept(name) || isKept(restoredFor(name) ?? name))
        for (const nodeId of new Set(holders)) of(nodeId).kept.push(name);
      for (const { nodeId, setAsideFrom } of record.copies)
        if (isKept(setAsideFrom)) of(nodeId).kept.push(setAsideFrom);
      for (const nodeId of boundIds) {
        const claim = claimOn({ name, record }, nodeId);
        if (claim.accepts === Accepts.RESTORED) of(nodeId).kept.push(claim.setAsideAs);
        if (claim.accepts !== Accepts.IDENTICAL) {
          if (claim.identity !== undefined || claim.setAsideAs !== "") of(nodeId).claims.push(claim);
        } else if (hasIdentityOf(claim, copyOn(record, nodeId))) {
          for (const id of supersededBy(claim, { record, moves })) if (!boundIds.has(id)) of(id).superseded.push(claim);
        }
      }
    }
    return planned;
  }
}

/** The nodes with an earlier generation. A move sets the copy on its source aside itself. */
function supersededBy(
  { identity }: VolumeClaim,
  { record, moves }: Pick<VolumeUse, "record"> & { readonly moves: readonly Move[] },
): readonly string[] {
  return record.copies
    .filter((copy) => isOlder(copy.identity, identity) && !moves.some((move) => nodeToCleanUp(move) === copy.nodeId))
    .map(({ nodeId }) => nodeId);
}

/** The volume for which `restoredCopyName` gives this name. */
function restoredFor(name: string): string | undefined {
  return /^(.+)\.restored-[a-z0-9]{8}$/.exec(name)?.[1];
}

function nameOf(spec: ServiceSpec | undefined): string {
  return spec?.annotations?.name ?? "";
}
