// Decides what a failed deployment undoes. Pure.

import { hasSameTasks } from "../observe/differences.ts";
import type { Handover } from "../plan/handovers.ts";
import { holdsUnsharedData, isJob, type ServiceSpec } from "../stack/model.ts";

/** A change of one service. A spec is undefined where the service does not exist. */
export interface Applied {
  readonly name: string;
  readonly before: ServiceSpec | undefined;
  readonly after: ServiceSpec | undefined;
}

export type Undo =
  | { readonly kind: "remove"; readonly name: string }
  | {
      readonly kind: "restore";
      readonly name: string;
      readonly spec: ServiceSpec;
      /** The services that must have been undone, because they took something over from this one. */
      readonly after: readonly string[];
    }
  | { readonly kind: "leave"; readonly name: string; readonly reason: string };

interface Outcome {
  readonly failed: ReadonlySet<string>;
  readonly handovers: readonly Handover[];
  readonly prerequisites: ReadonlyMap<string, readonly string[]>;
}

/**
 * A service with data stays unless it has failed: it may be initialising its files, or have converted them to a format
 * that the earlier image cannot read.
 * @param applied in the order of the deployment. The result has the reverse order, which also reverses the handovers.
 */
export function planRollback(
  applied: readonly Applied[],
  { failed, handovers, prerequisites }: Outcome,
): readonly Undo[] {
  const left = new Map<string, string>();
  const needed = new Map<string, string>();
  return applied.toReversed().map(({ name, before, after }): Undo => {
    const given = handovers.filter(({ from }) => from === name);
    const handover = given.find(({ to }) => left.has(to));
    const isSound = after !== undefined && !failed.has(name);
    if (handover !== undefined) left.set(name, `${handover.to} has its ${handover.resource}`);
    // To restore a job would run it again.
    else if (before === undefined ? isSound && isJob(after) : isJob(before)) left.set(name, "a job is not undone");
    else if (isSound && holdsUnsharedData(after)) left.set(name, "it has data, and has not failed");
    else if (isSound && before === undefined && needed.has(name)) left.set(name, `${needed.get(name)} depends on it`);
    const reason = left.get(name);
    if (reason === undefined)
      return before === undefined
        ? { kind: "remove", name }
        : { kind: "restore", name, spec: before, after: given.map(({ to }) => to) };
    if (isSound) for (const other of prerequisites.get(name) ?? []) needed.set(other, name);
    return { kind: "leave", name, reason };
  });
}

/** A service whose route broke counts as failed only if it kept its tasks, because new ones may have converted data. */
export function failedByRoutes(applied: readonly Applied[], regressed: readonly string[]): ReadonlySet<string> {
  const failed = applied.filter(
    ({ name, before, after }) =>
      regressed.includes(name) && before && after && hasSameTasks(before.TaskTemplate, after.TaskTemplate),
  );
  return new Set(failed.map(({ name }) => name));
}
