// The steps of a host's shutdown, or of weftd's stop, that need the other nodes.

import { once } from "node:events";
import { rm } from "node:fs/promises";
import { createServer } from "node:net";
import { type ContainerRecord, type HostContainers, mayControlNetwork } from "../../core/engine/mod.ts";
import type { Feature } from "../../swarm/feature/mod.ts";
import type { OpenSwarm } from "../../swarm/node/mod.ts";
import type { DaemonOptions } from "./modules/context.ts";
import { sendServiceStatus } from "./service-manager.ts";
import { serviceStopSeconds } from "./stop-containers.ts";

const moveSeconds = 60;
/** Some clouds cut the power after 30 s. That leaves a database the default grace period, and the host a few seconds. */
const dataSeconds = 15;

interface Workloads {
  readonly containers: Pick<HostContainers, "list" | "stopAll">;
  readonly swarm: Pick<OpenSwarm, "announceShutdown" | "stopStayingTasks" | "stopTasks">;
  readonly features: readonly Pick<Feature, "beforeShutdown">[];
}

type Options = Pick<DaemonOptions, "clock" | "log" | "isLastStop">;

export class HostShutdown implements Disposable {
  readonly #workloads: Workloads;
  readonly #options: Options;
  readonly #closed = new AbortController();
  #moved: Promise<void> | undefined;

  constructor(workloads: Workloads, options: Options) {
    this.#workloads = workloads;
    this.#options = options;
  }

  /** Gives other nodes a limited time to take over this host's addresses and tasks. Later calls wait for the first. */
  moveTasks(): Promise<void> {
    sendServiceStatus(`EXTEND_TIMEOUT_USEC=${(moveSeconds + serviceStopSeconds) * 1e6}`, this.#options.log);
    this.#moved ??= this.#move();
    return this.#moved;
  }

  /** Serves weftd-shutdown.service. During a shutdown, a connection stays open until this host runs no task. */
  async listen(path: string): Promise<void> {
    await rm(path, { force: true });
    const server = createServer((socket) => {
      // A client that has gone needs no response.
      socket.on("error", () => {});
      this.#endTasks()
        .finally(() => socket.destroy())
        .catch((error: unknown) => this.#warn("cannot stop all tasks before the host's other services", error));
    });
    await once(server.listen({ path, signal: this.#closed.signal }), "listening");
  }

  [Symbol.dispose](): void {
    this.#closed.abort(new Error("weftd is stopping"));
  }

  async #endTasks(): Promise<void> {
    if (!(await this.#options.isLastStop())) return;
    await this.moveTasks();
    await this.#workloads.swarm.stopTasks(this.#closed.signal);
  }

  async #move(): Promise<void> {
    const { features, swarm } = this.#workloads;
    // The move does not wait for this, because `stopContainers` waits for the same containers.
    this.#stopWriters(this.#closed.signal).catch((error: unknown) =>
      this.#warn("cannot stop all containers with data", error),
    );
    for (const feature of features) await feature.beforeShutdown?.(this.#workloads);
    await swarm
      .announceShutdown(this.#options.clock.timeout(moveSeconds * 1000))
      .catch((error: unknown) => this.#warn("cannot move all tasks to other nodes before the shutdown", error));
  }

  /** It waits first, because the tasks that move may need their database to start. */
  async #stopWriters(signal: AbortSignal): Promise<void> {
    const { containers, swarm } = this.#workloads;
    await this.#options.clock.sleep(dataSeconds * 1000, signal);
    const taskIds = containers
      .list()
      .filter(stopsEarly)
      .flatMap(({ spec }) => spec.task?.id ?? []);
    await Promise.all([
      swarm.stopStayingTasks(new Set(taskIds), signal),
      containers.stopAll((record) => record.spec.task !== undefined || !stopsEarly(record), signal),
    ]);
  }

  #warn(message: string, error: unknown): void {
    if (!this.#closed.signal.aborted) this.#options.log.warn(message, { error });
  }
}

/** Whether a container has data to save. Proxies and VPNs write files too, but they carry the traffic of the others. */
function stopsEarly({ spec, mounts }: ContainerRecord): boolean {
  if (spec.task?.isHttpProxy || mayControlNetwork(spec)) return false;
  return mounts.some(({ type, readonly }) => !readonly && (type === "volume" || type === "bind"));
}
