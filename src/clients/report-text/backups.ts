// The words of `weft backups status`.
import { formatGoDuration } from "../../lib/base/go-values.ts";
import { ageOf } from "../../lib/base/human-duration.ts";
import { backupProblemOf, describeData, describeMissingNodes, isUnsaved } from "../../lib/problems/mod.ts";
import type { BackupStatus, SwarmBackupsStatus } from "../../server/api/mod.ts";
import type { RecordState } from "./state.ts";

export const resumeAdvice =
  "Backups are held, after a restore or because another swarm has used this repository. In a rehearsal, leave them held. Only if this swarm replaces the other one, whose backups then stop: restore any volume of which weft backups ls has newer data, and run: weft backups enable";

/** The age of the last good backup, which is good only while further ones are made. */
export function backupStateOf(status: BackupStatus, nowMs: number): RecordState {
  const { savedAt, overdueAt } = status;
  const age = savedAt === null ? "none" : ageOf(Date.parse(savedAt), nowMs);
  const problem = backupProblemOf(status, nowMs);
  if (problem !== undefined)
    return { tone: problem === "overdue" ? "trouble" : "warning", text: `${age} (${problem})` };
  return { tone: savedAt === null || overdueAt === null ? "off" : "good", text: age };
}

export function backupRows({ volumes, records, intervalMs }: SwarmBackupsStatus) {
  const all = [...volumes, { name: "(records and images)", node: "", intervalMs, status: records }];
  return all.map(({ name, node, intervalMs: everyMs, status }) => {
    return { name, node, every: everyMs === null ? "left out" : intervalText(everyMs), status };
  });
}

export function backupItems({ volumes, records, prune }: SwarmBackupsStatus) {
  return [
    ...volumes,
    { name: "records and images", status: records },
    { name: "removal of expired snapshots", status: prune },
  ];
}

export function backupErrors(backups: SwarmBackupsStatus): readonly string[] {
  return backupItems(backups).flatMap(({ name, status }) => (status.error === "" ? [] : `${name}: ${status.error}`));
}

/** Lists the data that is in no kept volume. */
export function unsavedLines({ locations = [], missingNodes = [] }: SwarmBackupsStatus): readonly string[] {
  const lines = locations
    .filter(({ kind }) => kind !== "kept volume")
    .map((location) => {
      const where = location.nodes.length > 0 ? `, on ${location.nodes.join(", ")}` : "";
      return `${location.state}: ${describeData(location)}${where}`;
    });
  lines.push(...describeMissingNodes(missingNodes));
  if (locations.some(isUnsaved)) lines.push("For the steps that save such data, run: weft doctor");
  return lines;
}

export function backupSettings({ mode, repository, intervalMs, keepDays }: SwarmBackupsStatus): readonly string[] {
  const unknown = "unknown, because its secret was removed: run weft backups enable REPOSITORY --password-file FILE";
  const where = `Repository: ${repository ?? unknown}`;
  if (mode === "held") return [where, resumeAdvice];
  if (mode === "off")
    return [where, "Backups are off. Snapshots stay, and can be restored. To resume, run: weft backups enable"];
  const kept =
    keepDays === 0 ? "No snapshot is removed." : `The last 24 snapshots stay, and one a day for ${keepDays} days.`;
  return [where, `Backups are made every ${intervalText(intervalMs)}. ${kept}`];
}

function intervalText(ms: number): string {
  return formatGoDuration(ms)
    .replace(/(?<=m)0s$/, "")
    .replace(/(?<=h)0m$/, "");
}
