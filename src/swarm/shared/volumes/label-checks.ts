// Refuses or warns about settings that do not protect a service's volumes as they seem to.

import { EngineError } from "../../../lib/base/errors.ts";
import { labelNamesOf, readLabel } from "../../../lib/base/labels/read.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { unadoptedLabelWarnings } from "../adopted-labels.ts";
import { runsAtMostOne } from "../at-most-one.ts";
import {
  boundVolumesOf,
  exampleTask,
  exampleTasks,
  hasKeepLabel,
  isShared,
  keepsVolumes,
  keptVolumesOf,
  localMountsOf,
  slotCountOf,
  stableName,
  startsFirst,
  volumesLabel,
} from "./mounts.ts";

const backupLabels = labelNamesOf("service").filter((name) => name.startsWith("weft.backup"));

/** @throws {EngineError} `invalid` if the service's label asks for what cannot be enforced. */
export function checkVolumesLabel(spec: ServiceSpec): void {
  if (!hasKeepLabel(spec)) return;
  const refuse = (reason: string) => new EngineError("invalid", `label ${volumesLabel}: ${reason}`);
  const tasks = exampleTasks(spec);
  for (const { source } of localMountsOf(spec, spec.task)) {
    const cannot = `cannot keep volume ${JSON.stringify(source)}`;
    const names = tasks.map((task) => stableName(source, task));
    if (names.includes(undefined)) {
      throw refuse(`${cannot}: it needs a valid name that is the same on every node and for each task of a slot`);
    }
    const expected = isShared(source, { spec, task: exampleTask(spec) }) ? 1 : names.length;
    if (new Set(names).size !== expected) {
      const own = JSON.stringify(`${source}-{{.Task.Slot}}`);
      const share = `if they may all write to one, as with uploads, set ${volumesLabel}=share`;
      throw refuse(`${cannot} for ${slotCountOf(spec)} replicas: give each its own, such as ${own}; ${share}`);
    }
  }
}

/** Warnings about settings that do not protect the service's data as they seem to. */
export function serviceVolumeWarnings(spec: ServiceSpec | undefined): readonly string[] {
  if (spec === undefined) return [];
  const labels = spec.annotations?.labels;
  const misplaced = unadoptedLabelWarnings(spec, [
    volumesLabel,
    "weft.volumes.group",
    "weft.at-most-one",
    ...backupLabels,
  ]);
  // `weft deploy` would have set the label that counts.
  const isListIgnored =
    keepsVolumes(spec) && !hasKeepLabel(spec) && readLabel(labels, "weft.volumes.shared") !== undefined;
  const ignored = isListIgnored ? [`label weft.volumes.shared is only for weft deploy: set ${volumesLabel}=share`] : [];
  return [...misplaced, ...ignored, ...(hasKeepLabel(spec) ? keepWarnings(spec) : startFirstWarnings(spec))];
}

function keepWarnings(spec: ServiceSpec): readonly string[] {
  if (slotCountOf(spec) === undefined) return [`label ${volumesLabel} has no effect on a global service`];
  if (keptVolumesOf(spec).length > 0) return [];
  const hint = "; for data in a bind mount or share, use weft.at-most-one=true";
  return [
    `label ${volumesLabel} has no effect: the service has no local volume with a name${runsAtMostOne(spec.annotations) ? "" : hint}`,
  ];
}

function startFirstWarnings(spec: ServiceSpec): readonly string[] {
  if (!startsFirst(spec) || runsAtMostOne(spec.annotations)) return [];
  const task = exampleTask(spec);
  const bound = boundVolumesOf(spec, task);
  const reason = `which damages most databases: use stop-first, or the label ${volumesLabel}=keep`;
  return localMountsOf(spec, spec.task)
    .filter(({ source, readonly }) => !readonly && bound.includes(stableName(source, task) ?? ""))
    .map(({ source }) => `with start-first two tasks write to volume "${source}" during an update, ${reason}`);
}
