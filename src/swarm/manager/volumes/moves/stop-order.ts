// An application finishes its requests and jobs while it shuts down, and needs its database for that. Pure.
import type { Task } from "../../../../lib/wire/gen/swarm_objects_pb.ts";
import type { View } from "../../../shared/state/objects.ts";
import { neededBy } from "../../orchestrator/boot-order.ts";
import { usesResources } from "../../scheduler/nodes.ts";

/** The tasks whose service no other of these tasks needs. Services that need each other stop together. */
export function firstToStop(view: View, tasks: readonly Task[]): readonly Task[] {
  const nameOf = ({ serviceAnnotations }: Task) => serviceAnnotations?.name ?? "";
  const needs = new Map<string, Set<string>>();
  for (const task of tasks.filter(usesResources)) {
    const service = view.get("service", task.serviceId);
    needs.set(nameOf(task), new Set(service === undefined ? [] : neededBy(service)));
  }

  // A service also needs all that its needed services need. The loop visits the names that it adds.
  for (const needed of needs.values()) {
    for (const name of needed) for (const further of needs.get(name) ?? []) needed.add(further);
  }

  const mustWait = (name: string) =>
    needs.entries().some(([other, needed]) => needed.has(name) && needs.get(name)?.has(other) !== true);
  return tasks.filter((task) => !mustWait(nameOf(task)));
}
