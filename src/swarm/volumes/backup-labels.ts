// Reads what a service's labels say about the backups of its kept volumes.
import { posix } from "node:path";
import { EngineError } from "../../base/errors.ts";
import { parseGoDuration } from "../../base/go-values.ts";
import { getOwn } from "../../base/records.ts";
import type { ServiceSpec } from "../../wire/gen/swarm_specs_pb.ts";
import { type Mount, Mount_Type } from "../../wire/gen/swarm_types_pb.ts";
import { serviceLabels } from "../service-labels.ts";
import { keptVolumesOf, localMountsOf, plannedVolumesOf } from "./mounts.ts";

export interface BackupLabels {
  readonly isOff: boolean;
  readonly intervalMs: number | undefined;
  readonly maxPauseMs: number | undefined;
  /** A shell command that prints the volume's files as a tar. */
  readonly dump: string | undefined;
}

export const minIntervalMs = 60_000;
export const maxIntervalMs = 31 * 86_400_000;
const maxPauseMs = 3_600_000;

const { backup, backupDump, backupEvery, backupMaxPause } = serviceLabels;

/** Invalid values count as missing, because a manager of an earlier release may have accepted them. */
export function backupLabelsOf(spec: ServiceSpec | undefined): BackupLabels {
  const text = (label: string) => getOwn(spec?.annotations?.labels, label) ?? "";
  const duration = (label: string, min: number, max: number) => {
    const ms = parseGoDuration(text(label)) ?? 0;
    return ms >= min && ms <= max ? ms : undefined;
  };
  return {
    isOff: text(backup) === "off",
    intervalMs: duration(backupEvery, minIntervalMs, maxIntervalMs),
    maxPauseMs: duration(backupMaxPause, 1, maxPauseMs),
    dump: text(backupDump).trim() || undefined,
  };
}

/** Whether the user has said that a mount of a service or container needs no backup. */
export function isLeftOut(
  labels: Readonly<Record<string, string>> | undefined,
  { type, target }: Pick<Mount, "type" | "target">,
): boolean {
  if (getOwn(labels, backup) === "off") return true;
  if (type === Mount_Type.VOLUME && getOwn(labels, serviceLabels.volumes) === "ignore") return true;
  const excluded = getOwn(labels, serviceLabels.backupExclude)?.split(",") ?? [];
  return excluded.some((path) => posix.resolve("/", path.trim()) === posix.resolve("/", target));
}

/** Whether the service mounts the volume, and only at paths that need no backup. */
export function excludesVolume(spec: ServiceSpec | undefined, name: string): boolean {
  const labels = spec?.annotations?.labels;
  if (spec === undefined || getOwn(labels, serviceLabels.backupExclude) === undefined) return false;
  const mounts = localMountsOf(spec, spec.task).filter((mount) => plannedVolumesOf(spec, [mount]).includes(name));
  return mounts.length > 0 && mounts.every((mount) => isLeftOut(labels, mount));
}

/** @throws {EngineError} `invalid` if a label would have no effect. */
export function checkBackupLabels(spec: ServiceSpec): void {
  const parsed = backupLabelsOf(spec);
  const checks = [
    [backupEvery, parsed.intervalMs, "a duration from 1m to 744h"],
    [backupMaxPause, parsed.maxPauseMs, "a duration from 1ms to 1h"],
    [backupDump, parsed.dump, "a shell command"],
  ] as const;
  for (const [label, value, expected] of checks) {
    const text = getOwn(spec.annotations?.labels, label);
    if (text === undefined) continue;
    const refuse = (reason: string) => new EngineError("invalid", `label ${label}: ${reason}`);
    if (value === undefined) throw refuse(`${JSON.stringify(text)} is not ${expected}`);
    if (keptVolumesOf(spec).length === 0) {
      throw refuse(
        `only kept volumes are backed up: give the service a named volume and ${serviceLabels.volumes}=keep`,
      );
    }
    if (label === backupDump && writtenVolumesOf(spec).size !== 1) {
      throw refuse(`a dump covers one volume, but the service can write to ${writtenVolumesOf(spec).size}`);
    }
  }
}

/** The sources of the service's writable volume mounts. They may be templates. */
export function writtenVolumesOf(spec: ServiceSpec | undefined): ReadonlySet<string> {
  return new Set(localMountsOf(spec, spec?.task).flatMap(({ source, readonly }) => (readonly ? [] : source)));
}
