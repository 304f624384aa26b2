import { create } from "@bufbuild/protobuf";
import { messageOf } from "../../../base/errors.ts";
import { expandTemplate } from "../../../base/go-template.ts";
import { taskNodeOf, taskScope } from "../../../swarm/templates/task-scope.ts";
import { TaskSchema } from "../../../wire/gen/swarm_objects_pb.ts";
import type { ContainerSpec } from "../../../wire/gen/swarm_specs_pb.ts";
import type { Mount } from "../../../wire/gen/swarm_types_pb.ts";
import { invalid } from "./refusals.ts";

/** An example of a task, with which templates are tried. Its names differ where two tasks would. */
const someTask = create(TaskSchema, {
  id: "taskid",
  slot: 1n,
  serviceId: "serviceid",
  annotations: { name: "taskname" },
  serviceAnnotations: { name: "servicename" },
});
const someScope = taskScope(someTask, taskNodeOf("nodeid", undefined));

/** The text with its templates expanded for the example task. */
export function exampleOf(text: string): string {
  return expandTemplate(text, someScope);
}

/**
 * Checks that templates in a task's fields can be expanded.
 * @throws {ConnectError} for the first that cannot.
 */
export function checkTemplates({ hostname, env, mounts }: ContainerSpec): void {
  check("expanding hostname failed", hostname);
  for (const text of env) check(`expanding env failed: expanding env ${JSON.stringify(text)}`, valuePart(text));
  for (const mount of mounts) checkMount(mount);
}

/** compat: names and variables without a value are not expanded. */
function valuePart(variable: string): string {
  const at = variable.indexOf("=");
  return at < 0 ? "" : variable.slice(at + 1);
}

function checkMount({ source, target, volumeOptions }: Mount): void {
  check(`expanding mounts failed: expanding mount source ${JSON.stringify(source)}`, source);
  check(`expanding mounts failed: expanding mount target ${JSON.stringify(target)}`, target);
  for (const text of Object.values(volumeOptions?.labels ?? {})) check("expanding mounts failed", text);
  for (const text of Object.values(volumeOptions?.driverConfig?.options ?? {})) check("expanding mounts failed", text);
}

function check(what: string, text: string): void {
  try {
    exampleOf(text);
  } catch (error) {
    throw invalid(`${what}: ${messageOf(error)}`); // compat: up to the colon
  }
}
