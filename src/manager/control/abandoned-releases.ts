// A release whose client is gone must not leave a crashing service in place of a working one.
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { ConnectError } from "@connectrpc/connect";
import type { Clock } from "../../base/clock.ts";
import { deployLockName, lockExpiryMs } from "../../base/deploy-lock.ts";
import type { Log } from "../../base/log.ts";
import { parseReleaseProgress } from "../../base/release-record.ts";
import { conditionOf } from "../../problems/mod.ts";
import { evidenceIn } from "../../swarm/state/conditions.ts";
import type { Draft, ObjectStore, View } from "../../swarm/state/objects.ts";
import { ReconcileLoop } from "../../swarm/state/reconcile-loop.ts";
import { stackOf } from "../../swarm/state/releases.ts";
import type { Service } from "../../wire/gen/swarm_objects_pb.ts";
import { updateService } from "./service-writes.ts";

interface Options {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly log: Log;
}

/** A failure that comes later than this after the end of an update is left to the operator. */
const watchMs = 600_000;

/** Rolls back each update of an unfinished release that fails while nobody holds the stack's lock. */
export function rollBackAbandoned(options: Options): Disposable {
  const { objects, log } = options;
  const stack = new DisposableStack();
  let watched: ReadonlySet<string> = new Set();
  const round = async () => {
    const updates = unfinishedUpdates(objects, objects.nowMs);
    watched = new Set(updates.map(({ service }) => service.id));
    const failed = updates.filter(({ service }) => hasFailed(objects, service));
    const locked = failed.filter(({ lockedMs }) => lockedMs > 0);
    if (locked.length > 0) loop.triggerAfter(Math.min(...locked.map(({ lockedMs }) => lockedMs)));
    for (const { service } of failed.filter((one) => !locked.includes(one))) {
      try {
        await objects.write((draft) => rollBack(draft, service.id));
        log.info("rolled back a failed update of an interrupted deployment", { service: service.id });
      } catch (error) {
        if (!(error instanceof ConnectError)) throw error;
        log.warn("cannot roll back a failed update of an interrupted deployment", { service: service.id, error });
      }
    }
  };
  const loop: ReconcileLoop = stack.use(new ReconcileLoop(round, { ...options, name: "interrupted deployments" }));
  stack.use(
    objects.changes.listen((changes) => {
      const isRelevant = changes.some((change) =>
        change.kind === "task"
          ? watched.has(change.after?.serviceId ?? "")
          : change.kind === "config" || change.kind === "service",
      );
      if (isRelevant) loop.trigger();
    }),
  );
  loop.trigger();
  return stack;
}

/** Any later update or rollback gives the service another version, and takes it off this list. */
function unfinishedUpdates(view: View, nowMs: number) {
  const configs = view.list("config");
  return configs.flatMap((release) =>
    (parseReleaseProgress(release.spec?.annotations?.labels ?? {})?.updates ?? []).flatMap(({ id, version }) => {
      const service = view.get("service", id);
      if (service?.specVersion?.index !== BigInt(version) || stackOf(service) !== stackOf(release)) return [];
      // An update that replaces no task has no status.
      const { updateStatus: status } = service;
      if (status === undefined || (status.completedAt && nowMs > timestampMs(status.completedAt) + watchMs)) return [];
      const name = deployLockName(stackOf(release) ?? "");
      const renewed = configs.find(({ spec }) => spec?.annotations?.name === name)?.meta?.updatedAt;
      return { service, lockedMs: renewed === undefined ? 0 : timestampMs(renewed) + lockExpiryMs - nowMs };
    }),
  );
}

function hasFailed(objects: ObjectStore, service: Service): boolean {
  // An earlier attempt with the same spec may have failed for a reason that is gone.
  const earlier = objects
    .tasksOf("service", service.id)
    .filter(({ specVersion }) => specVersion?.index !== service.specVersion?.index);
  const evidence = { ...evidenceIn(objects, service), ignored: new Set(earlier.map(({ id }) => id)) };
  return conditionOf(evidence, objects.nowMs).state === "failing";
}

/** @throws {ConnectError} if the previous spec is refused, as it would be for `docker service rollback`. */
function rollBack(draft: Draft, id: string): void {
  const update = unfinishedUpdates(draft, draft.nowMs).find(
    ({ service, lockedMs }) => service.id === id && lockedMs <= 0,
  );
  const { spec, meta } = update?.service ?? {};
  if (spec === undefined) return;
  const version = meta?.version?.index ?? 0n;
  updateService(draft, { id, version, spec, rollback: "previous", local: () => undefined, now: new Date(draft.nowMs) });
  const service = draft.get("service", id);
  const message = "update rolled back: it failed after its deployment was interrupted";
  if (service?.updateStatus) draft.put("service", { ...service, updateStatus: { ...service.updateStatus, message } });
}
