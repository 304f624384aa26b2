import type { ContainerRecord, TaskContainers } from "../../../core/engine/mod.ts";
import { ifNotFound } from "../../../lib/base/errors.ts";
import type { Features } from "../../shared/feature.ts";
import { preparedByFeature, taskIdentity, taskLabel } from "./task-container.ts";
import type { StoredTask } from "./task-records.ts";

/**
 * Notes which containers belong to tasks, after an update from release 0.1.0. That release recognised them by
 * labels, which every image can have. Here this node's records of its tasks decide. Any other container stays a plain
 * one, whatever its labels say.
 */
export async function adoptContainers(
  containers: Pick<TaskContainers, "list" | "adopt">,
  stored: readonly StoredTask[],
  features: Features,
): Promise<void> {
  const plain = containers.list().filter(({ spec }) => spec.task === undefined);
  for (const one of stored) {
    const found = plain.find((record) => isOf(one, record));
    if (found === undefined) continue;
    await containers
      .adopt(found.id, taskIdentity(one.task, preparedByFeature(one.task, features)))
      .catch(ifNotFound(undefined));
  }
}

function isOf({ task, status }: StoredTask, { id, spec }: ContainerRecord): boolean {
  const { runtimeStatus } = status;
  const known = runtimeStatus.case === "container" ? runtimeStatus.value.containerId : "";
  if (known !== "") return id === known;
  // A container's id is stored when it is started. Before that its place on a network identifies it, which no user can
  // request.
  return spec.labels[taskLabel] === task.id && spec.endpoints.some((at) => at.task?.serviceId === task.serviceId);
}
