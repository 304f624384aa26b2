// `weft deploy` adopts the anonymous volumes of running tasks by mounting them by their names. Earlier versions have
// written that data, so they get the same mounts: a rollback or a fallback would otherwise start with empty volumes. Pure.
import { posix } from "node:path";
import { marksImageVolume } from "../../../lib/base/labels/generated.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { type Mount, Mount_Type } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { volumesLabel } from "./mounts.ts";

const anonymousName = /[0-9a-f]{64}/;

/** The earlier spec with the volumes that `adopter` has adopted, and with the settings that keep them. */
export function withAdoptedVolumes(earlier: ServiceSpec, adopter: ServiceSpec): ServiceSpec {
  const { task, annotations } = earlier;
  if (task?.runtime.case !== "container" || adopter.task?.runtime.case !== "container") return earlier;

  const container = task.runtime.value;
  const occupied = new Set(container.mounts.filter((mount) => !isAnonymous(mount)).map(pathOf));
  const adopted = adopter.task.runtime.value.mounts.filter((mount) => isAdopted(mount) && !occupied.has(pathOf(mount)));
  if (adopted.length === 0) return earlier;

  const paths = new Set(adopted.map(pathOf));
  const mounts = [...container.mounts.filter((mount) => !paths.has(pathOf(mount))), ...adopted];
  const { [volumesLabel]: _earlierUse, ...labels } = annotations?.labels ?? {};
  const use = adopter.annotations?.labels[volumesLabel];
  return {
    ...earlier,
    annotations: annotations && {
      ...annotations,
      labels: use === undefined ? labels : { ...labels, [volumesLabel]: use },
    },
    task: { ...task, runtime: { case: "container", value: { ...container, mounts } } },
    update: earlier.update && { ...earlier.update, order: adopter.update?.order ?? earlier.update.order },
    rollback: earlier.rollback && { ...earlier.rollback, order: adopter.rollback?.order ?? earlier.rollback.order },
  };
}

function isAnonymous({ type, source }: Mount): boolean {
  return type === Mount_Type.VOLUME && source === "";
}

function isAdopted({ source, volumeOptions }: Mount): boolean {
  return marksImageVolume(volumeOptions?.labels) && anonymousName.test(source);
}

function pathOf({ target }: Mount): string {
  return posix.resolve("/", target);
}
