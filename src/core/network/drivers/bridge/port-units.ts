import { setImmediate as nextTurn } from "node:timers/promises";
import type { Kernel } from "../../../kernel/mod.ts";
import type { Endpoint, Network, PortBinding } from "../../model/model.ts";
import { portsPerBlock } from "../../model/port-blocks.ts";
import { type BridgeDefaults, portObjects } from "./desired.ts";

/** Divides an endpoint's ports into batches. A port stays in its batch when it gains or loses an address. Pure. */
export function batchesOf(ports: readonly PortBinding[]): readonly (readonly PortBinding[])[] {
  // A routed port has no number on the host.
  const byPort = Map.groupBy(
    ports,
    ({ protocol, hostPort, containerPort }) => `${protocol} ${hostPort || containerPort}`,
  );
  const batches = Map.groupBy(byPort.values(), (_, index) => Math.floor(index / portsPerBlock));
  return [...batches.values()].map((batch) => batch.flat());
}

/** Keeps batches of endpoints' ports in the kernel. Each is a unit, so that thousands of ports hold up nothing else. */
export class PortUnits {
  readonly #kernel: Pick<Kernel, "reconcile">;
  readonly #defaults: BridgeDefaults;
  /** How many units each endpoint may have. */
  readonly #counts = new Map<string, number>();

  constructor(kernel: Pick<Kernel, "reconcile">, defaults: BridgeDefaults) {
    this.#kernel = kernel;
    this.#defaults = defaults;
  }

  /** Gives the endpoint exactly these batches. Idempotent. */
  async ensure(
    { network, endpoint }: { readonly network: Network; readonly endpoint: Endpoint },
    batches: readonly (readonly PortBinding[])[],
    signal: AbortSignal,
  ): Promise<void> {
    const count = Math.max(batches.length, this.#counts.get(endpoint.id) ?? 0);
    this.#counts.set(endpoint.id, count);

    for (let index = 0; index < count; index++) {
      await nextTurn();
      const objects = portObjects(network, { ...endpoint, ports: batches[index] ?? [] }, this.#defaults);
      await this.#kernel.reconcile(`endpoint/${endpoint.id}/ports/${index}`, objects, signal);
    }

    if (batches.length > 0) this.#counts.set(endpoint.id, batches.length);
    else this.#counts.delete(endpoint.id);
  }
}
