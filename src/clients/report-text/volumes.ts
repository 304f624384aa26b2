// The words of `weft volume ls`.
import { shell } from "../../lib/base/foreign-text.ts";
import type { VolumeMove, VolumeStatus } from "../../server/api/mod.ts";
import { backupStateOf } from "./backups.ts";
import type { RecordState, Tone } from "./state.ts";

const tones: Readonly<Record<VolumeStatus["state"], Tone>> = {
  "in use": "good",
  pending: "busy",
  unused: "off",
  waiting: "trouble",
};

/** A volume of which another node has a copy is not good: that copy may get writes which this one lacks. */
export function volumeStateOf({ state, otherCopies, move, isOrphaned }: VolumeStatus): RecordState {
  const isMoving = move?.phase === "copying" || move?.phase === "stopped";
  if (state === "waiting") return { tone: tones[state], text: state };
  if (isMoving) return { tone: "busy", text: state };
  const isInDoubt = otherCopies.length > 0 || move?.phase === "failed" || isOrphaned === true;
  return { tone: isInDoubt ? "warning" : tones[state], text: state };
}

export function volumeBackupOf({ backup }: Pick<VolumeStatus, "backup">, nowMs: number): RecordState {
  return backup ? backupStateOf(backup, nowMs) : { tone: "off", text: "not kept" };
}

/** The lines below the table. */
export function volumeNotes(statuses: readonly VolumeStatus[]): readonly string[] {
  return [...new Set(statuses.flatMap(notesOf))];
}

function notesOf({ name, service, reason, move, isOrphaned, supersededCopies = [] }: VolumeStatus): readonly string[] {
  const notes: string[] = [];
  if (isOrphaned)
    notes.push(`${name} has lost its service: it gets no backups, and a prune deletes it; see weft doctor`);
  for (const copy of supersededCopies) notes.push(describeSuperseded(name, copy));
  if (reason !== "") notes.push(`${service}: ${reason}`);

  const hasMoved = move?.phase === "moved" && move.error === "";
  if (move && !hasMoved) notes.push(describeMove(move));
  return notes;
}

export function describeSuperseded(
  original: string,
  { name, node }: Readonly<Record<"name" | "node", string>>,
): string {
  const found = `${node} has a superseded copy of ${original}`;
  if (name === original) return `${found}, not set aside yet`;
  return `${found}, set aside as ${name}; to go on with it, run: ${shell`weft volume switch-back ${name} ${node}`}`;
}

export function describeMove({ volumes, from, to, phase, error, oldCopies }: VolumeMove): string {
  const destination = to === null ? "" : ` to ${to}`;
  const what = `${volumes.join(", ")} from ${from}${destination}`;
  if (phase === "failed") return `cannot move ${what}: ${error}`;
  if (phase !== "moved") return `moving ${what}`;
  if (error !== "") return `moved ${what}, but the old copy is not set aside yet: ${error}`;
  if (oldCopies.length === 0) return `moved ${what}`;
  return `moved ${what}\n${from} keeps the old files as ${oldCopies.join(", ")}`;
}
