import type { TemplateScope } from "../../base/go-template.ts";
import type { Node, Task } from "../../wire/gen/swarm_objects_pb.ts";
import { slotName, taskName } from "../state/tasks.ts";

/** The task's node, for templates and labels. */
export interface TaskNode {
  readonly id: string;
  readonly hostname: string;
  readonly architecture: string;
  readonly os: string;
}

export function taskScope(task: Task, node: TaskNode): TemplateScope {
  return {
    fields: {
      Service: {
        ID: task.serviceId,
        Name: task.serviceAnnotations?.name ?? "",
        Labels: new Map(Object.entries(task.serviceAnnotations?.labels ?? {})),
      },
      Node: {
        ID: node.id,
        Hostname: node.hostname,
        Platform: { Architecture: node.architecture, OS: node.os },
      },
      Task: { ID: task.id, Name: taskName(task), Slot: slotName(task) },
    },
  };
}

export function taskNodeOf(nodeId: string, node: Node | undefined): TaskNode {
  const description = node?.description;
  return {
    id: nodeId,
    hostname: description?.hostname ?? "",
    architecture: description?.platform?.architecture ?? "",
    os: description?.platform?.os ?? "linux",
  };
}
