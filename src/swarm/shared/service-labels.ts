import { readLabel } from "../../lib/base/labels/read.ts";
import { stackLabel } from "../../lib/base/labels/stack.ts";
import { readyPortOf } from "../../lib/base/ready-port.ts";
import { getOwn } from "../../lib/base/records.ts";
import type { Config, Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../lib/wire/gen/swarm_specs_pb.ts";

/** The label of a node with the addresses at which visitors reach it. */
export const publicAddressLabel = "weft.public-address";

/** The label of a node that accepts VXLAN only on the interface with its data path address. */
export const dataPathOnlyLabel = "weft.data-path-only";

/** Whether `docker exec` and the like on a manager reach the service's tasks on other nodes. */
export function allowsRemoteCommands(service: Service | undefined): boolean {
  return readLabel(service?.spec?.annotations?.labels, "weft.remote-commands") === true;
}

/** Whether a running task is known to be ready. Managers do not know the health check of an image. */
export function reportsReadiness(spec: ServiceSpec | undefined): boolean {
  return hasOwnHealthCheck(spec) || readyPortOf(spec?.annotations?.labels ?? {}) !== undefined;
}

export function hasOwnHealthCheck(spec: ServiceSpec | undefined): boolean {
  const check = spec?.task?.runtime.case === "container" ? spec.task.runtime.value.healthcheck?.test[0] : undefined;
  return (check ?? "NONE") !== "NONE";
}

export function stackOf({ spec }: Service | Config): string | undefined {
  return getOwn(spec?.annotations?.labels, stackLabel);
}
