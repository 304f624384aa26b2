// Decides which of a service's two releases gets this node's traffic during a blue-green update. Pure.
import type { BlueGreenSettings } from "../service-settings.ts";
import type { RemoteName } from "../swarm.ts";

/** A `candidate` is of the new release before the switch. A `standby` task is of the previous release after it. */
export type IdleRole = "candidate" | "standby";

/** Docker's gossip has no field for it, but a task's container is called SERVICE.SLOT.ID. */
export function taskIdOf({ name }: Pick<RemoteName, "name">): string {
  return name.slice(name.lastIndexOf(".") + 1);
}

/**
 * The roles of the tasks that get no traffic, by their ids. While the chosen release has no task, the other one serves,
 * and that needs no manager.
 * @param usable the ids of the tasks that could take connections.
 */
export function idleTasks(usable: readonly string[], settings: BlueGreenSettings): ReadonlyMap<string, IdleRole> {
  const previous = new Set(settings.previousTasks);
  const idle = usable.filter((id) => previous.has(id) === settings.isSwitched);
  const role = settings.isSwitched ? "standby" : "candidate";
  return new Map(idle.length === usable.length ? [] : idle.map((id) => [id, role]));
}
