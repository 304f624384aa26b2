import { type ContainerList, type ContainerRecord, UserPath } from "../../core/engine/mod.ts";
import type { SocketFile, SocketFiles } from "../../core/kernel/mod.ts";
import { Pacer } from "../../lib/base/pacer.ts";

type Container = Pick<ContainerRecord, "id" | "mounts">;

/**
 * Keeps each of the API's unix sockets open over restarts of weftd while a running container has it mounted. At other
 * times it closes with weftd, so that clients do not wait for a daemon that may never come.
 */
export class MountedSockets implements Disposable {
  readonly #files: Pick<SocketFiles, "list">;
  /** The ids of the containers that mount each socket. */
  readonly #users = new Map<SocketFile, Set<string>>();
  readonly #closed = new AbortController();
  #followed: { readonly containers: ContainerList; readonly events: Disposable } | undefined;

  constructor(files: Pick<SocketFiles, "list">) {
    this.#files = files;
  }

  /** Called before a container's process is created, so that a crash at any later moment finds the socket kept. */
  async starting(container: Container, signal: AbortSignal): Promise<void> {
    for (const socket of this.#files.list()) {
      if (await isMountedBy(socket, container, signal)) this.#add(socket, container.id);
    }
  }

  /** Finds the users of the sockets that were taken back, and notices from now on when users end. */
  follow(containers: ContainerList): void {
    const events = containers.events(({ action, id }) => {
      if (action === "die" || action === "destroy") for (const socket of this.#users.keys()) this.#remove(socket, id);
    });
    this.#followed = { containers, events };
    const candidates = containers.list().filter((record) => isRunning(record) && bindSources(record).length > 0);
    for (const socket of this.#files.list()) {
      if (candidates.length === 0) socket.release();
      for (const container of candidates) {
        // A source may be on a file server that does not answer. So nothing waits for it, and the container counts as
        // a user until the opposite is known. `isMountedBy` does not reject.
        this.#add(socket, container.id);
        void isMountedBy(socket, container, this.#closed.signal).then(
          (isUser) => isUser || this.#closed.signal.aborted || this.#remove(socket, container.id),
        );
      }
    }
  }

  /** Forgets the containers whose start has failed, for which there is no event. */
  [Symbol.dispose](): void {
    this.#closed.abort();
    if (this.#followed === undefined) return;
    this.#followed.events[Symbol.dispose]();
    const running = new Set(this.#followed.containers.list().flatMap((record) => (isRunning(record) ? record.id : [])));
    for (const [socket, users] of this.#users) for (const id of users) if (!running.has(id)) this.#remove(socket, id);
  }

  #add(socket: SocketFile, id: string): void {
    this.#users.set(socket, (this.#users.get(socket) ?? new Set()).add(id));
    socket.keep();
  }

  #remove(socket: SocketFile, id: string): void {
    const users = this.#users.get(socket);
    if (users?.delete(id) === true && users.size === 0) socket.release();
  }
}

function isRunning({ state }: ContainerRecord): boolean {
  return state.kind === "running";
}

function bindSources({ mounts }: Container): readonly string[] {
  return mounts.flatMap(({ type, source }) => (type === "bind" ? source : []));
}

/** Each source takes a look at the host's mounts. */
const sourcesPerTurn = 8;

async function isMountedBy(socket: SocketFile, container: Container, signal: AbortSignal): Promise<boolean> {
  const examine = async (path: string) => new UserPath(path).stat(signal);
  const paths = new Set(bindSources(container));
  const pending = await new Pacer(sourcesPerTurn).map(paths, (path) => Promise.allSettled([examine(path)]));
  const sources = (await Promise.all(pending)).flat();
  return sources.some(
    (source) => source.status === "fulfilled" && source.value !== undefined && socket.isFile(source.value),
  );
}
