import { readLabel } from "../../../lib/base/labels/read.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { stopContainer } from "./container-actions.ts";
import { staysUnhealthy } from "./needed-services.ts";
import type { RunnerContext, RunnerEngine } from "./runner-context.ts";

interface HealthOptions extends Pick<RunnerEngine, "containers">, Pick<RunnerContext, "networks" | "clock" | "log"> {
  readonly task: () => Task;
  readonly containerId: string;
}

/** Watches the health of a task's container, and stops an unhealthy one. */
export class TaskHealth implements Disposable {
  /** Whether the container was stopped because of its health. */
  isUnhealthy = false;
  readonly #options: HealthOptions;
  readonly #healthy = Promise.withResolvers<true>();
  readonly #listener: Disposable;

  constructor(options: HealthOptions, signal: AbortSignal) {
    this.#options = options;
    const { containers, containerId } = options;
    const { state, health } = containers.find(containerId);
    this.#listener = containers.events(({ id, action }) => {
      if (id === containerId) this.#onEvent(action, signal);
    });
    if (state.kind === "running" && health !== undefined) this.#onEvent(`health_status: ${health.status}`, signal);
  }

  /** Resolves when the container is healthy for the first time. */
  get healthy(): Promise<true> {
    return this.#healthy.promise;
  }

  [Symbol.dispose](): void {
    this.#listener[Symbol.dispose]();
  }

  #onEvent(action: string, signal: AbortSignal): void {
    if (action === "health_status: healthy") this.#healthy.resolve(true);
    if (action !== "health_status: unhealthy") return;
    const { task, log } = this.#options;
    this.#stop(signal).catch((error: unknown) => {
      if (!signal.aborted) log.error("cannot stop an unhealthy task", { task: task().id, error });
    });
  }

  /** Once begun, the stop continues when the task must stop, because it ends in the same way. */
  async #stop(signal: AbortSignal): Promise<void> {
    const { containers, containerId, task, networks, clock } = this.#options;
    const needed = readLabel(task().serviceAnnotations?.labels, "weft.unhealthy-without") ?? [];
    const isAvailable = (name: string) => networks().isAvailable(containers.find(containerId).sandboxId ?? "", name);
    const lacksService = () => !needed.every(isAvailable);
    const failures = () => {
      const { state, health } = containers.find(containerId);
      return state.kind === "running" && health?.status === "unhealthy" ? health.failingStreak : undefined;
    };
    if (lacksService() && !(await staysUnhealthy({ failures, lacksService, clock }, signal))) return;
    if (this.isUnhealthy) return;
    this.isUnhealthy = true;
    await stopContainer(this.#options, containerId, new AbortController().signal);
  }
}
