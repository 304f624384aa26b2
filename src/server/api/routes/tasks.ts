// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { Node, Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { differsFromService } from "../../../swarm/manager/mod.ts";
import { isCurrentTask, isGivenUp, isIdle, isLive, type ServiceRecords } from "../../../swarm/shared/mod.ts";
import { Filters } from "../filters.ts";
import { ShapedList } from "../json-response.ts";
import type { ApiModules, Route } from "../modules.ts";
import { taskWithLocalIds } from "../shapes/local-network-ids.ts";
import { stateOf, taskJson } from "../shapes/task.ts";

export const taskRoutes: readonly Route[] = [
  { method: "GET", path: "/tasks", handle: list },
  { method: "GET", path: "/tasks/{id}", handle: inspect },
];

const accepted = ["_up-to-date", "desired-state", "id", "label", "name", "node", "runtime", "service"];

async function list(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), accepted);
  await modules.swarm.checkRecords(call.gone);
  const { features } = modules;
  const control = modules.swarm.control();
  const services = new Set(
    await Promise.all(filters.get("service").map(async (term) => (await control.findService(term)).id)),
  );
  const nodes = new Set(
    await Promise.all(filters.get("node").map(async (term) => (await modules.swarm.findNode(term)).id)),
  );
  const states = new Set(filters.get("desired-state").map(parseState));
  const onlyCurrent = filters.get("_up-to-date").includes("true");
  const stored = await tasksOf(services, control);
  const view = control.view();
  const serviceOf = (task: Task) => view.get("service", task.serviceId);
  const isOfRemovedService = (task: Task) => task.serviceId !== "" && serviceOf(task) === undefined;
  const needsNodes = onlyCurrent || stored.some(isOfRemovedService);
  const nodesById = new Map(needsNodes ? (await modules.swarm.nodes()).map((node) => [node.id, node]) : []);
  const tasks = stored.filter(
    (task) =>
      (!isOfRemovedService(task) || isAwaited(task, nodesById)) &&
      filters.prefix("id", task.id) &&
      filters.any("name", (wanted) => nameOf(task, serviceOf(task)).startsWith(wanted)) &&
      // compat: the filter also matches the service's labels, because stacks find their tasks by them.
      filters.labels(task.serviceAnnotations?.labels ?? {}) &&
      (services.size === 0 || services.has(task.serviceId)) &&
      (nodes.size === 0 || nodes.has(task.nodeId)) &&
      (states.size === 0 || states.has(task.desiredState)) &&
      isOfRuntime(task, filters) &&
      (!onlyCurrent || isUpToDate(task, serviceOf(task), { nodes: nodesById, features })),
  );
  const localIds = modules.networks.localIdsOfPredefined();
  return json(new ShapedList(tasks, (task) => taskJson(taskWithLocalIds(task, localIds))));
}

async function inspect(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.swarm.checkRecords(call.gone);
  const task = await modules.swarm.control().findTask(call.params["id"] ?? "");
  return json(taskJson(taskWithLocalIds(task, modules.networks.localIdsOfPredefined())));
}

/** Finds the tasks of the requested services without reading all others. */
async function tasksOf(services: ReadonlySet<string>, control: ServiceRecords): Promise<readonly Task[]> {
  if (services.size === 0) return control.tasks();
  return (await Promise.all([...services].map((id) => control.tasksOfService(id)))).flat();
}

/**
 * Whether a task of a removed service is listed. compat: `docker stack rm --detach=false` counts the lists that have an
 * ended task, and returns when that number equals a list's length. If it never sees one, it returns at the empty list.
 */
function isAwaited(task: Task, nodes: ReadonlyMap<string, Node>): boolean {
  return isLive(task) && !isGivenUp({ get: (_kind, id) => nodes.get(id) }, task);
}

function parseState(name: string): TaskState {
  const state = stateOf(name);
  if (state === undefined) throw invalid(`Invalid desired-state filter: '${name}'`);
  return state;
}

/** compat: attachments of plain containers appear only on request. */
function isOfRuntime(task: Task, filters: Filters): boolean {
  const isAttachment = task.spec?.runtime.case === "attachment";
  if (filters.get("runtime").length === 0) return !isAttachment;
  return filters.exact("runtime", isAttachment ? "attachment" : "container");
}

function nameOf(task: Task, owner: Service | undefined): string {
  const { annotations, serviceAnnotations } = task;
  if ((annotations?.name ?? "") !== "") return annotations?.name ?? "";
  const service = owner?.spec?.annotations?.name ?? serviceAnnotations?.name ?? "";
  return `${service}.${task.slot === 0n ? task.nodeId : task.slot}.${task.id}`;
}

/**
 * Whether the task runs what its service requests now. The CLI waits until enough tasks do. The same rule decides
 * whether a task is replaced.
 */
function isUpToDate(
  task: Task,
  service: Service | undefined,
  { nodes, features }: { readonly nodes: ReadonlyMap<string, Node> } & Pick<ApiModules, "features">,
): boolean {
  // The CLI would report the success of a blue-green update before its tasks have been checked.
  if (service === undefined || isIdle(service, task)) return false;
  if (service.jobStatus !== undefined) return isCurrentTask(task, service);
  if (features.some((feature) => feature.isOutdated?.(service, nodes.get(task.nodeId), task))) return false;
  return !differsFromService({ service, node: (id) => nodes.get(id) }, task);
}
