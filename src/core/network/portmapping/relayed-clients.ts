import type { Socket } from "node:net";

/** For all relays together. Each client costs two descriptors, and weftd needs many for everything else. */
const maxClients = 8192;

type Client = Pick<Socket, "destroy">;

/** The clients of one published port. Whoever was silent for longest comes first. */
interface Port {
  /** These have never sent anything. */
  readonly silent: Set<Client>;
  readonly active: Set<Client>;
}

/**
 * Limits the clients of relays, because anybody who reaches a published port can open connections and say nothing. If
 * there are too many, the port with the most clients loses one, so that other containers keep theirs.
 */
export class RelayedClients {
  readonly #ports = new Map<object, Port>();
  #size = 0;
  readonly #onFull: () => void;

  constructor(onFull: () => void) {
    this.#onFull = onFull;
  }

  get size(): number {
    return this.#size;
  }

  add(port: object, client: Client): void {
    if (this.#size >= maxClients) this.#endOne();
    const known = this.#ports.getOrInsertComputed(port, () => ({ silent: new Set(), active: new Set() }));
    known.silent.add(client);
    this.#size += 1;
  }

  /** The client or its container has sent something. */
  touch(port: object, client: Client, from: "client" | "container"): void {
    const known = this.#ports.get(port);
    if (known === undefined) return;
    const before = known.silent.has(client) ? known.silent : known.active;
    if (before.delete(client)) (from === "client" ? known.active : before).add(client);
  }

  remove(port: object, client: Client): void {
    const known = this.#ports.get(port);
    if (known === undefined || !(known.silent.delete(client) || known.active.delete(client))) return;
    this.#size -= 1;
    if (sizeOf(known) === 0) this.#ports.delete(port);
  }

  #endOne(): void {
    const [busiest] = [...this.#ports].sort(([, a], [, b]) => sizeOf(b) - sizeOf(a));
    if (busiest === undefined) return;
    const [port, { silent, active }] = busiest;
    const [client] = silent.size > 0 ? silent : active;
    if (client === undefined) return;
    this.remove(port, client);
    client.destroy();
    this.#onFull();
  }
}

function sizeOf({ silent, active }: Port): number {
  return silent.size + active.size;
}
