import type { Node, Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { isProxyTask } from "../proxy-service.ts";

/** Whether the task is an HTTP proxy from before an upgrade of its node. */
export function isOutdatedProxy(service: Service, node: Node | undefined, task: Task): boolean {
  if (service.spec?.mode.case !== "global") return false;
  const version = node?.description?.weftProxyVersion ?? "";
  return version !== "" && version !== task.weftProxyVersion && isProxyTask(task);
}
