import { Cron } from "croner";
import { EngineError, messageOf } from "../../base/errors.ts";
import { defaultOf, readLabel } from "../../base/labels/read.ts";
import { nearestName } from "../../base/nearest-name.ts";
import { earlierManagerOf } from "../../swarm/capabilities.ts";
import type { View } from "../../swarm/state/objects.ts";
import type { ServiceSpec } from "../../wire/gen/swarm_specs_pb.ts";

export interface Schedule {
  readonly expression: string;
  readonly timezone: string;
}

/** A name, or five fields. croner would take text with a colon for a single date. */
const expressionPattern = /^(?=[^:]{1,500}$)\s*(?:@\w+|\S+(?:\s+\S+){4})\s*$/;

export function scheduleOf(spec: ServiceSpec | undefined): Schedule | undefined {
  const labels = spec?.annotations?.labels;
  const expression = readLabel(labels, "weft.schedule");
  if (expression === undefined) return undefined;
  return { expression, timezone: readLabel(labels, "weft.schedule.timezone") ?? defaultOf("weft.schedule.timezone") };
}

export function isPaused(spec: ServiceSpec | undefined): boolean {
  return spec?.mode.case === "replicatedJob" && spec.mode.value.totalCompletions === 0n;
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
  checkSpelling(spec);
  const schedule = scheduleOf(spec);
  if (schedule === undefined) return;
  const refuse = (reason: string) => new EngineError("invalid", `label weft.schedule: ${reason}`);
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
  const earlier = earlierManagerOf(view.list("node"), "schedules");
  if (earlier !== undefined) throw refuse(`manager ${earlier.description?.hostname} would ignore it: upgrade it first`);
}

/** Other misspelt labels only get a warning. With these, the command would run at once or at the wrong hour. */
function checkSpelling(spec: ServiceSpec): void {
  const [schedule, scheduleTimezone] = ["weft.schedule", "weft.schedule.timezone"];
  const hasSchedule = scheduleOf(spec) !== undefined;
  for (const [label, text] of Object.entries(spec.annotations?.labels ?? {})) {
    if (!label.startsWith("weft.") || label === schedule || label === scheduleTimezone) continue;
    const isMisspelt = hasSchedule
      ? label.startsWith(schedule) || nearestName(label, [scheduleTimezone]) !== undefined
      : nearestName(label, [schedule]) !== undefined && expressionPattern.test(text);
    if (isMisspelt) {
      throw new EngineError("invalid", `label ${label} is unknown: a schedule has ${schedule} and ${scheduleTimezone}`);
    }
  }
}

function isTimezone(timeZone: string): boolean {
  try {
    Intl.DateTimeFormat("en", { timeZone });
    return true;
  } catch {
    return false;
  }
}
