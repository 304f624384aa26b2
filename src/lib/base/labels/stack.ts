import type { Labels } from "./model.ts";

/** The label that `docker stack deploy` puts on everything that it creates. */
export const stackLabel = "com.docker.stack.namespace";
export const composeLabels = { project: "com.docker.compose.project", service: "com.docker.compose.service" } as const;

/** The stack or compose project of a service, container or network. */
export function stackOf(labels: Labels): string | undefined {
  return labels[stackLabel] ?? labels[composeLabels.project];
}
