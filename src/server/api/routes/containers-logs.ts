import type { Call, Reply } from "../../../lib/api/call.ts";
import type { ApiModules, Route } from "../modules.ts";
import { logOptionsOf, logReply } from "./log-lines.ts";

export const containerLogsRoutes: readonly Route[] = [{ method: "GET", path: "/containers/{id}/logs", handle: logs }];

function logs(call: Call, modules: ApiModules): Reply {
  const { query } = call;
  const options = logOptionsOf(call);
  const record = modules.containers.find(call.params["id"] ?? "");
  // compat: 0 means "no end" here, unlike in `events`.
  const until = query.text("until") === "0" ? undefined : query.nanoTime("until");
  return logReply(call, modules.containers.logs(record.id, { ...options, until }, call.gone), record.spec.tty);
}
