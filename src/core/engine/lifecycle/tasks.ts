import type { Log } from "../../../lib/base/log.ts";
import {
  type Containerd,
  ifAbsent,
  isAlreadyExists,
  isFailedPrecondition,
  isNotFound,
  rawMessage,
} from "../containerd/mod.ts";
import type { SnapshotMount } from "../runtime-spec/rootfs.ts";
import type { Runtime } from "../runtime-spec/runtimes.ts";
import type { LiveContainer } from "./container.ts";

interface TaskRequest {
  /** The description of the container for containerd, without the runtime. */
  readonly wanted: {
    readonly labels: Record<string, string>;
    readonly spec: { readonly typeUrl: string; readonly value: Uint8Array };
    readonly snapshotter: string;
    readonly snapshotKey: string;
  };
  readonly rootfs: readonly SnapshotMount[];
  /** The runtimes in the order in which they are tried. */
  readonly runtimes: readonly Runtime[];
}

interface Context {
  readonly containerd: Containerd;
  readonly log: Log;
}

/** Runs containers' processes in containerd, where each is a container with a task. */
export class Tasks {
  readonly #context: Context;
  #crunFailure: string | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  /** crun's error, if runc had to start the last container that crun was tried for. */
  get crunFailure(): string | undefined {
    return this.#crunFailure;
  }

  /** Creates the first process, which waits to be started, and connects its streams. */
  async create(container: LiveContainer, request: TaskRequest): Promise<void> {
    const { log } = this.#context;
    const { id, io } = container;
    await container.log.checkDriver();
    let refusal: string | undefined;
    for (const runtime of request.runtimes) {
      io.prepare();
      try {
        await this.#create(container, request, runtime);
        break;
      } catch (error) {
        if (runtime === request.runtimes.at(-1)) throw error;
        // The next runtime may be able to run it. If not, its error says in Docker's words what is wrong.
        refusal = rawMessage(error);
        await this.removeAny(id);
        container.log.close();
        io.discard();
      }
    }
    if (refusal !== undefined)
      log.warn("crun cannot run a container; falling back to runc", { container: id, reason: refusal });
    if (request.runtimes.length > 1) this.#crunFailure = refusal;
    io.openInput();
  }

  async #create(container: LiveContainer, { wanted, rootfs }: TaskRequest, runtime: Runtime): Promise<void> {
    const { containers, tasks } = this.#context.containerd;
    const { id } = container;
    const described = { ...wanted, id, runtime };
    try {
      await containers.create({ container: described });
    } catch (error) {
      // An interrupted start has left this container. It cannot be used, because its specification names an old
      // namespace.
      if (!isAlreadyExists(error)) throw error;
      await this.removeAny(id);
      await containers.create({ container: described });
    }
    container.log.open("new");
    container.io.openOutputs();
    await tasks.create({
      containerId: id,
      rootfs: rootfs.map(({ type, source, options }) => ({ type, source, options: [...options] })),
      ...container.io.paths,
      terminal: container.record.spec.tty,
    });
  }

  /** @returns the pid of the container's first process. */
  async start(id: string): Promise<number> {
    const { pid } = await this.#context.containerd.tasks.start({ containerId: id });
    return pid;
  }

  /** Kills a task in any state and resolves when it has ended. */
  async kill(id: string): Promise<void> {
    const { tasks } = this.#context.containerd;
    try {
      await tasks.kill({ containerId: id, signal: 9, all: true });
    } catch (error) {
      if (isNotFound(error) || isFailedPrecondition(error)) return;
      throw error;
    }
    await tasks.wait({ containerId: id }, { timeoutMs: 10_000 }).catch(ifAbsent(undefined));
  }

  /** Removes a task that has ended, and its container. */
  async remove(id: string): Promise<void> {
    const { containers, tasks } = this.#context.containerd;
    for (let attempt = 0; ; attempt++) {
      try {
        await tasks.delete({ containerId: id });
        break;
      } catch (error) {
        if (isNotFound(error)) break;
        // containerd only deletes stopped tasks.
        if (!isFailedPrecondition(error) || attempt === 2) throw error;
        await this.kill(id);
      }
    }
    await containers.delete({ id }).catch(ifAbsent(undefined));
  }

  /** Removes a task in any state, and its container. */
  async removeAny(id: string): Promise<void> {
    await this.kill(id);
    await this.remove(id);
  }
}
