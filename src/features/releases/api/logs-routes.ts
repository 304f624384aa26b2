import type { Writable } from "node:stream";
import { deliver } from "../../../lib/api/backpressure.ts";
import type { Call, Reply, RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { unlessMissing } from "../../../lib/api/errors.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { isConnectionError, parseLoggedRequest, proxySlot } from "../../../lib/base/request-log.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import { nameOfService } from "../../../swarm/shared/mod.ts";
import { proxySetOf } from "../../http-routing/mod.ts";
import type { deployOperations } from "./contract.ts";

const { jsonLine, streamRoute } = contractRoutes<typeof deployOperations, RouteModules>();

export const logsRoutes: readonly RouteFor<RouteModules>[] = [streamRoute("GET /weft/logs", { handle: stackLogs })];

/** The services of the stack that are among `names`, which are separated by commas. No name means all. */
function chooseServices(
  services: readonly Service[],
  { stack, names }: { readonly stack: string; readonly names: string },
): ReadonlySet<string> {
  const inStack = services
    .filter(({ spec }) => getOwn(spec?.annotations?.labels, stackLabel) === stack)
    .map(nameOfService);
  if (inStack.length === 0) throw new EngineError("not-found", `nothing found in stack: ${stack}`);

  const wanted = names.split(",").filter((name) => name !== "");
  const missing = wanted.find((name) => !inStack.includes(name));
  if (missing !== undefined) throw new EngineError("not-found", `service ${missing} not found`);
  return new Set(wanted.length === 0 ? inStack : wanted);
}

/** One request for all services, because over ssh each request is a login. */
async function stackLogs({ query, gone }: Call, { swarm }: RouteModules): Promise<Reply> {
  const control = swarm.control();
  const stack = query.text("stack");
  const services = await control.services();
  const chosen = chooseServices(services, { stack, names: query.text("services") });

  const isForRequests = query.flag("requests");
  const sources = services.filter((one) =>
    isForRequests ? proxySetOf(one) !== undefined : chosen.has(nameOfService(one)),
  );
  if (sources.length === 0) {
    throw new EngineError("not-found", "no requests are logged, because HTTP routing is not enabled");
  }

  const names = new Map(sources.map((one) => [one.id, nameOfService(one)]));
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

  /** The service that a line is shown for; undefined if it is left out. */
  const serviceOf = (text: string, serviceId: string): string | undefined => {
    const source = names.get(serviceId) ?? "";
    if (!isForRequests) return source;
    if (isConnectionError(text)) return undefined;

    const request = parseLoggedRequest(text);
    if (request === undefined) return source;
    return chosen.has(request.service) ? request.service : undefined;
  };

  const writeLines = async (out: Writable) => {
    const selector = { serviceIds: [...names.keys()], taskIds: [] };
    for await (const { serviceId, taskId, time, stream, data } of control.serviceLogs(selector, options, gone)) {
      const text = Buffer.from(data).toString();
      const service = serviceOf(text, serviceId);
      if (service === undefined) continue;

      const slot = isForRequests ? proxySlot : (slots.get(taskId) ?? (await slotOf(taskId)));
      const line = { service, slot, taskId, time, stream, text };
      if (!(await deliver(out, jsonLine("GET /weft/logs", line)))) return;
    }
  };

  return {
    kind: "stream",
    contentType: "application/json",
    run: async (out) => {
      try {
        await writeLines(out);
      } catch (error) {
        if (!gone.aborted) throw error;
      }
    },
  };
}
