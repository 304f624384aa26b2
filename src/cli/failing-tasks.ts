// A task in a crash loop is running between its crashes, so its state alone says too little.
import type { ListedTask } from "../api/mod.ts";
import { shell } from "../base/foreign-text.ts";

type CountedTask = Pick<ListedTask, "service" | "recentFailures">;

export function keepsFailing({ recentFailures }: CountedTask): boolean {
  return recentFailures > 1;
}

/** @returns a line for each service with a task that keeps failing. */
export function describeFailingTasks(tasks: readonly CountedTask[]): readonly string[] {
  const services = new Set(tasks.filter(keepsFailing).map(({ service }) => service));
  return [...services].map(
    (service) => `tasks of ${service} have failed repeatedly: see '${shell`docker service logs --tail 50 ${service}`}'`,
  );
}
