import type { Call, Reply } from "../../../lib/api/call.ts";
import { invalid, messageOf } from "../../../lib/base/errors.ts";
import type { ApiModules, Route } from "../modules.ts";

export const containerWaitRoutes: readonly Route[] = [{ method: "POST", path: "/containers/{id}/wait", handle: wait }];

const conditions = ["not-running", "next-exit", "removed"] as const;

/**
 * Waits for a container's end. The CLI sends `wait` before `start`, and starts the container once it has the response
 * headers. So the waiting begins first, then the headers are sent, and the body follows at the end.
 */
function wait(call: Call, modules: ApiModules): Reply {
  const requested = call.query.text("condition") || "not-running";
  const condition = conditions.find((name) => name === requested);
  if (condition === undefined) throw invalid(`invalid condition: ${JSON.stringify(requested)}`);
  const record = modules.containers.find(call.params["id"] ?? "");
  const exit = modules.containers.wait(record.id, condition, call.gone).then(
    (code) => ({ StatusCode: code }),
    (error: unknown) => ({ StatusCode: -1, Error: { Message: messageOf(error) } }),
  );
  return {
    kind: "stream",
    contentType: "application/json",
    run: async (out) => {
      out.write(`${JSON.stringify(await exit)}\n`);
    },
  };
}
