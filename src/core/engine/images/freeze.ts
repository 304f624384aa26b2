import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import { Status } from "../../../lib/wire/gen/github.com/containerd/containerd/api/types/task/task_pb.ts";
import { type Containerd, ifAbsent, isAlreadyExists, isNotFound, isNotFrozen, rawMessage } from "../containerd/mod.ts";

const ownerLabel = "weft.lease";
const ownerValue = "frozen";
const prefix = "weft-frozen-";
const expiryMs = 24 * 3600 * 1000;
/** A shim that does not answer for so long is left alone. */
const thawTimeoutMs = 15_000;

interface FreezeDeps {
  readonly containerd: Containerd;
  readonly log: Log;
}

/**
 * Runs `act` while the container's processes are frozen, so that their files are consistent. A container that does not
 * run or is already paused is left as it is. If the container is stopped or killed meanwhile, it is thawed for that. A
 * mark is written first, so that after a crash the next start thaws the container (`thawAll`).
 */
export async function whileFrozen<T>(
  deps: FreezeDeps & { readonly clock: Clock },
  containerId: string,
  act: () => Promise<T>,
): Promise<T> {
  const { containerd, clock } = deps;
  if (!(await isRunning(containerd, containerId))) return await act();
  const id = prefix + containerId;
  const expiry = new Date(clock.wall().getTime() + expiryMs).toISOString();
  try {
    await containerd.leases.create({ id, labels: { [ownerLabel]: ownerValue, "containerd.io/gc.expire": expiry } });
  } catch (error) {
    if (!isAlreadyExists(error)) throw error;
  }
  try {
    try {
      await containerd.tasks.pause({ containerId });
    } catch (error) {
      // If the container has ended, there is nothing to freeze.
      if (await isRunning(containerd, containerId)) {
        throw new EngineError("internal", `cannot pause container ${containerId}: ${rawMessage(error)}`, {
          cause: error,
        });
      }
    }
    crashPoint("task.pause");
    return await act();
  } finally {
    await thaw(deps, id);
  }
}

/** Thaws containers whose commit or copy was interrupted by a crash. */
export async function thawAll(deps: FreezeDeps, signal: AbortSignal): Promise<void> {
  const { leases } = await deps.containerd.leases.list(
    { filters: [`labels."${ownerLabel}"==${ownerValue}`] },
    { signal },
  );
  for (const { id } of leases) await thaw(deps, id);
}

/** Thaws a container. Never fails, because a finished commit or the daemon's start must not fail with it. */
async function thaw({ containerd, log }: FreezeDeps, leaseId: string): Promise<void> {
  const containerId = leaseId.slice(prefix.length);
  try {
    await containerd.tasks.resume({ containerId }, { timeoutMs: thawTimeoutMs });
  } catch (error) {
    if (!isNotFrozen(error)) {
      log.error("cannot unpause a container; retrying at the next start", {
        container: containerId,
        error,
      });
      return;
    }
  }
  try {
    await containerd.leases.delete({ id: leaseId, sync: false });
  } catch (error) {
    if (!isNotFound(error)) log.warn("cannot delete a lease; it expires automatically", { lease: leaseId, error });
  }
}

async function isRunning(containerd: Containerd, containerId: string): Promise<boolean> {
  const task = await containerd.tasks.get({ containerId }).catch(ifAbsent(undefined));
  return task?.process?.status === Status.RUNNING;
}
