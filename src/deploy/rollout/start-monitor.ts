import type { Clock } from "../../base/clock.ts";
import { readyPortLabel, readyPortOf } from "../../base/ready-port.ts";
import { differences } from "../observe/differences.ts";
import type { Task } from "../observe/docker-api.ts";
import { isRunning, type Progress } from "../observe/progress.ts";
import type { TaskProbes } from "../observe/task-probes.ts";
import { hasHealthCheck, isJob, type ServiceSpec } from "../stack/model.ts";

export const notListeningWarning = "warning: it does not listen on port";
/** A release may have given up a port, so the wait for it ends without a failure. */
const listenTimeoutMs = 30_000;
/** Servers such as gunicorn listen before they load the application, which may then crash. */
const crashWatchMs = 15_000;
/** The time for a health check that has failed in the previous task, from when the new one listens. */
const suspectCheckMs = 10_000;
/** From here on Linux chooses ports by chance, so the next task has others. */
const firstEphemeralPort = 32768;

interface MonitorOptions {
  readonly probes: TaskProbes;
  readonly clock: Pick<Clock, "now">;
  readonly report: (text: string) => void;
}

export interface Examination {
  readonly progress: Progress;
  /** Whether the deployment must go on, and examine the service again although no event comes. */
  readonly isPending: boolean;
}

/** How far a task without a health check is. The last two are final. */
type Phase = "opening" | "watched" | "accepted" | "closed";

/** Follows the new tasks of one service, and compares them with the task that ran before the update. */
export class StartMonitor {
  readonly #spec: ServiceSpec;
  readonly #options: MonitorOptions;
  #formerPorts: readonly number[] = [];
  #isCheckSuspect = false;
  /** Whether this is an update. A new service and a return to the earlier spec have nothing to go back to. */
  #shouldWatch = false;
  readonly #phases = new Map<string, Phase>();
  readonly #deadlinesMs = new Map<string, number>();
  readonly #reported = new Set<string>();

  /** @param spec the spec that the service gets. */
  constructor(spec: ServiceSpec, options: MonitorOptions) {
    this.#spec = spec;
    this.#options = options;
  }

  /** @param tasks those of the service, just before its update. */
  async observePredecessor(tasks: readonly Task[]): Promise<void> {
    const { probes, report } = this.#options;
    const template = this.#spec.TaskTemplate;
    for (const { ID } of tasks) this.#phases.set(ID, "accepted");
    const task = tasks.find(isRunning);
    this.#shouldWatch = tasks.length > 0;
    if (task === undefined || isJob(this.#spec)) return;
    this.#formerPorts = ((await probes.ports(task)) ?? []).filter((port) => port < firstEphemeralPort);
    // After any other change, the old task says nothing about the new check.
    if (!hasHealthCheck(template) || differences(template, task.Spec).join() !== "Healthcheck") return;
    const exitCode = (await probes.tryCheck(task, template.ContainerSpec.Healthcheck?.Test ?? [])) ?? 0;
    this.#isCheckSuspect = exitCode !== 0;
    if (this.#isCheckSuspect) report(`the new health check fails in the running task, with status ${exitCode}`);
  }

  /** A monitor for the return to the earlier spec. */
  forRollback(spec: ServiceSpec): StartMonitor {
    const monitor = new StartMonitor(spec, this.#options);
    monitor.#formerPorts = this.#formerPorts;
    return monitor;
  }

  /** @param tasks those of the service. */
  async examine(progress: Progress, tasks: readonly Task[], { isLate = false } = {}): Promise<Examination> {
    if (progress.kind === "ready" && !hasHealthCheck(this.#spec.TaskTemplate)) {
      const phases = await Promise.all(tasks.filter(isRunning).map((task) => this.#advance(task, isLate)));
      const isPending = phases.includes("opening") || phases.includes("watched");
      return { progress: { ...progress, text: describePhases(phases) ?? progress.text }, isPending };
    }
    if (progress.kind !== "starting") return { progress, isPending: false };
    const task = tasks.find(({ DesiredState, Status }) => DesiredState === "running" && Status.State === "starting");
    if (task === undefined) return { progress, isPending: false };
    const check = await this.#options.probes.failedCheck(task);
    if (check === undefined) return { progress, isPending: true };
    const output = check.lines.at(-1)?.slice(0, 200) ?? "no output";
    this.#reportOnce(`its health check fails so far, with status ${check.exitCode}: ${output}`);
    const hasStarted = this.#isCheckSuspect && (await this.#missingPort(task)) === undefined;
    if (!hasStarted || !this.#hasWaited(task, suspectCheckMs)) return { progress, isPending: true };
    const text = "the new health check fails, as it did in the previous task";
    return { progress: { kind: "failed", text, task }, isPending: false };
  }

  async #advance(task: Task, isLate: boolean): Promise<Phase> {
    let phase = this.#phases.get(task.ID) ?? "opening";
    if (phase === "opening") phase = await this.#checkPorts(task, isLate);
    if (phase === "watched" && (isLate || this.#hasWaited(task, crashWatchMs))) phase = "accepted";
    this.#phases.set(task.ID, phase);
    return phase;
  }

  async #checkPorts(task: Task, isLate: boolean): Promise<Phase> {
    const port = await this.#missingPort(task);
    const hasLabel = readyPortOf(this.#spec.Labels) !== undefined;
    if (port === undefined) {
      if (!this.#shouldWatch || (await this.#options.probes.hasCheck(task)) !== false) return "accepted";
      this.#deadlinesMs.delete(task.ID);
      if (!hasLabel && this.#formerPorts.length > 0)
        this.#reportOnce(
          "it has no healthcheck, so it gets clients even if it cannot serve them: see docs/deploy.md#update-without-failed-requests",
        );
      return "watched";
    }
    if (isLate || this.#hasWaited(task, listenTimeoutMs)) {
      this.#reportOnce(`${notListeningWarning} ${port}`);
      return "closed";
    }
    const advice = `; to keep clients away, add a healthcheck, or the label ${readyPortLabel}=${port} if it loads before it listens`;
    this.#reportOnce(`waiting until it listens on port ${port}${hasLabel ? "" : advice}`);
    return "opening";
  }

  /** A node of an earlier release ignores the label, so its port is checked here too. */
  async #missingPort(task: Task): Promise<number | undefined> {
    const labelled = readyPortOf(this.#spec.Labels);
    const wanted = labelled === undefined ? this.#formerPorts : [labelled];
    if (wanted.length === 0) return undefined;
    const ports = (await this.#options.probes.ports(task)) ?? wanted;
    return wanted.find((port) => !ports.includes(port));
  }

  /** The time counts from the first call for this task. */
  #hasWaited({ ID }: Task, durationMs: number): boolean {
    const nowMs = this.#options.clock.now();
    const deadlineMs = this.#deadlinesMs.get(ID) ?? nowMs + durationMs;
    this.#deadlinesMs.set(ID, deadlineMs);
    return nowMs >= deadlineMs;
  }

  /** Lines that differ only in numbers, such as the times in a check's output, count as the same. */
  #reportOnce(text: string): void {
    const key = text.replaceAll(/\d+/g, "");
    if (!this.#reported.has(key)) this.#options.report(text);
    this.#reported.add(key);
  }
}

function describePhases(phases: readonly Phase[]): string | undefined {
  if (phases.includes("opening") || phases.includes("closed")) return "started, not listening yet";
  return phases.includes("watched") ? `started; watching for a crash for ${crashWatchMs / 1000} seconds` : undefined;
}
