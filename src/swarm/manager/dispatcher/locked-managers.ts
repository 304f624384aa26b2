import type { Clock } from "../../../lib/base/clock.ts";
import { NodeRole } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { hostOf } from "../../shared/host-of.ts";
import type { ObjectStore } from "../../shared/state/objects.ts";

/** How long a person may take to unlock a manager. docs/security.md mentions this time. */
const unlockMs = 15 * 60_000;
/** How long a locked manager may not answer: while it is being unlocked, or restarted once more. */
const silenceMs = 15_000;
const checkIntervalMs = 1000;

export interface LockedManagersOptions {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  /** Whether the host at this address has a locked manager whose tasks run. Never rejects. */
  readonly isLocked?: (address: string) => Promise<boolean>;
}

/**
 * Calls `giveUp` for a node whose time to return is over. For a manager that waits for its unlock key while its tasks
 * run, it calls `onLocked` first, and `giveUp` only when that has ended. Disposing cancels both.
 */
export function giveUpUnlessLocked(
  nodeId: string,
  { objects, clock, isLocked }: LockedManagersOptions,
  { onLocked, giveUp }: { readonly onLocked: () => void; readonly giveUp: () => void },
): Disposable | undefined {
  const node = objects.get("node", nodeId);
  const mayBeLocked = node?.role === NodeRole.MANAGER && objects.cluster().spec?.encryptionConfig?.autoLockManagers;
  if (!mayBeLocked || isLocked === undefined) {
    giveUp();
    return undefined;
  }
  const address = node.managerStatus === undefined ? (node.status?.addr ?? "") : hostOf(node.managerStatus.addr);
  const cancelled = new AbortController();
  const { signal } = cancelled;
  const wait = async () => {
    if (!(await isLocked(address)) || signal.aborted) return;
    onLocked();
    const since = clock.now();
    for (let seenAt = since; clock.now() < Math.min(since + unlockMs, seenAt + silenceMs);) {
      await clock.sleep(checkIntervalMs, signal);
      if (await isLocked(address)) seenAt = clock.now();
    }
  };
  wait().then(
    () => signal.aborted || giveUp(),
    () => {}, // cancelled
  );
  return { [Symbol.dispose]: () => cancelled.abort(new Error("the node has returned")) };
}
