// Chooses a service's value of `weft.volumes`. With compose a volume has its data wherever the container runs. In a swarm
// the task must wait for the volume's node.
import { readLabel } from "../../base/labels/read.ts";
import type { ComposeService, Project } from "../compose/model.ts";
import {
  cleanPath,
  contentImageOf,
  holdsData,
  isSharedVolume,
  type Labels,
  type Mount,
  type Translation,
} from "./model.ts";
import { replicasOf } from "./scheduling.ts";

export interface VolumeUse {
  readonly labels: Labels;
  /** Whether the manager stops a task before its successor starts, whatever the order of updates. */
  readonly hasOneWriter: boolean;
}

const shareAdvice =
  "if several tasks may use it at once, as with uploads but not with a database, list its path in the label weft.volumes.shared";

export function translateVolumeUse(
  {
    service,
    mounts,
    isJob,
  }: { readonly service: ComposeService; readonly mounts: readonly Mount[]; readonly isJob: boolean },
  { project, refuse, note }: Translation,
): VolumeUse {
  const local = localMountsOf(mounts, project);
  const chosen = chosenValueOf(service);
  const listed = sharedPathsOf(service);
  if (chosen !== undefined && listed !== undefined)
    refuse("labels", `weft.volumes.shared would have no effect: remove weft.volumes=${chosen}`);
  if (local.length === 0 || service.deploy?.mode?.startsWith("global") === true) {
    return { labels: chosen === undefined ? {} : { "weft.volumes": chosen }, hasOneWriter: false };
  }
  const othersOn = (mount: Mount) => otherUsersOf(mount, { service, project });
  const onlyReads = !mounts.some(holdsData);
  const readsShared = onlyReads && local.every((mount) => othersOn(mount).some(({ sharesIt }) => sharesIt));
  const isCovered = (mount: Mount) =>
    listed !== undefined && (!holdsData(mount) || listed.includes(cleanPath(mount.Target)));
  // All replicas would use this volume, and the list does not allow that.
  const common = local.find((mount) => !mount.Source?.includes(".Task.Slot") && !isCovered(mount));
  const value = chosen ?? (readsShared || (listed !== undefined && common === undefined) ? "share" : "keep");
  const hasReplicas = replicasOf(service) > 1;

  if (common !== undefined && chosen === undefined && value === "keep") {
    const writers = new Set(local.flatMap(othersOn).flatMap(({ name, isWriter }) => (isWriter ? name : [])));
    const mayBeShared =
      onlyReads || listed !== undefined || service.deploy?.update_config?.order === "start-first" || writers.size > 0;
    if (hasReplicas) {
      const remedy =
        contentImageOf(common) === undefined
          ? "put {{.Task.Slot}} into the volume's name"
          : "mount its folder with :ro everywhere";
      refuse("volumes", `replicas on several nodes cannot share ${common.Source}: ${remedy}; or, ${shareAdvice}`);
    } else if (mayBeShared && !isJob) {
      // A reader gets the label from the writers, which would otherwise still stop first.
      const place = onlyReads && writers.size > 0 ? ` on ${[...writers].join(", ")}` : "";
      note("volumes", `it stops before it is replaced, because of ${common.Source}; ${shareAdvice}${place}`);
    }
  } else if (common !== undefined && value === "ignore" && hasReplicas) {
    note(
      "volumes",
      `each node has its own ${common.Source}, so replicas see different files; remove weft.volumes and, ${shareAdvice}`,
    );
  }
  const labels = { "weft.volumes": value };
  return { labels, hasOneWriter: value !== "ignore" && !local.every((mount) => isSharedVolume(mount, labels)) };
}

/** The mounts of volumes that are on one node. */
export function localMountsOf(mounts: readonly Mount[], project: Project): readonly Mount[] {
  const remote = [...project.volumes.values()].filter(
    ({ driver = "local", driver_opts: options }) =>
      driver !== "local" || /^(?:nfs4?|cifs|tmpfs)$/.test(options?.["type"] ?? ""),
  );
  return mounts.filter(
    ({ Type, Source }) => Type === "volume" && Source !== undefined && !remote.some(({ name }) => name === Source),
  );
}

function chosenValueOf({ labels, deploy }: ComposeService): string | undefined {
  return readLabel(deploy?.labels, "weft.volumes") ?? readLabel(labels, "weft.volumes");
}

function sharedPathsOf({ labels, deploy }: ComposeService): readonly string[] | undefined {
  return readLabel({ ...labels, ...deploy?.labels }, "weft.volumes.shared")?.map(cleanPath);
}

/** The other services that the file gives the same volume or folder. */
function otherUsersOf(
  { Target }: Mount,
  { service, project }: { readonly service: ComposeService; readonly project: Project },
) {
  const source = service.volumes?.find(({ target }) => target === Target)?.source;
  return [...project.services].flatMap(([name, other]) =>
    (other.volumes ?? [])
      .filter((mount) => other !== service && source !== undefined && mount.source === source)
      .map((mount) => ({
        name,
        sharesIt: chosenValueOf(other) === "share" || sharedPathsOf(other)?.includes(cleanPath(mount.target ?? "")),
        isWriter: mount.read_only !== true,
      })),
  );
}
