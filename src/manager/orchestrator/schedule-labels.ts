import { Cron } from "croner";
import { EngineError, messageOf } from "../../base/errors.ts";
import { hasCapability } from "../../swarm/capabilities.ts";
import { serviceLabels } from "../../swarm/service-labels.ts";
import type { View } from "../../swarm/state/objects.ts";
import type { ServiceSpec } from "../../wire/gen/swarm_specs_pb.ts";
import { NodeRole } from "../../wire/gen/swarm_types_pb.ts";

export interface Schedule {
  readonly expression: string;
  readonly timezone: string;
}

/** croner would take text with a colon for a single date. */
const expressionPattern = /^[^:]{1,500}$/;

export function scheduleOf(spec: ServiceSpec | undefined): Schedule | undefined {
  const labels = spec?.annotations?.labels;
  const expression = labels?.[serviceLabels.schedule];
  if (expression === undefined) return undefined;
  return { expression, timezone: labels?.[serviceLabels.scheduleTimezone] ?? "UTC" };
}

/** The first due time after `afterMs`. @throws for an invalid schedule. */
export function nextDueMs({ expression, timezone }: Schedule, afterMs: number): number {
  if (!expressionPattern.test(expression)) throw new SyntaxError("expected five fields");
  const due = new Cron(expression, { timezone, mode: "5-part" }).nextRun(new Date(afterMs));
  if (due === null) throw new RangeError("it is never due");
  return due.getTime();
}

/** @throws {EngineError} `invalid` if the service would not run as its labels say. */
export function checkScheduleLabels(spec: ServiceSpec, view: Pick<View, "list"> & { readonly nowMs: number }): void {
  const schedule = scheduleOf(spec);
  if (schedule === undefined) return;
  const refuse = (reason: string) => new EngineError("invalid", `label ${serviceLabels.schedule}: ${reason}`);
  if (spec.mode.case !== "replicatedJob" && spec.mode.case !== "globalJob") {
    throw refuse("the service is not a job: create it with the mode replicated-job or global-job");
  }
  if (!isTimezone(schedule.timezone)) {
    throw refuse(`${JSON.stringify(schedule.timezone)} is not a time zone such as Europe/Berlin`);
  }
  try {
    nextDueMs(schedule, view.nowMs);
  } catch (error) {
    const reason = messageOf(error).replace("CronPattern: ", "");
    throw refuse(`${JSON.stringify(schedule.expression)} is not a cron expression such as "0 3 * * *": ${reason}`);
  }
  const earlier = view
    .list("node")
    .find((node) => node.role === NodeRole.MANAGER && node.description && !hasCapability(node, "schedules"));
  if (earlier !== undefined) throw refuse(`manager ${earlier.description?.hostname} would ignore it: upgrade it first`);
}

function isTimezone(timeZone: string): boolean {
  try {
    Intl.DateTimeFormat("en", { timeZone });
    return true;
  } catch {
    return false;
  }
}
