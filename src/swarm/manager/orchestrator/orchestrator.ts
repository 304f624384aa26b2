import type { Clock } from "../../../lib/base/clock.ts";
import { newSwarmId } from "../../../lib/base/ids.ts";
import { isolate } from "../../../lib/base/isolate.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Random } from "../../../lib/base/random.ts";
import type { Node, Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { Features } from "../../shared/feature.ts";
import { takenPortsOf } from "../../shared/port-takeover.ts";
import type { Draft, ObjectStore } from "../../shared/state/objects.ts";
import { ReconcileLoop } from "../../shared/state/reconcile-loop.ts";
import type { RebalanceReport } from "../../shared/swarm.ts";
import { isWithData } from "../../shared/volumes/locations.ts";
import { runsOnWhileDrained } from "../scheduler/drained-nodes.ts";
import { applyStep } from "./apply-step.ts";
import { startingNeeds } from "./boot-order.ts";
import { CrashLoops } from "./crash-loops.ts";
import { planNode, planUnprotected, withConfirmedEnd } from "./enforcer.ts";
import { planGlobal, planGlobalJob } from "./global.ts";
import { isRemovable, planHistory } from "./history.ts";
import { leavesAtShutdown } from "./host-shutdown.ts";
import { planReplicatedJob } from "./jobs.ts";
import { firstOf, nothing, type Plan, type ServiceView, type Step } from "./model.ts";
import { newTask } from "./new-task.ts";
import { type ClusterView, Rebalances, reportOf } from "./rebalances.ts";
import { planReplicated } from "./replicated.ts";
import { planResourceRelease, planStandbyRelease } from "./resource-release.ts";
import { RestartHistory } from "./restart-history.ts";
import { planRoutePort } from "./route-port.ts";
import { planRuns } from "./schedules.ts";
import { showFailure } from "./show-failure.ts";
import { Siblings } from "./siblings.ts";
import { isJob, slotKey } from "./slots.ts";
import { isStackStarting } from "./stack-start.ts";
import { isFirstHere, reasonOf, stillAwaited } from "./start-order.ts";
import { Worklist } from "./worklist.ts";

/** The most services in one write, so that others can write in between. */
const batchSize = 32;
/** A plan that never ends is a bug and must not write forever. */
const maxPasses = 16;
const retryMs = 1000;

interface OrchestratorOptions {
  readonly objects: ObjectStore;
  readonly features: Features;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

interface TaskOrigin {
  readonly service: Service;
  readonly siblings: Siblings;
}

/**
 * Creates and ends the tasks of services. A change only marks services to check. The state of updates and restarts
 * follows from stored objects, so another manager can continue.
 */
export class Orchestrator implements Disposable {
  /** How many objects were read. */
  looked = 0;
  readonly #options: OrchestratorOptions;
  readonly #memory: RestartHistory;
  readonly #crashLoops: CrashLoops;
  readonly #rebalances: Rebalances;
  readonly #rounds: ReconcileLoop;
  readonly #worklist: Worklist;
  #isClosed = false;

  constructor(options: OrchestratorOptions) {
    this.#options = options;
    const check = (ids: Iterable<string>) => {
      for (const id of ids) this.#worklist.services.add(id);
      this.#worklist.wake();
    };
    this.#rebalances = new Rebalances(options, check);
    this.#crashLoops = new CrashLoops(options.clock, check);
    this.#memory = new RestartHistory(options.clock, (taskId) => this.#rebalances.isLeaving(taskId));
    this.#rounds = new ReconcileLoop(() => this.#round(), { ...options, name: "orchestrator" });
    this.#worklist = new Worklist({
      ...options,
      memory: this.#memory,
      crashLoops: this.#crashLoops,
      rebalances: this.#rebalances,
      onWork: () => this.#rounds.trigger(),
    });
  }

  /** Checks every service once. */
  start(): void {
    this.#worklist.start();
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#rounds[Symbol.dispose]();
    this.#rebalances[Symbol.dispose]();
    this.#worklist[Symbol.dispose]();
  }

  /** Moves services' tasks to where they would be placed now. Returns the moves before they begin. */
  rebalance(serviceIds: readonly string[], dryRun: boolean): RebalanceReport {
    const { objects } = this.#options;
    const services = serviceIds.flatMap((id) => objects.get("service", id) ?? []);
    const report = reportOf(services, { nodes: objects.list("node"), tasks: objects.list("task"), objects });
    if (!dryRun && report.moves.length > 0) {
      const moving = new Set(report.moves.map(({ service }) => service));
      const chosen = services.filter(({ id, spec }) => moving.has(spec?.annotations?.name ?? id));
      this.#rebalances.begin(
        chosen.map(({ id }) => id),
        false,
      );
    }
    return report;
  }

  /** Why the service's new tasks must wait. */
  #waitsFor(draft: Draft, service: Service): string | undefined {
    const awaited = stillAwaited(draft, service);
    for (const { names } of awaited) this.#worklist.noteWaiting(service, names);
    return reasonOf(awaited);
  }

  #startingNeeds(draft: Draft, service: Service): readonly string[] {
    const names = startingNeeds(draft, service);
    this.#worklist.noteWaiting(service, names);
    return names;
  }

  async #round(): Promise<void> {
    const nodes = [...this.#worklist.nodes];
    this.#worklist.nodes.clear();
    const services = [...this.#worklist.services].slice(0, batchSize);
    for (const id of services) this.#worklist.services.delete(id);
    try {
      await this.#options.objects.write((draft) => {
        for (const id of nodes) {
          if (draft.isFull) this.#worklist.nodes.add(id);
          else isolate(this.#options.log, { kind: "node", id }, () => this.#reconcileNode(draft, id));
        }
        for (const id of services) this.#reconcileIsolated(draft, id);
      });
    } catch (error) {
      // Nothing was written, so everything must be looked at again.
      for (const id of nodes) this.#worklist.nodes.add(id);
      for (const id of services) {
        this.#worklist.services.add(id);
        this.#rebalances.forgetMove(id);
      }
      throw error;
    }
    this.#worklist.wake();
  }

  #reconcileNode(draft: Draft, id: string): void {
    const tasks = draft.tasksOf("node", id);
    this.looked += tasks.length + 1;
    const end = (task: Task) => {
      if (draft.isFull) this.#worklist.nodes.add(id);
      else draft.put("task", withConfirmedEnd(draft, task));
    };
    for (const task of planNode(draft.get("node", id), tasks, this.#nowMs())) end(task);
    for (const task of planUnprotected(draft, id, this.#nowMs())) end(task);
  }

  /** An error in one service must not affect others. Its tasks show it until a later attempt succeeds. */
  #reconcileIsolated(draft: Draft, id: string): void {
    const failure = isolate(this.#options.log, { kind: "service", id }, () => this.#reconcile(draft, id));
    if (failure !== undefined) this.#worklist.scheduleAt(id, this.#nowMs() + retryMs);
    showFailure(draft, id, failure);
  }

  #reconcile(draft: Draft, id: string): void {
    if (this.#isClosed) return;
    let recheckMs: number | undefined;
    for (let pass = 0; ; pass++) {
      if (draft.isFull) {
        this.#worklist.services.add(id);
        return;
      }
      const plan = this.#plan(draft, id);
      recheckMs = plan.recheckMs;
      if (plan.steps.length === 0) break;
      if (pass === maxPasses) {
        this.#options.log.error("a service does not converge", { service: id });
        recheckMs = this.#nowMs() + retryMs;
        break;
      }
      this.#applyPlan(draft, id, plan);
    }
    this.#worklist.scheduleAt(id, recheckMs);
  }

  #plan(draft: Draft, id: string): Plan {
    const tasks = draft.tasksOf("service", id);
    const service = draft.get("service", id);
    const cluster = draft.list("cluster")[0];
    this.looked += tasks.length + 1;
    if (cluster === undefined) return nothing;
    const node = (nodeId: string) => draft.get("node", nodeId);
    if (service === undefined || service.pendingDelete) return planRemoval(tasks, node);
    const nodes = (): readonly Node[] => {
      const all = draft.list("node");
      this.looked += all.length;
      return all;
    };
    const everything = (): ClusterView => {
      const all = { nodes: nodes(), tasks: draft.list("task"), objects: draft };
      this.looked += all.tasks.length;
      return all;
    };
    const view = {
      service,
      tasks,
      cluster,
      features: this.#options.features,
      node,
      nodes,
      // The time of this write, so that its objects are never older than an update that begins in it.
      nowMs: draft.nowMs,
      memory: this.#memory,
      crashDelayMs: (ended: Task) => this.#crashLoops.delayMs(service, ended),
      waitsFor: () => this.#waitsFor(draft, service),
      startingNeeds: () => this.#startingNeeds(draft, service),
      isStackStarting: () => isStackStarting(draft, service),
      hasData: (task: Task) => isWithData(draft, task),
      staysWithVolumes: (task: Task) => runsOnWhileDrained(draft, task, task.nodeId),
      leavesAtShutdown: (task: Task) => leavesAtShutdown(draft, task),
    };
    return firstOf(
      () => planOf(view),
      () => planRoutePort(view),
      () => planStandbyRelease(view, draft, everything),
      () => (isJob(view) ? nothing : planResourceRelease(view, draft, everything)),
      () => planHistory(view),
      () => this.#rebalances.next(view, everything),
    );
  }

  /** Applies as many steps as the write can take. */
  #applyPlan(draft: Draft, serviceId: string, { steps }: Plan): void {
    let siblings: Siblings | undefined;
    for (const [at, step] of steps.entries()) {
      // All steps for one slot belong into the same write.
      if (draft.isFull && slotOf(step) !== slotOf(steps[at - 1])) return;
      const service = draft.get("service", serviceId);
      if (step.kind !== "create") {
        applyStep(draft, step, { service, features: this.#options.features });
      } else if (service !== undefined) {
        siblings ??= new Siblings(draft, service, takenPortsOf(draft, service));
        this.#createTask(draft, { service, siblings }, step);
      }
    }
  }

  #createTask(draft: Draft, { service, siblings }: TaskOrigin, step: Extract<Step, { kind: "create" }>): void {
    const [cluster] = draft.list("cluster");
    if (cluster === undefined) return;

    const id = newSwarmId(this.#options.random);
    const node = draft.get("node", step.nodeId);
    let task = newTask(step, { id, service, cluster, siblings, nowMs: this.#nowMs() });
    for (const feature of this.#options.features) task = feature.completeTask?.(task, node) ?? task;

    if (this.#mustWait(draft, task, { service, siblings })) task = { ...task, desiredState: TaskState.READY };
    draft.put("task", task);
  }

  #mustWait(draft: Draft, task: Task, { service, siblings }: TaskOrigin): boolean {
    if (!("weft.start-after" in (service.spec?.annotations?.labels ?? {}))) return false;
    return isFirstHere(this.#memory, task, siblings.inSlot(task)) && this.#waitsFor(draft, service) !== undefined;
  }

  #nowMs(): number {
    return this.#options.clock.wall().getTime();
  }
}

/** The slot or node that the step is about. */
function slotOf(step: Step | undefined): string | undefined {
  if (step?.kind === "create") return slotKey(step);
  return step !== undefined && "task" in step ? slotKey(step.task) : undefined;
}

function planOf(view: ServiceView): Plan {
  switch (view.service.spec?.mode.case) {
    case "replicated":
    case undefined:
      return planReplicated(view);
    case "global":
      return planGlobal(view);
    case "replicatedJob":
      return planRuns(view, planReplicatedJob);
    case "globalJob":
      return planRuns(view, planGlobalJob);
  }
}

/** Removes a deleted service with its tasks. A service that is marked for deletion goes with its last task. */
function planRemoval(tasks: readonly Task[], node: (id: string) => Node | undefined): Plan {
  const steps = tasks.flatMap((task): readonly Step[] => {
    if (task.desiredState !== TaskState.REMOVE) return [{ kind: "desire", task, state: TaskState.REMOVE }];
    return isRemovable({ node }, task) ? [{ kind: "delete", task }] : [];
  });
  return { steps, recheckMs: undefined };
}
