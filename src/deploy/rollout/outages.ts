// Names the services that a failed deployment leaves down. Pure.
import { shell } from "../../base/foreign-text.ts";
import { differences } from "../observe/differences.ts";
import { findService, type StackState, tasksOf } from "../observe/observe.ts";
import { isRunning } from "../observe/progress.ts";
import { holdsUnsharedData, isJob } from "../stack/model.ts";
import { type Applied, mayHaveUpgradedData } from "./rollback.ts";

interface Aftermath {
  readonly stack: string;
  readonly before: StackState;
  readonly now: StackState;
  /** The number of the last complete release. */
  readonly release: number | undefined;
  /** The services whose routes the deployment has broken. */
  readonly unserved: readonly string[];
}

/** @returns a line for each, after a line break, with the command that brings it back. */
export function describeOutages(applied: readonly Applied[], aftermath: Aftermath): string {
  const { stack, before, now, release, unserved } = aftermath;
  const lines = applied.flatMap((change) => {
    const { name } = change;
    const spec = findService(now, name)?.Spec;
    if (spec === undefined || change.before === undefined || change.isOneShot) return [];
    if (isJob(spec) || spec.Mode.Replicated?.Replicas === 0) return [];
    const isRestored = differences(spec, change.before).length === 0;
    const isBroken = unserved.includes(name) || hasCrashedRepeatedly(name, aftermath);
    if (tasksOf(now, name).some(isRunning) && (isRestored || !isBroken)) return [];
    const hasRun = tasksOf(before, name).some(isRunning);
    const isRisky = hasRun ? mayHaveUpgradedData(change) : now.services.some(({ Spec }) => holdsUnsharedData(Spec));
    const proviso = isRisky ? "Unless a new task has upgraded its files, bring" : "Bring";
    const isStarting = tasksOf(now, name).some(({ Status }) => Status.State === "starting");
    const heading = `${name} is down${isStarting ? ", and still starting" : ""}.`;
    const advise = (command: string) => `${heading} ${proviso} it back with: ${command}`;
    if (hasRun && !isRestored) return advise(shell`docker service rollback ${name}`);
    // After two failed deployments, the previous spec is broken too.
    if (!hasRun && release !== undefined) return advise(shell`weft rollback -p ${stack} --no-jobs ${String(release)}`);
    return `${heading} Its earlier version does not run either. See why with: ${shell`docker service ps --no-trunc ${name}`}`;
  });
  return lines.map((line) => `\n  ${line}`).join("");
}

/** Whether a slot has failed more than once during the deployment. Its newest task may be running just now. */
function hasCrashedRepeatedly(name: string, { before, now }: Aftermath): boolean {
  const earlier = new Set(tasksOf(before, name).map(({ ID }) => ID));
  const failed = tasksOf(now, name).filter(({ ID, Status }) => Status.State === "failed" && !earlier.has(ID));
  return [...Map.groupBy(failed, ({ Slot, NodeID }) => Slot ?? NodeID).values()].some((slot) => slot.length > 1);
}
