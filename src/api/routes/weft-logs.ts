import { EngineError } from "../../base/errors.ts";
import { getOwn } from "../../base/records.ts";
import { isConnectionError, parseLoggedRequest, proxySlot } from "../../base/request-log.ts";
import { proxySetOf } from "../../http-routing/mod.ts";
import { stackLabel } from "../../swarm/mod.ts";
import type { Service } from "../../wire/gen/swarm_objects_pb.ts";
import type { Call, Reply, Route } from "../call.ts";
import type { ApiModules } from "../modules.ts";
import { jsonLine, streamRoute } from "./contract-route.ts";
import { unlessMissing } from "./remote-tasks/locate.ts";
import { drained } from "./stream-pump.ts";

export const weftLogsRoutes: readonly Route[] = [streamRoute("GET /weft/logs", { handle: stackLogs })];

function nameOf({ spec }: Service): string {
  return spec?.annotations?.name ?? "";
}

/** One request for all services, because over ssh each request is a login. */
async function stackLogs({ query, gone }: Call, { swarm }: ApiModules): Promise<Reply> {
  const control = swarm.control();
  const stack = query.text("stack");
  const services = await control.services();
  const all = services.filter(({ spec }) => getOwn(spec?.annotations?.labels, stackLabel) === stack);
  if (all.length === 0) throw new EngineError("not-found", `nothing found in stack: ${stack}`);
  const wanted = query
    .text("services")
    .split(",")
    .filter((name) => name !== "");
  const missing = wanted.find((name) => !all.some((one) => nameOf(one) === name));
  if (missing !== undefined) throw new EngineError("not-found", `service ${missing} not found`);
  const chosen = new Set(wanted.length === 0 ? all.map(nameOf) : wanted);
  const isForRequests = query.flag("requests");
  const sources = services.filter((one) => (isForRequests ? proxySetOf(one) !== undefined : chosen.has(nameOf(one))));
  if (sources.length === 0)
    throw new EngineError("not-found", "no requests are logged, because HTTP routing is not enabled");
  const names = new Map(sources.map((one) => [one.id, nameOf(one)]));
  const tail = query.integer("tail");
  const options = {
    stdout: true,
    stderr: true,
    follow: query.flag("follow"),
    tail: tail !== undefined && tail >= 0 ? tail : undefined,
    since: query.nanoTime("since"),
    removedTasks: query.flag("removed"),
  };
  // The warning about a node that may only have logs of removed tasks names no task.
  const slots = new Map([["", "?"]]);
  const slotOf = async (taskId: string) => {
    const task = await unlessMissing(control.findTask(taskId));
    const slot = task?.slot ? String(task.slot) : taskId.slice(0, 12);
    slots.set(taskId, slot);
    return slot;
  };
  return {
    kind: "stream",
    contentType: "application/json",
    run: async (out) => {
      try {
        for await (const { serviceId, taskId, time, stream, data } of control.serviceLogs(
          { serviceIds: [...names.keys()], taskIds: [] },
          options,
          gone,
        )) {
          const text = Buffer.from(data).toString();
          if (isForRequests && isConnectionError(text)) continue;
          const request = isForRequests ? parseLoggedRequest(text) : undefined;
          if (request !== undefined && !chosen.has(request.service)) continue;
          const service = request?.service ?? names.get(serviceId) ?? "";
          const slot = isForRequests ? proxySlot : (slots.get(taskId) ?? (await slotOf(taskId)));
          const line = { service, slot, taskId, time, stream, text };
          if (!out.write(jsonLine("GET /weft/logs", line))) await drained(out);
        }
      } catch (error) {
        if (!gone.aborted) throw error;
      }
    },
  };
}
