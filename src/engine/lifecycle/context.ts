import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../base/log.ts";
import type { Random } from "../../base/random.ts";
import type { Scope } from "../../base/scope.ts";
import type { Collection } from "../../store/mod.ts";
import type { Containerd } from "../containerd/mod.ts";
import type { ContainerRecord } from "../model.ts";
import type { LiveContainer } from "./container.ts";
import type { ContainerDirectory } from "./directory.ts";
import type { StepRunner } from "./steps.ts";

export interface LifecycleContext {
  readonly containerd: Containerd;
  readonly steps: StepRunner;
  readonly records: Collection<ContainerRecord>;
  readonly directory: ContainerDirectory;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** The scope in which running containers are watched. */
  readonly scope: Scope;
  readonly emit: (container: LiveContainer, action: string, attributes?: Readonly<Record<string, string>>) => void;
  /** The stop timeout for containers that have none of their own. */
  readonly stopTimeoutSeconds: () => number;
  /** Called when a run has ended, which also ends execs and the like. */
  readonly onGone: (container: LiveContainer) => void;
}

/**
 * Records what has happened, on disk and in memory. If the disk is full, the record only changes in memory, and the
 * next change stores it completely.
 * @returns whether the record is on disk
 */
export async function updateRecord(
  context: Pick<LifecycleContext, "records" | "directory" | "log">,
  container: LiveContainer,
  changes: Partial<ContainerRecord> | ((record: ContainerRecord) => Partial<ContainerRecord>),
): Promise<boolean> {
  const change = (record: ContainerRecord) => ({
    ...record,
    ...(typeof changes === "function" ? changes(record) : changes),
  });
  try {
    await storeRecord(context, container, change);
    return true;
  } catch (error) {
    context.log.error("cannot store a container's state", { container: container.id, error });
    container.record = change(container.record);
    container.isUnstored = true;
    return false;
  }
}

/**
 * Stores a changed record on disk and then in memory, for changes that may only happen if they are stored. Changes of
 * one container wait for each other and start from the latest record, because links change without the container's
 * lock. If the container was removed while the caller waited, no record is written to disk.
 */
export function storeRecord(
  { records, directory }: Pick<LifecycleContext, "records" | "directory">,
  container: LiveContainer,
  change: (record: ContainerRecord) => ContainerRecord,
): Promise<void> {
  return directory.writes.run(container.id, async () => {
    const record = change(container.record);
    if (directory.get(record.id) !== undefined) await records.put(record.id, record);
    container.record = record;
    container.isUnstored = false;
  });
}
