// A release whose client is gone must not leave a crashing service in place of a working one.
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { ConnectError } from "@connectrpc/connect";
import type { Clock } from "../../base/clock.ts";
import { deployLockName, lockExpiryMs } from "../../base/deploy-lock.ts";
import type { Log } from "../../base/log.ts";
import { readyPortOf } from "../../base/ready-port.ts";
import { parseReleaseProgress } from "../../base/release-record.ts";
import { conditionOf, isExcused, maxLoadingMs } from "../../problems/mod.ts";
import { evidenceIn } from "../../swarm/state/conditions.ts";
import type { Draft, ObjectStore, View } from "../../swarm/state/objects.ts";
import { ReconcileLoop } from "../../swarm/state/reconcile-loop.ts";
import { stackOf } from "../../swarm/state/releases.ts";
import type { Service } from "../../wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../wire/gen/swarm_types_pb.ts";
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
    const servers = new Set(updates.flatMap(({ service, isServer }) => (isServer ? service.id : [])));
    const failed = updates.filter(({ service }) => hasFailed(objects, { service, servers }));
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
    (parseReleaseProgress(release.spec?.annotations?.labels ?? {})?.updates ?? []).flatMap(
      ({ id, version, isServer }) => {
        const service = view.get("service", id);
        if (service?.specVersion?.index !== BigInt(version) || stackOf(service) !== stackOf(release)) return [];
        // An update that replaces no task has no status.
        const { updateStatus: status } = service;
        if (status === undefined || (status.completedAt && nowMs > timestampMs(status.completedAt) + watchMs))
          return [];
        const name = deployLockName(stackOf(release) ?? "");
        const renewed = configs.find(({ spec }) => spec?.annotations?.name === name)?.meta?.updatedAt;
        return { service, isServer, lockedMs: renewed === undefined ? 0 : timestampMs(renewed) + lockExpiryMs - nowMs };
      },
    ),
  );
}

interface Subject {
  readonly service: Service;
  /** The ids of the updated services that were servers. */
  readonly servers: ReadonlySet<string>;
}

function hasFailed(objects: ObjectStore, { service, servers }: Subject): boolean {
  // An earlier attempt with the same spec may have failed for a reason that is gone, and a worker may exit on purpose.
  const harmless = objects
    .tasksOf("service", service.id)
    .filter(
      ({ specVersion, status }) =>
        specVersion?.index !== service.specVersion?.index ||
        (status?.state === TaskState.COMPLETE && !servers.has(service.id)),
    );
  const evidence = { ...evidenceIn(objects, service), ignored: new Set(harmless.map(({ id }) => id)) };
  const { state, reason, crashes } = conditionOf(evidence, objects.nowMs);
  if (reason !== "crash-loop") return state === "failing";
  const others = objects.list("service").filter((one) => one.id !== service.id && stackOf(one) === stackOf(service));
  const excusedUntilMs = Math.max(...others.map((one) => startingUntilMs(objects, { service: one, servers })));
  return crashes.some((one) => !isExcused(one, excusedUntilMs));
}

/** Until when others may crash for lack of this service. One that keeps restarting would excuse them for ever. */
function startingUntilMs(objects: ObjectStore, { service, servers }: Subject): number {
  const evidence = evidenceIn(objects, service);
  const { reason, task: shown, crashes } = conditionOf(evidence, objects.nowMs);
  const hasExited = evidence.tasks.some(
    ({ task }) => task.state === "complete" && task.revision === evidence.service.revision,
  );
  if (shown === undefined || crashes.length > 0 || hasExited || evidence.service.mode.endsWith("-job")) return 0;
  if (reason !== "running") return reason === "starting" ? objects.nowMs : 0;
  return shown.task.sinceMs + (servers.has(service.id) && !reportsReadiness(service) ? maxLoadingMs : 0);
}

/** Managers do not know the health check of an image. */
function reportsReadiness({ spec }: Service): boolean {
  const check = spec?.task?.runtime.case === "container" ? spec.task.runtime.value.healthcheck?.test[0] : undefined;
  return (check ?? "NONE") !== "NONE" || readyPortOf(spec?.annotations?.labels ?? {}) !== undefined;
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
