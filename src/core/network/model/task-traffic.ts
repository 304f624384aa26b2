// Decides whether a task gets this node's traffic, and says what follows for the balancers, DNS, the proxy and flows.
// Pure. `decideTraffic` gives each task of a service its state:
//
//   the task                                  is reached   is blocked            its node does not answer
//   is not healthy yet                        starting     starting              starting
//   is active                                 serving      blocked               lost (*)
//   is of the new release before the switch   idle         idle-blocked          lost (*)
//   is of the previous release after it       standby      idle-blocked          lost (*)
//   is stopping                               draining     draining-blocked      lost
//
// (*) If no active task's node answers, one that may come back is better than none. An active task is then
// `last-resort` or `last-resort-blocked`. An idle one is `idle-lost`, or `standby-lost` if it would be `standby`.

import type { TaskPhase } from "./model.ts";
import type { BlueGreenSettings } from "./service-settings.ts";

/** With `fallback`, the task is used only while no other one has `yes`. */
export type Use = "yes" | "fallback" | "no";

type Row = readonly [
  connections: Use,
  flows: Use,
  ownNames: Use,
  taskNames: Use,
  roundRobinName: Use,
  virtualIpName: Use,
  oldAssets: "yes" | "no",
  drain: "confirm" | "leave" | "none",
];

// A blocked or idle task stays in `tasks.NAME`, because a cluster's member that finds no others there would found a
// second cluster. A draining one keeps the virtual IP resolvable, so that clients wait instead of failing.
// It keeps its own names too, because the members of a cluster call it by them until it has ended.
// biome-ignore format: the columns are aligned.
const rows = {
  //                      connections flows       ownNames    taskNames   roundRobin  virtualIp   oldAssets drain
  "starting":            ["no",       "no",       "yes",      "yes",      "yes",      "no",       "no",     "none"],
  "serving":             ["yes",      "yes",      "yes",      "yes",      "yes",      "yes",      "no",     "none"],
  "blocked":             ["fallback", "fallback", "yes",      "yes",      "fallback", "yes",      "no",     "none"],
  "last-resort":         ["yes",      "yes",      "fallback", "fallback", "fallback", "fallback", "no",     "none"],
  "last-resort-blocked": ["fallback", "fallback", "fallback", "fallback", "fallback", "fallback", "no",     "none"],
  "idle":                ["no",       "yes",      "yes",      "yes",      "fallback", "yes",      "no",     "none"],
  "idle-blocked":        ["no",       "fallback", "yes",      "yes",      "fallback", "yes",      "no",     "none"],
  "idle-lost":           ["no",       "no",       "yes",      "yes",      "fallback", "yes",      "no",     "none"],
  "standby":             ["no",       "yes",      "yes",      "yes",      "fallback", "yes",      "yes",    "none"],
  "standby-lost":        ["no",       "no",       "yes",      "yes",      "fallback", "yes",      "yes",    "none"],
  "draining":            ["no",       "yes",      "fallback", "no",       "no",       "fallback", "no",     "confirm"],
  "draining-blocked":    ["no",       "fallback", "fallback", "no",       "no",       "fallback", "no",     "confirm"],
  "lost":                ["no",       "no",       "no",       "no",       "no",       "fallback", "no",     "leave"],
} as const satisfies Record<string, Row>;

export type TrafficState = keyof typeof rows;

/** The columns of the table. Only tasks of the same service see the names of a starting task. */
export interface TrafficEffects {
  /** Whether it gets new connections from virtual IPs and the routing mesh, and requests from HTTP proxies. */
  readonly connections: Use;
  /** Whether its UDP flows and unanswered connections stay. A `fallback` gives way to a `yes` in `connections`. */
  readonly flows: Use;
  /** Its container's name, short id and host name. Its reverse name exists unless this is `no`. */
  readonly ownNames: Use;
  /** Whether its address is in `tasks.NAME`. Its SRV records exist unless this is `no`. */
  readonly taskNames: Use;
  /** Whether its address is among those of a service without a virtual IP. */
  readonly roundRobinName: Use;
  /** Whether it makes the service's name resolve to the virtual IP. */
  readonly virtualIpName: Use;
  /** Whether proxies look there for static files that the current release lacks. */
  readonly oldAssets: "yes" | "no";
  /** Whether this node confirms that it no longer needs the task, leaves an earlier confirmation, or has none. */
  readonly drain: "confirm" | "leave" | "none";
}

interface Task {
  readonly traffic: TrafficState;
}

export function effectsOf({ traffic }: Task): TrafficEffects {
  const [connections, flows, ownNames, taskNames, roundRobinName, virtualIpName, oldAssets, drain] = rows[traffic];
  return { connections, flows, ownNames, taskNames, roundRobinName, virtualIpName, oldAssets, drain };
}

/** Whether the task gets new connections, at least as a fallback. */
export function takesConnections(task: Task): boolean {
  return effectsOf(task).connections !== "no";
}

/** Those among the tasks that get new connections. */
export function receiversOf<T extends Task>(tasks: readonly T[]): readonly T[] {
  const reached = tasks.filter((task) => effectsOf(task).connections === "yes");
  return reached.length > 0 ? reached : tasks.filter(takesConnections);
}

/** Those among the tasks with which UDP flows and unanswered connections stay. */
export function keepingFlows<T extends Task>(tasks: readonly T[]): readonly T[] {
  const isAnyReached = tasks.some((task) => effectsOf(task).connections === "yes");
  return tasks.filter((task) => {
    const { flows } = effectsOf(task);
    return flows === "yes" || (flows === "fallback" && !isAnyReached);
  });
}

/** The facts that this node has about a task. */
export interface TaskFacts {
  readonly taskId: string;
  readonly phase: TaskPhase;
  /** Whether its node does not answer. */
  readonly isUnreachable: boolean;
  /** Whether packets between this node and the task's get lost. Other nodes may reach it. */
  readonly isBlocked: boolean;
}

/**
 * Returns the function that gives the state of each of a service's tasks on one network.
 * @param blueGreen set while the service has tasks of two releases.
 */
export function decideTraffic(
  tasks: readonly TaskFacts[],
  blueGreen: BlueGreenSettings | undefined,
): (task: TaskFacts) => TrafficState {
  const active = tasks.filter(({ phase }) => phase === "active");
  const answering = active.filter(({ isUnreachable }) => !isUnreachable);
  const usable = answering.length > 0 ? answering : active;
  const idleIds = idleIdsOf(usable, blueGreen);

  return (task) => {
    if (task.phase === "starting") return "starting";
    if (task.phase === "draining") return drainingStateOf(task);
    if (task.isUnreachable && answering.length > 0) return "lost";
    if (idleIds.has(task.taskId)) return blueGreen?.isSwitched ? standbyStateOf(task) : idleStateOf(task);
    return servingStateOf(task);
  };
}

/** The tasks of the release that is not chosen. While the chosen one has no task they serve, and need no manager for it. */
function idleIdsOf(usable: readonly TaskFacts[], blueGreen: BlueGreenSettings | undefined): ReadonlySet<string> {
  if (blueGreen === undefined) return new Set();

  const previous = new Set(blueGreen.previousTasks);
  const idle = usable.filter(({ taskId }) => previous.has(taskId) === blueGreen.isSwitched);
  if (idle.length === usable.length) return new Set();

  return new Set(idle.map(({ taskId }) => taskId));
}

function servingStateOf({ isUnreachable, isBlocked }: TaskFacts): TrafficState {
  if (isUnreachable) return isBlocked ? "last-resort-blocked" : "last-resort";
  return isBlocked ? "blocked" : "serving";
}

function idleStateOf({ isUnreachable, isBlocked }: TaskFacts): TrafficState {
  if (isUnreachable) return "idle-lost";
  return isBlocked ? "idle-blocked" : "idle";
}

function standbyStateOf(task: TaskFacts): TrafficState {
  if (task.isBlocked) return idleStateOf(task);
  return task.isUnreachable ? "standby-lost" : "standby";
}

function drainingStateOf({ isUnreachable, isBlocked }: TaskFacts): TrafficState {
  if (isUnreachable) return "lost";
  return isBlocked ? "draining-blocked" : "draining";
}
