import type { IpFamily } from "../../../lib/base/ip.ts";
import type { Endpoint, ExposedPort, Network, NetworkSpec, PortPublish } from "../model/model.ts";

/** The drivers that are always here, without a plugin. */
export const builtInDrivers: readonly string[] = ["bridge", "host", "ipvlan", "macvlan", "null", "overlay"];

/**
 * One kind of network on this host. Drivers own the kernel units `network/<id>` and `endpoint/<id>`. Every method can
 * be called again after a crash, with the same arguments.
 */
export interface Driver {
  readonly name: string;
  /** Whether IPAM gives this driver's endpoints addresses at all. */
  readonly addresses: boolean;
  /** Refuses a spec that this driver cannot follow, in Docker's words. Pure. @throws {EngineError} */
  check(spec: NetworkSpec, existing: readonly Network[]): void;
  /** Like `check`, for a new network that has its subnets and gateways. Pure. @throws {EngineError} */
  checkPools?(network: Network): void;
  /** Whether networks get a gateway address if none was requested. Default: yes. */
  hasGateway?(spec: NetworkSpec, family: IpFamily): boolean;
  /** Creates what the network needs before its first endpoint, such as a bridge. Overlays do nothing here. */
  ensureNetwork(network: Network, signal: AbortSignal): Promise<void>;
  removeNetwork(network: Network, signal: AbortSignal): Promise<void>;
  /** Creates an endpoint's interface, addresses and routes inside `namespacePath`. */
  join(network: Network, endpoint: Endpoint, namespacePath: string, signal: AbortSignal): Promise<void>;
  leave(network: Network, endpoint: Endpoint, signal: AbortSignal): Promise<void>;
  /** Publishes an endpoint's record again if its owner or its host's addresses have changed. */
  announceAgain?(network: Network, endpoint: Endpoint): void;
  /** Additional calls for drivers in plugins, which may refuse. */
  readonly remote?: RemoteSide;
}

/** Calls to a driver outside this process, in the order of a network's life. */
interface RemoteSide {
  /**
   * Finds the driver and asks what it can do, before anything is created. @throws {EngineError} `not-found`,
   * `unavailable`, `unsupported`.
   */
  ready(signal: AbortSignal): Promise<void>;
  wantsGateways(options: NetworkSpec["options"], signal: AbortSignal): Promise<(family: IpFamily) => boolean>;
  createNetwork(network: Network, signal: AbortSignal): Promise<void>;
  /**
   * Notifies the driver of a new endpoint with its addresses. Returns the endpoint as the driver has changed it, which
   * is stored before `join`. `leave` undoes this.
   */
  prepare(endpoint: Endpoint, options: RemotePrepare, signal: AbortSignal): Promise<Endpoint>;
  /** Whether the driver provides the way to the outside itself, or wants none. Known after `prepare`. */
  providesGateway(endpointId: string): boolean;
  /** Notifies the driver whether its endpoint is the sandbox's gateway. Idempotent. */
  setExternalConnectivity(
    endpoint: Endpoint,
    options: { readonly isWayOut: boolean; readonly ports: RemotePorts },
    signal: AbortSignal,
  ): Promise<void>;
}

export interface RemotePrepare {
  readonly namespacePath: string;
  readonly ports: RemotePorts;
  /** Returns the next free interface name in the sandbox, such as `eth0` for `eth`. */
  readonly interfaceName: (prefix: string) => string;
}

/** The ports of a container, as the driver gets them. It may publish them itself. */
export interface RemotePorts {
  readonly exposed: readonly ExposedPort[];
  readonly published: readonly PortPublish[];
}
