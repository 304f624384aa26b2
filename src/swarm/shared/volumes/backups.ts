// Which volumes are backed up, and how recent their backups are. The schedule and all reports read this.

import { createHash } from "node:crypto";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import type { VolumeIdentity } from "../../../core/engine/mod.ts";
import type { Service, WeftVolume } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeStatus_State } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { runsWeft } from "../node-release.ts";
import {
  type BackupResult,
  type BackupSettings,
  backupResultOf,
  backupSettingsOf,
  resultNameOf,
} from "../resources/backups.ts";
import { stackOf } from "../service-labels.ts";
import type { View } from "../state/objects.ts";
import { isOneOff } from "../state/one-off.ts";
import { releasesByStack } from "../state/releases.ts";
import { nameOfService } from "../state/tasks.ts";
import { backupLabelsOf, excludesVolume, writtenVolumesOf } from "./backup-labels.ts";
import { claimOn, dataProblemOf, hasIdentityOf } from "./claims.ts";
import { bindingsAt, copyOn, describeLocation, hostnameIn, keepsVolume, volumeRecordOf } from "./locations.ts";
import { boundVolumesOf, hasKeepLabel, keptVolumesOf } from "./mounts.ts";
import { saveOrderOf } from "./save-order.ts";

/** Something that the leader does at an interval. */
export interface BackupItem {
  /** The name of its result. */
  readonly key: string;
  /** Undefined if a label leaves it out, or nothing is to be done. */
  readonly intervalMs: number | undefined;
  readonly revision: string;
  readonly result: BackupResult | undefined;
  readonly status: BackupStatus;
}

export interface BackupStatus {
  /** The time of the data in the last good snapshot. */
  readonly savedAt: string | null;
  /** From this time on it is overdue. Null if no backup is expected. */
  readonly overdueAt: string | null;
  /** Why the next backup cannot be made, or why the last one failed. */
  readonly error: string;
}

export interface BackupVolume extends BackupItem {
  readonly name: string;
  readonly nodeId: string;
  readonly node: string;
  readonly identity: VolumeIdentity | undefined;
  /** The names of the services that keep it. */
  readonly services: readonly string[];
  /** Those of them that can write. Volumes with a common writer are saved at one moment. */
  readonly writers: readonly string[];
  readonly stack: string | undefined;
  /** The number of the stack's last successful release. */
  readonly release: number | undefined;
  /** In a stack's round, volumes with a lower number are saved first. */
  readonly order: number;
  readonly maxPauseMs: number | undefined;
  readonly dump: { readonly serviceId: string; readonly command: string } | undefined;
  /** Whether its node has reported the copy with this identity. */
  readonly hasData: boolean;
  /** Whether `status.error` says why there is no attempt. */
  readonly cannotBeSaved: boolean;
}

export interface BackupOverview {
  readonly settings: BackupSettings;
  readonly volumes: readonly BackupVolume[];
  readonly records: BackupItem;
  readonly prune: BackupItem;
}

const pruneIntervalMs = 86_400_000;
/** A backup is overdue after two intervals and this time, so one may fail and the next be slow. */
const graceMs = 600_000;

/** Undefined if backups were never enabled. */
export function backupOverviewOf(view: View): BackupOverview | undefined {
  const settings = backupSettingsOf(view);
  if (settings === undefined) return undefined;
  const volumes = backupVolumesOf(view);
  const item = (key: string, intervalMs: number | undefined, revision: string) =>
    itemOf(view, { key, intervalMs, revision, sinceMs: settings.sinceMs });
  return {
    settings,
    volumes,
    records: item("records", settings.intervalMs, recordsRevisionOf(view, volumes)),
    prune: item("prune", settings.keepDays > 0 ? pruneIntervalMs : undefined, ""),
  };
}

/** Each copy in which a service keeps its data. */
export function backupVolumesOf(view: View): readonly BackupVolume[] {
  const settings = backupSettingsOf(view);
  if (settings === undefined) return [];
  const all = view.list("service").filter(({ spec }) => !isOneOff(spec?.annotations));
  const byName = new Map(all.map((service) => [nameOfService(service), service]));
  const releases = releasesByStack(view.list("config"));
  return view.list("volume").flatMap((volume) => {
    const record = volumeRecordOf(view, volume.id);
    return [...new Set(record.bindings.flatMap(({ location }) => location?.nodeId ?? []))].flatMap((nodeId) => {
      const services = bindingsAt(record, nodeId)
        .flatMap(({ service, rivalNodeIds }) => (rivalNodeIds.length > 0 ? [] : (byName.get(service) ?? [])))
        .filter(({ spec }) => keepsVolume(spec, { name: volume.id, record }))
        // A mounted share or directory cannot be saved, which is an error only if the user has asked for it.
        .filter(({ spec }) => hasKeepLabel(spec) || copyOn(record, nodeId)?.isMounted !== true);
      return services.length === 0 ? [] : backupVolumeOf(view, { settings, releases, volume, nodeId, services });
    });
  });
}

interface KeptCopy {
  readonly settings: BackupSettings;
  readonly releases: ReturnType<typeof releasesByStack>;
  readonly volume: WeftVolume;
  readonly nodeId: string;
  readonly services: readonly Service[];
}

function backupVolumeOf(view: View, { settings, releases, volume, nodeId, services }: KeptCopy): BackupVolume {
  const [name, record] = [volume.id, volumeRecordOf(view, volume.id)];
  const claim = claimOn({ name, record }, nodeId);
  const { identity } = claim;
  const wanting = services
    .map((one) => ({ ...backupLabelsOf(one.spec), service: one }))
    .filter(({ isOff, service }) => !isOff && !excludesVolume(service.spec, name));
  const intervals = wanting.map(({ intervalMs }) => intervalMs ?? settings.intervalMs);
  const pauses = wanting.flatMap(({ maxPauseMs }) => maxPauseMs ?? []);
  const writers = services.filter((service) => writesTo(view, service, name));
  const dumping = wanting.find(({ dump, service }) => dump !== undefined && writers.includes(service));
  const changes = [volume.meta?.createdAt, ...services.map(({ meta }) => meta?.updatedAt)];
  const [stack] = [...writers, ...services].flatMap((service) => stackOf(service) ?? []);
  const release = releases.get(stack)?.deployed;
  const item = itemOf(view, {
    key: resultNameOf(name, identity?.id ?? nodeId),
    intervalMs: intervals.length === 0 ? undefined : Math.min(...intervals),
    revision: `${identity?.generation} ${settings.epoch}${release ? ` ${release.id}` : ""}`,
    sinceMs: Math.max(settings.sinceMs, ...changes.flatMap((time) => (time === undefined ? [] : timestampMs(time)))),
  });
  const blocker = item.status.overdueAt === null ? undefined : blockerOf(view, name, nodeId);
  return {
    ...item,
    status: { ...item.status, error: blocker ?? item.status.error },
    name,
    nodeId,
    node: hostnameIn(view, record, nodeId),
    identity: identity && { id: identity.id, generation: identity.generation },
    services: services.map(nameOfService),
    writers: writers.map(nameOfService),
    stack,
    release: release?.number,
    order: saveOrderOf(writers),
    maxPauseMs: pauses.length === 0 ? undefined : Math.min(...pauses),
    dump: dumping?.dump === undefined ? undefined : { serviceId: dumping.service.id, command: dumping.dump },
    hasData: view.get("node", nodeId) !== undefined && hasIdentityOf(claim, copyOn(record, nodeId)),
    cannotBeSaved: blocker !== undefined,
  };
}

/** With templates in its mounts, a service that writes to any volume counts for all of its volumes. */
function writesTo(view: View, { id, spec }: Service, name: string): boolean {
  const written = writtenVolumesOf(spec);
  if (spec === undefined || written.has(name)) return written.has(name);
  if (![...written].some((source) => source.includes("{{"))) return false;
  const ofTasks = () => view.tasksOf("service", id).some((task) => boundVolumesOf(spec, task).includes(name));
  return keptVolumesOf(spec).includes(name) || ofTasks();
}

function blockerOf(view: View, name: string, nodeId: string): string | undefined {
  const [node, record] = [view.get("node", nodeId), volumeRecordOf(view, name)];
  const [where, copy] = [describeLocation(view, record, nodeId), copyOn(record, nodeId)];
  if (node?.status?.state !== NodeStatus_State.READY) return `the volume is on ${where}`;
  if (!runsWeft(node)) return `the volume is on ${where}, which runs dockerd`;
  if (copy?.isMounted === true) {
    return "the volume mounts a directory or device: back that up yourself, and set the label weft.backup=off";
  }
  const isIdentified = hasIdentityOf(claimOn({ name, record }, nodeId), copy);
  return dataProblemOf(view, { name, record }, nodeId) ?? (isIdentified ? undefined : "the volume has no identity yet");
}

/** @param sinceMs when the first backup became possible at the latest. */
function itemOf(
  view: View,
  { sinceMs, ...item }: Pick<BackupItem, "key" | "intervalMs" | "revision"> & { readonly sinceMs: number },
): BackupItem {
  const result = backupResultOf(view, item.key);
  const isExpected = backupSettingsOf(view)?.mode === "on" && item.intervalMs !== undefined;
  // A prune waits for a day after new settings.
  const fromMs = Math.max(trustedSaveMs(result) ?? sinceMs, item.key === "prune" ? sinceMs : 0);
  const overdueMs = fromMs + 2 * (item.intervalMs ?? 0) + graceMs;
  const status = {
    savedAt: result?.savedAtMs === undefined ? null : new Date(result.savedAtMs).toISOString(),
    overdueAt: isExpected ? new Date(overdueMs).toISOString() : null,
    error: isExpected ? (result?.error ?? "") : "",
  };
  return { ...item, result, status };
}

/** A snapshot is not newer than the last attempt, unless the clock was set back. After a failure its age is unknown. */
function trustedSaveMs(result: BackupResult | undefined): number | undefined {
  if (result?.savedAtMs === undefined || result.savedAtMs <= result.attemptedAtMs) return result?.savedAtMs;
  return result.failures === 0 ? result.attemptedAtMs : undefined;
}

/** Changes with what users deploy and with the places of volumes, but not with tasks. */
function recordsRevisionOf(view: View, volumes: readonly BackupVolume[]): string {
  const parts = [
    String(backupSettingsOf(view)?.epoch),
    ...view.list("service").map(({ id, specVersion }) => `${id} ${specVersion?.index}`),
    ...(["secret", "config", "network", "node"] as const).flatMap((kind) => view.list(kind).map(({ id }) => id)),
    ...volumes.map(({ key, revision }) => `${key} ${revision}`),
  ];
  return createHash("sha256")
    .update(parts.sort((a, b) => (a < b ? -1 : 1)).join("\n"))
    .digest("hex")
    .slice(0, 16);
}
