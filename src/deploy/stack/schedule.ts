import { getOwn } from "../../base/records.ts";
import type { ServiceSpec } from "./model.ts";

export const scheduleLabel = "weft.schedule";

/** Whether it is a job that the leader starts. A deployment neither runs it nor waits for it. */
export function isScheduled({ Labels }: Pick<ServiceSpec, "Labels">): boolean {
  return getOwn(Labels, scheduleLabel) !== undefined;
}
