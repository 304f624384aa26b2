import type { Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { isIdle, taskName } from "../../../swarm/shared/mod.ts";

/**
 * During a blue-green update, `web` and `web.1` match tasks of two releases, and only one of them has clients. Pure.
 * @returns the name of the task to test instead of `found`, if that is idle.
 */
export function servingInstead(
  { term, found }: { readonly term: string; readonly found: string },
  service: Service,
  tasks: readonly Task[],
): string | undefined {
  if (!tasks.some((task) => taskName(task) === found && isIdle(service, task))) return undefined;
  return servingTasks(service, tasks)
    .map(taskName)
    .find((name) => name.startsWith(`${term}.`));
}

/** The tasks that get the service's traffic. Pure. */
export function servingTasks(service: Service, tasks: readonly Task[]): readonly Task[] {
  return tasks
    .filter(({ status, desiredState }) => status?.state === TaskState.RUNNING && desiredState <= TaskState.RUNNING)
    .filter((task) => !isIdle(service, task));
}
