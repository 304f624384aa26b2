// Reads the records of a stack's releases for the leader, and notes its rollbacks in them.

import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import type { Labels } from "../../lib/base/labels/model.ts";
import { parseReleaseLabels, releaseLabels } from "../../lib/base/labels/release.ts";
import { deployLockName, failingPeriodOf, lockExpiryMs, parseReleaseProgress } from "../../lib/release-records/mod.ts";
import type { Period } from "../../lib/release-rules/mod.ts";
import type { Config, Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import {
  byName,
  configsByStack,
  type Draft,
  indexOf,
  madeIn,
  type ObjectStore,
  stackOf,
  type View,
} from "../../swarm/shared/mod.ts";

/** A failure that comes later than this after the end of an update is left to the operator. */
const watchMs = 600_000;

const unfinishedReleases = indexOf("config", ({ spec }) =>
  parseReleaseProgress(spec?.annotations?.labels ?? {}) === undefined ? [] : [""],
);

/** The configs of the service's stack. */
function configsBeside(view: View, service: Service): readonly Config[] {
  const stack = stackOf(service);
  return stack === undefined ? [] : view.find(configsByStack, stack);
}

/** Any later update or rollback gives the service another version, and takes it off this list. */
export function unfinishedUpdates(view: View, nowMs: number) {
  return view.find(unfinishedReleases, "").flatMap((release) =>
    (parseReleaseProgress(release.spec?.annotations?.labels ?? {})?.updates ?? []).flatMap(
      ({ id, version, isServer }) => {
        const service = view.get("service", id);
        if (service?.specVersion?.index !== BigInt(version) || stackOf(service) !== stackOf(release)) return [];
        // An update that replaces no task has no status.
        const { updateStatus: status } = service;
        if (status === undefined || (status.completedAt && nowMs > timestampMs(status.completedAt) + watchMs))
          return [];
        const name = deployLockName(stackOf(release) ?? "");
        const renewed = view.find(byName.config, name)[0]?.meta?.updatedAt;
        return { service, isServer, lockedMs: renewed === undefined ? 0 : timestampMs(renewed) + lockExpiryMs - nowMs };
      },
    ),
  );
}

/** When releases of the service's stack have served that `weft deploy` had failed, and left running. */
export function failingPeriodsOf(view: View, service: Service): readonly Period[] {
  return configsBeside(view, service).flatMap(({ spec, meta }) => {
    const updatedMs = meta?.updatedAt === undefined ? 0 : timestampMs(meta.updatedAt);
    return failingPeriodOf(spec?.annotations?.labels ?? {}, updatedMs) ?? [];
  });
}

/** Whether the service's last update belongs to a release that `weft rollback` has made. */
export function isRequestedRollback(view: View, service: Service): boolean {
  const msOf = (time: Timestamp | undefined) => (time === undefined ? 0 : timestampMs(time));
  const earlier = configsBeside(view, service)
    .filter(({ meta }) => msOf(meta?.createdAt) <= msOf(service.updateStatus?.startedAt))
    .map(({ spec }) => spec?.annotations?.labels ?? {});

  const numberOf = (labels: Labels) => parseReleaseLabels(labels)?.number ?? 0;
  const [newest] = earlier.sort((a, b) => numberOf(b) - numberOf(a));
  return newest?.[releaseLabels.rollback] === "true";
}

/** The ids of the services of unfinished releases that were servers before their update. */
export function serversIn(objects: ObjectStore): ReadonlySet<string> {
  const updates = unfinishedUpdates(objects, objects.nowMs);
  return new Set(updates.flatMap(({ service, isServer }) => (isServer ? service.id : [])));
}

/** Marks the releases that were completed while the service had the spec that has failed. */
export function markReleases(draft: Draft, failed: Service): void {
  for (const config of configsBeside(draft, failed)) {
    const { spec } = config;
    if (madeIn(config) < madeIn(failed)) continue;
    if (spec?.annotations === undefined || !parseReleaseLabels(spec.annotations.labels)?.isDeployed) continue;
    const labels = { ...spec.annotations.labels, [releaseLabels.rolledBack]: "true" };
    draft.put("config", { ...config, spec: { ...spec, annotations: { ...spec.annotations, labels } } });
  }
}
