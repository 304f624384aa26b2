// Gathers the leader's facts about a release from the swarm's records.

import { conditionOf, describeEnd, isExcused, maxLoadingMs, type PlacedTask } from "../../lib/problems/mod.ts";
import {
  type ComparedPage,
  crashFactsOf,
  newFaultOf,
  type ReleaseFacts,
  startingUntilMs,
} from "../../lib/release-rules/mod.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../lib/wire/gen/swarm_types_pb.ts";
import { isOwn, type ReleasesView, stateSinceMs } from "../../swarm/manager/mod.ts";
import { evidenceIn, type ObjectStore, reportsReadiness, servicesByStack, stackOf } from "../../swarm/shared/mod.ts";
import { serversIn } from "./release-records.ts";
import { candidatesOf, hasAllCandidates } from "./release-tasks.ts";

export interface LeaderFacts extends ReleaseFacts {
  /** Describes the crash, start or requests that these facts show, in case they fail the release. */
  readonly text: string;
}

/** The leader watches for as long as there is a standby, so no verdict waits for a watch. */
const limits = { portMs: 0, faultMs: maxLoadingMs, watchMs: 0, isOverdue: false };
/** A new task may start for so long beside the previous ones, or for its longer start period. */
const trialMs = 600_000;

/** The facts of any update: how the tasks of its spec have ended. */
export function taskFactsOf(objects: ObjectStore, service: Service): LeaderFacts {
  const isWorker = () => service.weftBlueGreen === undefined && !serversIn(objects).has(service.id);
  // An earlier attempt with the same spec may have failed for a reason that is gone, and a worker may exit on purpose.
  const harmless = objects
    .tasksOf("service", service.id)
    .filter((task) => !isOwn({ service }, task) || (task.status?.state === TaskState.COMPLETE && isWorker()));
  const evidence = { ...evidenceIn(objects, service), ignored: new Set(harmless.map(({ id }) => id)) };
  const condition = conditionOf(evidence, objects.nowMs);
  const { reason, crashes, text } = condition;

  const excusedUntilMs = crashes.length > 0 ? othersStartingUntilMs(objects, service) : 0;
  const crash = crashes.find((one) => !isExcused(one, excusedUntilMs));
  return {
    isChanged: true,
    hasChangedAny: true,
    isNeeded: false,
    before: "working",
    exitsOnPurpose: false,
    canSwitchBack: service.weftBlueGreen !== undefined,
    mayProveOutage: false,
    ...crashFactsOf(condition, excusedUntilMs),
    requests: "no-worse",
    start: undefined,
    faults: [],
    elapsedMs: 0,
    limits,
    text: crash === undefined || reason === "stopped" ? text : `${crash.name}: ${describeEnd(crash)}`,
  };
}

/** The facts about the new task that has been starting for longest. Undefined once all of them run. */
export function startFactsOf(objects: ObjectStore, view: ReleasesView) {
  const { service, tasks } = evidenceIn(objects, view.service);
  const isStarting = ({ task, condition }: PlacedTask) =>
    condition === "starting" && task.state === "starting" && task.revision === service.revision;
  const slowest = tasks.findLast(isStarting);
  if (slowest === undefined && hasAllCandidates(view)) return undefined;

  const limitMs = Math.max(service.startPeriodMs ?? 0, trialMs);
  // The time for finding a node and pulling the image has no limit.
  const elapsedMs = slowest === undefined ? 0 : view.nowMs - slowest.task.sinceMs;
  const isTimedOut = elapsedMs >= limitMs;
  const start = { waitsFor: "readiness", isTimedOut, exits: 0, lacksNode: false, failsCheckAgain: false } as const;

  const cause = slowest?.task.error || "its health check has not passed";
  const text = `${slowest?.name} was not ready within ${Math.round(limitMs / 60_000)} minutes: ${cause}`;
  return { start, elapsedMs, text, recheckMs: limitMs - elapsedMs };
}

/** @param pages undefined if no proxy has responded. */
export function pageFactsOf(
  objects: ObjectStore,
  { view, pages }: { readonly view: ReleasesView; readonly pages: readonly ComparedPage[] | undefined },
): Pick<ReleaseFacts, "faults" | "elapsedMs"> {
  const startedMs = Math.max(...candidatesOf(view).map(stateSinceMs));
  // Two services in trial would excuse each other for ever.
  const excusedUntilMs = Math.min(othersStartingUntilMs(objects, view.service), startedMs + maxLoadingMs);
  return {
    faults: pages?.flatMap((page) => newFaultOf(page) ?? []) ?? "unknown",
    elapsedMs: Math.max(view.nowMs - Math.max(startedMs, excusedUntilMs), 0),
  };
}

/** Until when the service may fail for lack of another one of its stack. */
function othersStartingUntilMs(objects: ObjectStore, service: Service): number {
  const stack = stackOf(service);
  const others = stack ? objects.find(servicesByStack, stack).filter((one) => one.id !== service.id) : [];
  const servers = serversIn(objects);

  const endsMs = others.flatMap((other) => {
    const evidence = evidenceIn(objects, other);
    // The records do not say whether a job belongs to the release, or is one that runs every few minutes.
    if (evidence.service.mode.endsWith("-job")) return [];

    const listens = servers.has(other.id) && !reportsReadiness(other.spec) ? "unknown" : "yes";
    return startingUntilMs({ evidence, condition: conditionOf(evidence, objects.nowMs), listens });
  });
  return Math.max(...endsMs);
}
