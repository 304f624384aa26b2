// The causes of failing calls that are facts in the swarm's records or a kernel's. Nothing here is inferred from counts.

import * as z from "zod";
import { isLoopback } from "../../../lib/base/ip.ts";
import { DoctorCalls } from "../../../lib/wire/gen/node_doctor_pb.ts";
import type { Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { ipField, portField } from "../../../lib/wire/json/fields.ts";
import {
  answersOf,
  changedMs,
  type NodeClient,
  nameOfService,
  slotName,
  stateOf,
  taskName,
} from "../../../swarm/shared/mod.ts";
import type { Call, FailingCalls } from "../../traffic/mod.ts";
import {
  type Callee,
  describeListeners,
  explainMissingListener,
  explainPause,
  explainRefusal,
  findRefusal,
} from "../explanations.ts";
import { whyNoTaskRuns } from "../no-running-task.ts";
import { advise, type Remedy, run } from "../remedy.ts";
import { limitsSchema } from "../reports/limits.ts";
import type { SwarmSources } from "./check.ts";

/** Facts that may matter. The kernel clears the port if a blocking `connect` fails, and then they are all that is known. */
interface Hint {
  readonly evidence: readonly string[];
  readonly remedy: Remedy | string;
}

interface CallCause extends Hint {
  readonly kind: "ended-task" | "policy" | "no-task" | "not-listening" | "paused" | "file-limit" | "cpu-limit";
  /** Completes "calls from A to B are refused: …". */
  readonly what: string;
}

export type Explanation = CallCause | (Hint & { readonly kind?: undefined });

/** Empty on a host that is no manager. */
export interface Records {
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
}

const askTimeoutMs = 3000;
/** A task that uses up its CPU time in fewer periods has only had a burst. */
const minThrottledShare = 0.8;
const stateSchema = z.object({
  isRunning: z.boolean(),
  isPaused: z.boolean(),
  listeners: z.array(z.object({ address: ipField, port: portField })),
});

export async function findCause(
  call: Call,
  symptom: FailingCalls["symptom"],
  sources: SwarmSources & Records,
  signal: AbortSignal,
): Promise<Explanation | undefined> {
  // A worker takes other services for outside servers, to which other rules apply.
  if (symptom === "lost" || (call.from.kind === "service" && sources.services.length === 0)) return undefined;
  const hasNotOpened = symptom === "refused" || symptom === "unanswered";

  const ended = hasNotOpened ? endedTaskAt(call.to.replica ?? "", { caller: call.from.name, ...sources }) : undefined;
  if (ended !== undefined) return ended;

  const all = await Promise.all([
    hasNotOpened ? deniedByPolicy(call, sources) : undefined,
    causeAtCallee(call, symptom, sources, signal),
  ]);
  return all.find((one) => one?.kind !== undefined) ?? all.find((one) => one !== undefined);
}

/** Undefined unless the address, on one of the calling service's networks, was a task's and is nobody's now. Pure. */
export function endedTaskAt(
  address: string,
  { caller, services, tasks }: Records & { readonly caller: string },
): CallCause | undefined {
  const callerId = services.find((service) => nameOfService(service) === caller)?.id;
  const own = tasks.filter(({ serviceId }) => serviceId === callerId).flatMap(({ networks }) => networks);
  const networkIds = new Set(own.map(({ network }) => network?.id));
  const holders = tasks.filter(({ networks }) =>
    networks.some((one) => networkIds.has(one.network?.id) && one.addresses.some((a) => a.startsWith(`${address}/`))),
  );
  const [last] = holders.toSorted((a, b) => changedMs(b) - changedMs(a));
  if (last === undefined || holders.some((task) => stateOf(task) <= TaskState.RUNNING)) return undefined;

  const service = nameOfService(services.find(({ id }) => id === last.serviceId));
  if (service === "") return undefined;
  const restart = run`docker service update --force ${caller}`;
  const lastingFix = `let ${caller} look the name up again regularly, or call the virtual IP of ${service}`;
  return {
    kind: "ended-task",
    what: `that address belonged to ${service}.${slotName(last)} until ${timeOf(changedMs(last))}`,
    evidence: [],
    remedy: advise`${lastingFix}. For now, restart it: ${restart}`,
  };
}

async function deniedByPolicy({ from, to, port }: Call, { policy }: SwarmSources): Promise<Explanation | undefined> {
  const terms = to.kind === "outside" ? [to.name, to.replica ?? to.name] : [to.name];
  const target = port === 0 ? ({ protocol: "other" } as const) : ({ protocol: "tcp", port } as const);
  const refusal = await findRefusal(policy, { from: from.name, terms, target });
  if (refusal === undefined) return undefined;

  if (port === 0) {
    const remedy = advise`see what it has denied with: ${run`weft flows ${from.name} --refused`}`;
    return { evidence: ["the kernel has not kept the port, and network policy denies some or all"], remedy };
  }
  const { evidence, remedy: commands } = explainRefusal(refusal);
  const remedy = advise`if they should be allowed: ${commands.text === "" ? "change these rules" : commands}`;
  return { kind: "policy", what: "network policy denies them", evidence, remedy };
}

async function causeAtCallee(
  call: Call,
  symptom: FailingCalls["symptom"],
  { swarm, clock, services, tasks }: SwarmSources & Records,
  signal: AbortSignal,
): Promise<Explanation | undefined> {
  const { to } = call;
  const hasNotOpened = symptom === "refused" || symptom === "unanswered";
  const service = services.find((one) => to.kind === "service" && nameOfService(one) === to.name);
  if (service === undefined) return undefined;
  const own = tasks.filter(({ serviceId }) => serviceId === service.id);
  const running = own.filter((task) => stateOf(task) === TaskState.RUNNING);
  if (running.length === 0) return hasNotOpened ? withoutTask(service, own, clock.wall().getTime()) : undefined;

  const task = running.find((one) => to.replica === null || taskName(one).startsWith(`${to.replica}.`));
  if (task === undefined) return undefined;
  const replica = `${to.name}.${slotName(task)}`;
  const request = { term: taskName(task) };
  const askNode = async <T>(ask: (client: NodeClient<typeof DoctorCalls>, until: AbortSignal) => Promise<T>) =>
    answersOf(
      await swarm.askNodes({ service: DoctorCalls, nodes: [task.nodeId], timeoutMs: askTimeoutMs, ask }, signal),
    );

  const [state] = await askNode(async (client, until) => {
    return stateSchema.optional().parse((await client.describe(request, until)).container);
  });
  if (state === undefined) return undefined;
  const container = { name: request.term, listeners: state.listeners };
  const callee = { name: replica, shown: replica, node: to.node ?? "its host", container };
  if (state.isPaused && symptom !== "refused") return { kind: "paused", ...explainPause(callee) };
  if (!state.isRunning) return undefined;

  const missing = hasNotOpened ? missingListener(call, callee) : undefined;
  if (missing?.kind !== undefined || symptom === "refused") return missing;
  const [limits] = await askNode(async (client, until) => limitsSchema.parse(await client.readLimits(request, until)));
  return (limits && reachedLimit(limits, { replica, service: to.name }, symptom)) ?? missing;
}

/** The counters do not say which of the task's addresses was called, so any but loopback may be right. */
function missingListener({ from, to, port }: Call, callee: Callee): Explanation | undefined {
  const { listeners } = callee.container;
  const kind = "not-listening";
  if (listeners.length === 0) {
    const remedy = advise`read the log with: ${run`docker service logs --tail 50 ${to.name}`}`;
    return { kind, what: `${callee.shown} listens on no port`, evidence: [], remedy };
  }

  // If the port is unknown, it may be any.
  const atPort = listeners.filter((one) => port === 0 || one.port === port);
  if (atPort.every(({ address }) => isLoopback(address))) {
    const found = explainMissingListener(callee, { address: to.name, port: atPort[0]?.port ?? port });
    return {
      kind,
      ...found,
      ...(atPort.length === 0 && { remedy: `correct the port in ${from.name}, or in ${to.name}` }),
    };
  }
  if (port !== 0) return undefined;
  const evidence = ["the kernel has not kept the port that was called", describeListeners(callee)];
  return { evidence, remedy: `compare that port with the settings of ${from.name}` };
}

function reachedLimit(
  { maxFiles, throttledShare }: z.infer<typeof limitsSchema>,
  { replica, service }: { readonly replica: string; readonly service: string },
  symptom: FailingCalls["symptom"],
): CallCause | undefined {
  if (maxFiles > 0) {
    const raise = run`docker service update --ulimit-add ${`nofile=${4 * maxFiles}`} ${service}`;
    const remedy = advise`unless the program leaks them, raise it with: ${raise}`;
    return { kind: "file-limit", what: `${replica} is at its limit of ${maxFiles} open files`, evidence: [], remedy };
  }

  // A lack of CPU time delays calls, but does not reset them.
  if (throttledShare < minThrottledShare || symptom === "reset" || symptom === "cut") return undefined;
  return {
    kind: "cpu-limit",
    what: `${replica} is at its limit of CPU`,
    evidence: [`the kernel has throttled it in ${Math.round(100 * throttledShare)} % of the last second's periods`],
    remedy: advise`add replicas, or raise the limit with: ${run`docker service update --limit-cpu CPUS ${service}`}`,
  };
}

/** Pure. */
export function withoutTask(service: Service, tasks: readonly Task[], nowMs: number): CallCause {
  const name = nameOfService(service);
  return {
    kind: "no-task",
    what: `${name} has no running task, because ${whyNoTaskRuns(service, tasks, nowMs)}`,
    evidence: [],
    remedy: isScaledToZero(service)
      ? advise`start it with: ${run`docker service scale ${name}=1`}`
      : advise`see why with: ${run`docker service ps --no-trunc ${name}`}`,
  };
}

export function isScaledToZero({ spec }: Service): boolean {
  return spec?.mode.case === "replicated" && spec.mode.value.replicas === 0n;
}

/** Such as `14:05:30 UTC`. */
export function timeOf(ms: number): string {
  return `${new Date(ms).toISOString().slice(11, 19)} UTC`;
}
