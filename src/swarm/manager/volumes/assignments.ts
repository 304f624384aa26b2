// Sends each node which volumes it keeps, gives an identity, and sets aside.
import { isDeepStrictEqual } from "node:util";
import { create, equals } from "@bufbuild/protobuf";
import { withSignal } from "../../../lib/base/async.ts";
import { Condition } from "../../../lib/base/condition.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  VolumeClaim_Accepts as Accepts,
  type VolumeAssignments,
  VolumeAssignmentsSchema,
  type VolumeClaim,
} from "../../../lib/wire/gen/volumes_pb.ts";
import type { ObjectChange, View } from "../../shared/state/objects.ts";
import { claimOn, hasIdentityOf, isOlder } from "../../shared/volumes/claims.ts";
import { copyOn, type VolumeUse, volumeRecordOf } from "../../shared/volumes/locations.ts";
import { mayKeepVolumes, plannedVolumesOf } from "../../shared/volumes/mounts.ts";
import { isUndecided, type Move, movesOf, nodeToCleanUp } from "../../shared/volumes/moves.ts";

export class VolumeAssignmentStreams {
  readonly #view: View;
  /** The bound volumes in the spec of each service that may keep any, by the service's name. */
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
      if (before === after) return;
      const volumes = after !== undefined && mayKeepVolumes(after) ? plannedVolumesOf(after) : undefined;
      if (isDeepStrictEqual(volumes, this.#keptBy.get(nameOf(before ?? after)))) return;
      this.#keptBy.delete(nameOf(before));
      if (volumes !== undefined) this.#keptBy.set(nameOf(after), volumes);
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
    const assignmentsOf = (nodeId: string) => {
      return planned.getOrInsertComputed(nodeId, () => create(VolumeAssignmentsSchema));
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
      const volume = { name, record, moves, boundIds };

      assignKept(volume, { assignmentsOf, isKept });
      assignClaims(volume, assignmentsOf);
    }
    return planned;
  }
}

interface Volume extends Pick<VolumeUse, "name" | "record"> {
  /** Its moves that are undecided, or have left something to clean up. */
  readonly moves: readonly Move[];
  /** The nodes to which services have bound it. */
  readonly boundIds: ReadonlySet<string>;
}

/** A node's assignments so far, to which the caller adds. */
type AssignmentsOf = (nodeId: string) => VolumeAssignments;

/** Each node that has a kept volume, gets it by a move, or has set a copy of it aside, must keep it. */
function assignKept(
  { name, record, moves, boundIds }: Volume,
  { assignmentsOf, isKept }: { readonly assignmentsOf: AssignmentsOf; readonly isKept: (name: string) => boolean },
): void {
  // A restored copy waits for the other downloads before any claim names it.
  if (isKept(name) || isKept(restoredFor(name) ?? name)) {
    const withCopy = record.copies.map(({ nodeId }) => nodeId);
    const targets = moves.map(({ targetId }) => targetId);
    for (const nodeId of new Set([...boundIds, ...withCopy, ...targets])) assignmentsOf(nodeId).kept.push(name);
  }

  for (const { nodeId, setAsideFrom } of record.copies) {
    if (isKept(setAsideFrom)) assignmentsOf(nodeId).kept.push(setAsideFrom);
  }
}

/**
 * A bound node gets a claim by which it gives its copy an identity, or sets a copy aside. Once its copy has the claim's
 * identity, the older copies on other nodes are superseded.
 */
function assignClaims(volume: Volume, assignmentsOf: AssignmentsOf): void {
  const { record, boundIds } = volume;

  for (const nodeId of boundIds) {
    const claim = claimOn(volume, nodeId);
    if (claim.accepts === Accepts.RESTORED) assignmentsOf(nodeId).kept.push(claim.setAsideAs);

    if (claim.accepts !== Accepts.IDENTICAL) {
      const needsAction = claim.identity !== undefined || claim.setAsideAs !== "";
      if (needsAction) assignmentsOf(nodeId).claims.push(claim);
      continue;
    }

    if (!hasIdentityOf(claim, copyOn(record, nodeId))) continue;
    const outdatedIds = supersededBy(claim, volume).filter((id) => !boundIds.has(id));
    for (const id of outdatedIds) assignmentsOf(id).superseded.push(claim);
  }
}

/** The nodes with an earlier generation. A move sets the copy on its source aside itself. */
function supersededBy({ identity }: VolumeClaim, { record, moves }: Volume): readonly string[] {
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
