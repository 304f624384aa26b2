// Keeps one proxy on the networks of the services that it has routes to, and follows the tasks of those networks.

import type { ContainerList, ContainerNetworking } from "../../core/engine/mod.ts";
import type { FollowedServices, NodeNetworks, ServiceState } from "../../core/network/mod.ts";
import type { Clock } from "../../lib/base/clock.ts";
import { messageOf } from "../../lib/base/errors.ts";
import type { Log } from "../../lib/base/log.ts";
import { KeyedLoop } from "../../lib/base/reconcile.ts";
import { type JoinedNetworks, networksOf } from "./backend-tasks.ts";
import { NetworkConnector } from "./network-connector.ts";
import type { Backend, RouteTable } from "./table.ts";

interface ProxyNetworksOptions {
  readonly containerId: string;
  readonly containers: ContainerList & ContainerNetworking;
  readonly networks: Pick<NodeNetworks, "follow">;
  /** The proxy's routes; undefined between a change and its next configuration. */
  readonly table: () => RouteTable | undefined;
  /** Called when the proxy has joined networks. */
  readonly onJoined: () => void;
  /** Called when anything else has changed that the proxy's configuration depends on. */
  readonly onChange: () => void;
  /** Resolves when the proxy no longer needs a task that is about to stop. Gets the services of the task's network. */
  readonly untilDiverted: (endpointId: string, services: readonly ServiceState[]) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

interface JoinedNetwork {
  readonly followed: FollowedServices;
  /** By their ids. */
  readonly services: Map<string, ServiceState>;
  /** Whether all its tasks are known. After a restart of weftd that takes a while. */
  isComplete: boolean;
}

export class ProxyNetworks implements Disposable {
  readonly #options: ProxyNetworksOptions;
  readonly #connector: NetworkConnector;
  /** By network id, like the loop's keys. */
  readonly #joined = new Map<string, JoinedNetwork>();
  readonly #loop: KeyedLoop<string>;

  constructor(options: ProxyNetworksOptions) {
    const { containers, containerId, onChange, clock, log } = options;
    this.#options = options;
    this.#connector = new NetworkConnector(containers, containerId);
    this.#loop = new KeyedLoop({
      clock,
      apply: (networkId, signal) => this.#settle(networkId, signal),
      onRefused: (network, error) => {
        log.warn("the HTTP proxy cannot join a network, trying again", { network, error: messageOf(error) });
        onChange();
      },
      keysPerTurn: 1,
    });
  }

  /** Stops joining and leaving networks. Their tasks are followed until the disposal. */
  async stop(): Promise<void> {
    await this.#loop.stop();
  }

  [Symbol.dispose](): void {
    for (const { followed } of this.#joined.values()) followed[Symbol.dispose]();
    this.#joined.clear();
  }

  get joined(): JoinedNetworks {
    return this.#joined;
  }

  /** Begins to join these networks. One that has failed is left to its retries. */
  join(networkIds: ReadonlySet<string>): void {
    const isNew = (id: string) => !this.#joined.has(id) && !this.#loop.refused.has(id);
    this.#loop.mark([...networkIds].filter(isNew));
  }

  /** Begins to leave all other networks, including those whose routes went while weftd was down. */
  keepOnly(networkIds: ReadonlySet<string>): void {
    const present = this.#connector.connectedForRoutes().union(this.#joined);
    this.#loop.mark([...present.difference(networkIds)]);
  }

  /**
   * Whether the proxy need not wait for any of these networks before its first configuration by this weftd.
   *
   * | the network                                   | waits until                                               |
   * |-----------------------------------------------|-----------------------------------------------------------|
   * | has the container                             | its tasks are known, because HAProxy may know more so far |
   * | does not have it, and the proxy is new        | it is joined, or the first attempt has failed             |
   * | does not have it, and HAProxy serves already  | does not wait                                             |
   */
  areReady(networkIds: ReadonlySet<string>, hasServed: () => boolean): boolean {
    const connected = this.#connector.connected();

    return [...networkIds].every((id) => {
      const joined = this.#joined.get(id);
      if (joined !== undefined) return joined.isComplete;
      if (connected.has(id)) return false;
      return this.#loop.refused.has(id) || hasServed();
    });
  }

  /** Whether the backend's clients are to wait for its next task. */
  isHeld({ targets }: Backend): boolean {
    return targets.some(({ network, serviceId }) => this.#joined.get(network)?.followed.isHeld(serviceId));
  }

  /** Joins the network if a route needs it, and leaves it if none does. */
  async #settle(networkId: string, signal: AbortSignal): Promise<void> {
    const { table, containers, containerId, onJoined } = this.#options;
    const routes = table();
    if (routes === undefined) return;

    const wanted = networksOf(routes);
    const isWanted = wanted.has(networkId);
    const joined = this.#joined.get(networkId);

    if (!isWanted) {
      joined?.followed[Symbol.dispose]();
      this.#joined.delete(networkId);
      const isConnected = joined !== undefined || this.#connector.connectedForRoutes().has(networkId);
      if (isConnected) await containers.disconnect(containerId, networkId, true, signal);
    }

    if (isWanted && joined === undefined) {
      // This may connect other wanted networks too.
      const connected = await this.#connector.ensure(networkId, wanted, signal);
      signal.throwIfAborted();
      for (const id of connected) {
        if (!this.#joined.has(id)) this.#follow(id);
      }
      onJoined();
    }
  }

  #follow(networkId: string): void {
    const { networks, table, onChange, untilDiverted } = this.#options;
    const services = new Map<string, ServiceState>();
    const onServiceChange = (serviceId: string) => {
      const hasRoute = table()?.serviceIds.has(serviceId) === true;
      if (hasRoute) onChange();
    };

    const followed = networks.follow(networkId, {
      onChange: (service) => {
        if (service.backends.length === 0) services.delete(service.serviceId);
        else services.set(service.serviceId, service);
        onServiceChange(service.serviceId);
      },
      onHoldChange: onServiceChange,
      diverted: (endpointId) => untilDiverted(endpointId, [...services.values()]),
    });
    for (const service of followed.services()) services.set(service.serviceId, service);

    const joined: JoinedNetwork = { followed, services, isComplete: false };
    this.#joined.set(networkId, joined);

    // This never rejects.
    void followed.complete.then(() => {
      joined.isComplete = true;
      onChange();
    });
  }
}
