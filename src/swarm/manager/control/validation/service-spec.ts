// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { inputLimits } from "../../../../lib/base/input-limits.ts";
import type { ServiceSpec, TaskSpec } from "../../../../lib/wire/gen/swarm_specs_pb.ts";
import type { ResourceRequirements, Resources, UpdateConfig } from "../../../../lib/wire/gen/swarm_types_pb.ts";
import { parseConstraints } from "../../scheduler/constraints.ts";
import { checkContainerSpec } from "./container-spec.ts";
import { checkEndpointSpec } from "./endpoint-spec.ts";
import { invalid, isNegative, unknown } from "./refusals.ts";

const maxReplicas = BigInt(inputLimits.replicas);
const minNanoCpus = 1_000_000n;
const minMemoryBytes = 4n * 1024n * 1024n;

/**
 * Checks that only need the spec, in swarmkit's order and words. Pure.
 *
 * @throws {ConnectError} for the first problem.
 */
export function checkServiceSpec(spec: ServiceSpec): void {
  checkServiceName(spec.annotations?.name ?? "");
  if (spec.task === undefined) throw invalid("TaskSpec: missing runtime");
  checkTaskSpec(spec.task);
  checkMode(spec);
  checkUpdate(spec.update, "update");
  // swarmkit accepts an invalid rollback and fails when it begins.
  checkUpdate(spec.rollback, "rollback");
  checkEndpointSpec(spec.endpoint);
}

function checkServiceName(name: string): void {
  if (name === "") throw invalid("meta: name must be provided");
  if (!/^[a-zA-Z0-9]+(?:[-_]+[a-zA-Z0-9]+)*$/.test(name)) {
    throw invalid("name must be valid as a DNS name component");
  }
  if (name.length > 63) throw invalid("name must be 63 characters or fewer");
}

function checkTaskSpec(task: TaskSpec): void {
  checkResources(task.resources);
  if (isNegative(task.restart?.delay)) throw invalid("TaskSpec: restart-delay cannot be negative");
  if (isNegative(task.restart?.window)) throw invalid("TaskSpec: restart-window cannot be negative");
  try {
    parseConstraints(task.placement?.constraints ?? []);
  } catch (error) {
    throw unknown(error);
  }
  if (task.runtime.case !== "container") throw invalid("TaskSpec: missing runtime");
  checkContainerSpec(task.runtime.value);
}

function checkResources(resources: ResourceRequirements | undefined): void {
  for (const amounts of [resources?.limits, resources?.reservations]) if (amounts !== undefined) checkAmounts(amounts);
}

function checkAmounts({ nanoCpus, memoryBytes }: Resources): void {
  if (nanoCpus !== 0n && nanoCpus < minNanoCpus) {
    const cpus = shortFloat(Number(nanoCpus) / 1e9);
    throw invalid(`invalid cpu value ${cpus}: Must be at least ${shortFloat(Number(minNanoCpus) / 1e9)}`);
  }
  if (memoryBytes !== 0n && memoryBytes < minMemoryBytes) {
    throw invalid(`invalid memory value ${memoryBytes}: Must be at least 4MiB`);
  }
}

/** Formats a number like Go's `%g`: below a ten-thousandth it has a two-digit exponent. */
function shortFloat(value: number): string {
  if (value === 0 || Math.abs(value) >= 1e-4) return String(value);
  return value.toExponential().replace(/e-(\d)$/, "e-0$1");
}

function checkMode({ mode, update }: ServiceSpec): void {
  switch (mode.case) {
    case "replicated":
      if (mode.value.replicas > maxReplicas) throw invalid(`Number of replicas must be at most ${maxReplicas}`);
      return;
    case "replicatedJob":
      if (mode.value.maxConcurrent > maxReplicas) {
        throw invalid(`Maximum concurrent jobs must be at most ${maxReplicas}`);
      }
      break;
    case "globalJob":
      break;
    case "global":
      return;
    default:
      throw invalid("Unrecognized service mode");
  }
  if (update !== undefined) throw invalid("Jobs may not have an update config");
}

function checkUpdate(config: UpdateConfig | undefined, which: "update" | "rollback"): void {
  if (config === undefined) return;
  if (isNegative(config.delay)) throw invalid(`TaskSpec: ${which}-delay cannot be negative`);
  if (isNegative(config.monitor)) throw invalid(`TaskSpec: ${which}-monitor cannot be negative`);
  if (config.maxFailureRatio < 0 || config.maxFailureRatio > 1) {
    throw invalid(`TaskSpec: ${which}-maxfailureratio cannot be less than 0 or bigger than 1`);
  }
}
