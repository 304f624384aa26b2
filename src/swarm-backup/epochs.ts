// Two swarms may have one repository, as when the lost hosts boot again after a recovery. A swarm that takes it over
// begins a higher epoch. What the other one adds after that does not count, and it stops when it sees the epoch. Pure.
import type { Snapshot } from "./restic.ts";

export function epochTag(epoch: number): string {
  return `epoch=${epoch}`;
}

export function newestEpochOf(snapshots: readonly Snapshot[]): number {
  return snapshots.reduce((newest, snapshot) => Math.max(newest, epochOf(snapshot)), 0);
}

/** Leaves out the snapshots that were added after one of a higher epoch. @param snapshots the oldest first. */
export function withoutSuperseded(snapshots: readonly Snapshot[]): readonly Snapshot[] {
  let newest = 0;
  return snapshots.filter((snapshot) => {
    newest = Math.max(newest, epochOf(snapshot));
    return epochOf(snapshot) === newest;
  });
}

function epochOf({ tags }: Snapshot): number {
  return Number(tags.flatMap((tag) => /^epoch=(\d{1,15})$/.exec(tag)?.[1] ?? [])[0] ?? 0);
}
