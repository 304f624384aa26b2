import type { ContainerList, ContainerNetworking } from "../../core/engine/mod.ts";

/** All networks of a batch must be installed on the node within the time limit of one attachment. */
const batchSize = 25;

type Containers = Pick<ContainerList, "find"> & Pick<ContainerNetworking, "connectAll">;

/** Connects a proxy's container with networks. It takes several at once, because each change visits all its endpoints. */
export class NetworkConnector {
  readonly #containers: Containers;
  readonly #containerId: string;
  /** The networks that were tried without success. They get into no batch, so that a bad one holds up no other. */
  #suspects = new Set<string>();

  constructor(containers: Containers, containerId: string) {
    this.#containers = containers;
    this.#containerId = containerId;
  }

  connected(): ReadonlySet<string> {
    return new Set(this.#containers.find(this.#containerId).spec.endpoints.map(({ network }) => network));
  }

  /**
   * The networks that were connected for routes, also before weftd restarted. The others are the task's or the
   * operator's. compat: 0.6.0 and earlier releases marked none.
   */
  connectedForRoutes(): ReadonlySet<string> {
    const { endpoints } = this.#containers.find(this.#containerId).spec;
    return new Set(endpoints.filter(({ isAutomatic }) => isAutomatic).map(({ network }) => network));
  }

  /**
   * Connects the container with this network, and then with a batch of the other wanted ones.
   * @returns this network, and the others that it has connected.
   * @throws only the error of this network.
   */
  async ensure(networkId: string, wanted: ReadonlySet<string>, signal: AbortSignal): Promise<readonly string[]> {
    if (this.connected().has(networkId)) return [networkId];
    this.#suspects.add(networkId);
    await this.#containers.connectAll(this.#containerId, [networkId], signal);
    const missing = wanted.difference(this.connected());
    this.#suspects = this.#suspects.intersection(missing);
    const batch = [...missing.difference(this.#suspects)].slice(0, batchSize);
    try {
      if (batch.length > 0) await this.#containers.connectAll(this.#containerId, batch, signal);
      return [networkId, ...batch];
    } catch {
      // The bad network reports its error in its own turn.
      for (const id of batch) this.#suspects.add(id);
      return [networkId];
    }
  }
}
