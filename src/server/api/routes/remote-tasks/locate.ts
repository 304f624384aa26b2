// Finds the task on another node that a request means. Managers assign the names and nodes of tasks. The ids of their
// containers are what nodes report, so they are not trusted to be unique.
import { unlessMissing } from "../../../../lib/api/errors.ts";
import { EngineError, hasCode } from "../../../../lib/base/errors.ts";
import type { Task } from "../../../../lib/wire/gen/swarm_objects_pb.ts";
import { allowsRemoteCommands, type Swarm, taskName } from "../../../../swarm/shared/mod.ts";
import type { ApiModules } from "../../modules.ts";

export interface RemoteTarget {
  readonly task: Task;
  /** The container or exec, as the task's node knows it. */
  readonly id: string;
}

type Modules = Pick<ApiModules, "swarm" | "containers">;

/**
 * Undefined if this node has to answer: it has such a container, or no task of a service with the label has.
 * @param isRequested whether the client has asked for tasks of all services.
 * @throws {EngineError} `conflict` if the term fits several tasks.
 */
export async function locateContainer(
  { swarm, containers }: Modules,
  { term, isRequested }: { readonly term: string; readonly isRequested: boolean },
): Promise<RemoteTarget | undefined> {
  try {
    containers.find(term);
    return undefined;
  } catch (error) {
    if (!hasCode(error, "not-found") || !swarm.info().controlAvailable) return undefined;
  }
  const tasks = await tasksCalled(swarm, term);
  const isOpen = async ({ serviceId }: Task) =>
    isRequested || allowsRemoteCommands(await unlessMissing(swarm.control().findService(serviceId)));
  if (!(await Promise.all(tasks.map(isOpen))).includes(true)) return undefined;
  const [task, another] = tasks;
  if (another !== undefined) {
    const names = tasks.map(taskName).join(", ");
    throw new EngineError("conflict", `${term} is the container of several tasks; use one of their names: ${names}`);
  }
  return task === undefined || task.nodeId === swarm.info().nodeId ? undefined : { task, id: term };
}

async function tasksCalled(swarm: Swarm, term: string): Promise<readonly Task[]> {
  // Shorter ids would hide services and volumes with names such as `db` from `docker inspect`.
  if (/^[0-9a-f]{12,64}$/.test(term)) {
    return (await swarm.control().tasks()).filter((task) => containerIdOf(task).startsWith(term));
  }
  const [, name, taskId] = /^\/?(.+\.(\w{25}))$/.exec(term) ?? [];
  const task = taskId === undefined ? undefined : await unlessMissing(swarm.control().findTask(taskId));
  return task !== undefined && taskName(task) === name && containerIdOf(task) !== "" ? [task] : [];
}

/** Empty before the task has a container, and for the network attachments of plain containers. */
export function containerIdOf({ serviceId, status }: Task): string {
  return serviceId !== "" && status?.runtimeStatus.case === "container" ? status.runtimeStatus.value.containerId : "";
}

/**
 * The id of an exec for the manager's client. It includes the task, so managers store nothing. It is hexadecimal,
 * because programs such as Portainer check that.
 */
export function remoteExecId({ task, id }: RemoteTarget): string {
  return `${id}${Buffer.from(task.id).toString("hex")}`;
}

/** Undefined unless `remoteExecId` has made the id, and the task still exists. */
export async function locateExec({ swarm }: Modules, term: string): Promise<RemoteTarget | undefined> {
  const [, id, taskId = ""] = /^([0-9a-f]{64})([0-9a-f]{50})$/.exec(term) ?? [];
  if (id === undefined || !swarm.info().controlAvailable) return undefined;
  const task = await unlessMissing(swarm.control().findTask(Buffer.from(taskId, "hex").toString()));
  return task && { task, id };
}
