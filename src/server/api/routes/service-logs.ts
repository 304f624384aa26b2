import type { LogLine } from "../../../core/engine/mod.ts";
import type { Call, Reply } from "../../../lib/api/call.ts";
import type { TaskSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { ServiceLogLine } from "../../../swarm/shared/mod.ts";
import type { ApiModules, Route } from "../modules.ts";
import { logOptionsOf, logReply } from "./log-lines.ts";

export const serviceLogsRoutes: readonly Route[] = [
  { method: "GET", path: "/services/{id}/logs", handle: serviceLogs },
  { method: "GET", path: "/tasks/{id}/logs", handle: taskLogs },
];

async function serviceLogs(call: Call, modules: ApiModules): Promise<Reply> {
  const options = logOptionsOf(call);
  const control = modules.swarm.control();
  const { id, spec } = await control.findService(call.params["id"] ?? "");
  const lines = control.serviceLogs({ serviceIds: [id], taskIds: [] }, options, call.gone);
  return logReply(call, withTasks(lines), isTty(spec?.task));
}

async function taskLogs(call: Call, modules: ApiModules): Promise<Reply> {
  const options = logOptionsOf(call);
  const control = modules.swarm.control();
  const { id, spec } = await control.findTask(call.params["id"] ?? "");
  const lines = control.serviceLogs({ serviceIds: [], taskIds: [id] }, options, call.gone);
  return logReply(call, withTasks(lines), isTty(spec));
}

function isTty(spec: TaskSpec | undefined): boolean {
  return spec?.runtime.case === "container" && spec.runtime.value.tty;
}

/** compat: the details say which task a line belongs to. The CLI reads the names of the task and node from them. */
async function* withTasks(lines: AsyncIterable<ServiceLogLine>): AsyncGenerator<readonly LogLine[]> {
  for await (const line of lines) {
    const task = {
      "com.docker.swarm.node.id": line.nodeId,
      "com.docker.swarm.service.id": line.serviceId,
      "com.docker.swarm.task.id": line.taskId,
    };
    yield [{ ...line, attributes: { ...line.attributes, ...task } }];
  }
}
