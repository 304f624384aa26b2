import type { TaskCalls } from "../../../../lib/wire/gen/node_tasks_pb.ts";
import type { NodeHandlers } from "../../../../swarm/shared/mod.ts";
import type { ApiModules } from "../../modules.ts";
import { Router } from "../../router.ts";
import { allRoutes } from "../all.ts";
import { measureTasks } from "./measure.ts";
import { serveForwarded } from "./serve.ts";

/** This node's side of managers' calls about its tasks. */
export function taskHandlers(modules: ApiModules): NodeHandlers<typeof TaskCalls> {
  const router = new Router(allRoutes(modules.features));
  return {
    forward: (requests, signal) => serveForwarded({ modules, router }, requests, signal),
    measureTasks: async ({ taskIds }, signal) => ({ tasks: await measureTasks(modules, taskIds, signal) }),
  };
}
