import { crashPoint } from "../../../../lib/base/crash-point.ts";
import { EngineError, messageOf } from "../../../../lib/base/errors.ts";
import type { Log } from "../../../../lib/base/log.ts";
import { Collection, type Seal, type Store } from "../../../../lib/store/mod.ts";
import type { Kernel, KernelObject, Netns } from "../../../kernel/mod.ts";
import type { Endpoint } from "../../model/model.ts";
import type { Driver, RemotePorts, RemotePrepare } from "../driver.ts";
import { MethodMissing, type Outbox, type PluginMessage, type Plugins } from "../plugins/mod.ts";
import {
  type Capabilities,
  createEndpointBody,
  createNetworkBody,
  decodeCapabilities,
  decodeEndpoint,
  decodeJoin,
  type JoinResponse,
  portOptions,
} from "./codec.ts";
import { type RemoteEndpoint, remoteEndpointCodec } from "./records.ts";

interface RemoteDriversDeps {
  readonly kernel: Pick<Kernel, "reconcile">;
  readonly plugins: Plugins;
  readonly outbox: Outbox;
  readonly store: Store;
  readonly seal: Seal;
  readonly log: Log;
  /** The address of this node, for drivers that span hosts; undefined outside a swarm. */
  readonly nodeAddress: () => string | undefined;
}

/** Drivers in plugins, one for each name. */
export class RemoteDrivers {
  readonly #deps: RemoteDriversDeps;
  readonly #records: Collection<RemoteEndpoint>;
  readonly #endpoints = new Map<string, RemoteEndpoint>();
  readonly #drivers = new Map<string, Driver>();

  constructor(deps: RemoteDriversDeps) {
    this.#deps = deps;
    this.#records = new Collection({
      store: deps.store,
      prefix: "remote-endpoint",
      codec: remoteEndpointCodec,
      seal: deps.seal,
    });
  }

  async load(): Promise<void> {
    for (const { value } of await this.#records.list()) this.#endpoints.set(value.endpointId, value);
  }

  /** The driver with this name. Whether there is such a plugin is found out when it is called. */
  driver(name: string): Driver {
    return this.#drivers.getOrInsertComputed(name, () => this.#make(name));
  }

  #make(name: string): Driver {
    let capabilities: Promise<Capabilities> | undefined;
    const capabilitiesOf = (signal: AbortSignal) => {
      capabilities ??= this.#greet(name, signal).catch((error: unknown) => {
        capabilities = undefined;
        throw error;
      });
      return capabilities;
    };
    const call = (method: string, body: unknown, signal: AbortSignal) =>
      this.#deps.plugins.call(name, `NetworkDriver.${method}`, body, "Err", signal);
    return {
      name,
      addresses: true,
      check() {},
      // The plugin stores its networks itself, so it need not be notified after a restart.
      ensureNetwork: async () => {},
      removeNetwork: async (network, signal) => {
        await this.#deps.outbox.deliver([name]);
        await call("DeleteNetwork", { NetworkID: network.id }, signal);
      },
      join: (_network, endpoint, path, signal) => this.#join(endpoint, path, signal),
      leave: (_network, endpoint, signal) => this.#leave(endpoint, signal),
      remote: {
        ready: async (signal) => {
          await this.#deps.outbox.deliver([name]);
          const { scope } = await capabilitiesOf(signal);
          if (scope === "local") return;
          const text = `plugin ${JSON.stringify(name)} has global scope, which this version does not support: expected a driver of scope "local"`;
          throw new EngineError("unsupported", text);
        },
        wantsGateways: async (options, signal) => {
          if (!(await capabilitiesOf(signal)).checksGateways) return () => true;
          const body = { Options: { "com.docker.network.generic": options } };
          const response = (await call("GwAllocCheck", body, signal)) as {
            readonly SkipIPv4?: unknown;
            readonly SkipIPv6?: unknown;
          };
          return (family) => (family === 4 ? response.SkipIPv4 : response.SkipIPv6) !== true;
        },
        createNetwork: async (network, signal) => {
          await call("CreateNetwork", createNetworkBody(network), signal);
        },
        prepare: (endpoint, options, signal) => this.#prepare(name, { endpoint, ...options }, signal),
        providesGateway: (endpointId) => this.#providesGateway(endpointId),
        setExternalConnectivity: (endpoint, connectivity, signal) =>
          this.#setExternalConnectivity(name, endpoint, connectivity, signal),
      },
    };
  }

  async #greet(name: string, signal: AbortSignal): Promise<Capabilities> {
    const { plugins, nodeAddress, log } = this.#deps;
    await plugins.activate(name, "NetworkDriver", signal);
    const capabilities = decodeCapabilities(
      name,
      await plugins.call(name, "NetworkDriver.GetCapabilities", undefined, "Err", signal),
    );
    const address = nodeAddress();
    if (capabilities.connectivityScope === "global" && address !== undefined) {
      // `DiscoveryType` 1 announces a node of the cluster.
      const body = { DiscoveryType: 1, DiscoveryData: { Address: address, BindAddress: address, self: true } };
      try {
        await plugins.call(name, "NetworkDriver.DiscoverNew", body, "Err", signal);
      } catch (error) {
        log.warn("cannot send this node's address to a plugin", { plugin: name, error: messageOf(error) });
      }
    }
    return capabilities;
  }

  async #prepare(
    name: string,
    requested: RemotePrepare & { readonly endpoint: Endpoint },
    signal: AbortSignal,
  ): Promise<Endpoint> {
    const { plugins } = this.#deps;
    const { endpoint } = requested;
    const call = (method: string, body: unknown) => plugins.call(name, `NetworkDriver.${method}`, body, "Err", signal);
    const ids = { NetworkID: endpoint.networkId, EndpointID: endpoint.id };
    const record = { endpointId: endpoint.id, networkId: endpoint.networkId, plugin: name };
    await this.#save({ ...record, phase: { kind: "creating" } });
    crashPoint("remote.creating");
    try {
      const wanted = { ipv4: endpoint.ipv4, ipv6: endpoint.ipv6, mac: endpoint.request.mac };
      const made = decodeEndpoint(await call("CreateEndpoint", createEndpointBody(endpoint, requested.ports)), wanted);
      const options = { ...endpoint.request.driverOptions, ...portOptions(requested.ports) };
      const join = decodeJoin(await call("Join", { ...ids, SandboxKey: requested.namespacePath, Options: options }));
      await this.#save({ ...record, phase: { kind: "joined", join, isWayOut: false } });
      crashPoint("remote.joined");
      const { mac = endpoint.mac, ipv4, ipv6 } = made;
      const interfaceName = join.source === undefined ? "" : (join.name ?? requested.interfaceName(join.prefix));
      return { ...endpoint, ipv4, ipv6, mac, gateway: join.gateway, gateway6: join.gateway6, interfaceName };
    } catch (error) {
      await this.#release([endpoint.id]);
      throw error;
    }
  }

  /** Releases endpoints that plugins have and no record mentions, because the process died before it wrote one. */
  async releaseUnknown(isKnown: (endpointId: string) => boolean): Promise<void> {
    for (const { endpointId } of [...this.#endpoints.values()]) {
      if (!isKnown(endpointId)) await this.#release([endpointId]);
    }
  }

  async #join(endpoint: Endpoint, namespacePath: string, signal: AbortSignal): Promise<void> {
    const phase = this.#endpoints.get(endpoint.id)?.phase;
    if (phase?.kind !== "joined") {
      throw new EngineError(
        "internal",
        `network plugin: endpoint ${endpoint.id} was never joined; start the container again`,
      );
    }
    const objects = endpointObjects(endpoint, phase.join, namespacePath);
    await this.#deps.kernel.reconcile(`endpoint/${endpoint.id}`, objects, signal);
  }

  #providesGateway(endpointId: string): boolean {
    const phase = this.#endpoints.get(endpointId)?.phase;
    if (phase?.kind !== "joined") return false;
    const { join } = phase;
    const isDefault = join.routes.some((route) => route.destination.prefix === 0);
    return join.refusesGateway || isDefault || join.gateway !== undefined;
  }

  /**
   * compat: notifies the driver of the gateway endpoint, with the ports, and again when it is not the gateway any more.
   */
  async #setExternalConnectivity(
    name: string,
    endpoint: Endpoint,
    connectivity: { readonly isWayOut: boolean; readonly ports: RemotePorts },
    signal: AbortSignal,
  ): Promise<void> {
    const record = this.#endpoints.get(endpoint.id);
    if (record?.phase.kind !== "joined" || record.phase.isWayOut === connectivity.isWayOut) return;
    const method = connectivity.isWayOut ? "ProgramExternalConnectivity" : "RevokeExternalConnectivity";
    const ids = { NetworkID: endpoint.networkId, EndpointID: endpoint.id };
    const body = connectivity.isWayOut ? { ...ids, Options: portOptions(connectivity.ports) } : ids;
    try {
      await this.#deps.plugins.call(name, `NetworkDriver.${method}`, body, "Err", signal);
    } catch (error) {
      // compat: a driver without it has nothing to do.
      if (!(error instanceof MethodMissing)) throw error;
    }
    await this.#save({ ...record, phase: { ...record.phase, isWayOut: connectivity.isWayOut } });
    if (connectivity.isWayOut) await this.#readInfo(name, ids, signal);
  }

  /** Reads other facts from the plugin, for the log only. */
  async #readInfo(name: string, ids: object, signal: AbortSignal): Promise<void> {
    try {
      const info = await this.#deps.plugins.call(name, "NetworkDriver.EndpointOperInfo", ids, "Err", signal);
      this.#deps.log.debug("got endpoint information from a plugin", { plugin: name, ...ids, info });
    } catch (error) {
      if (!(error instanceof EngineError)) throw error;
      this.#deps.log.debug("cannot get endpoint information from a plugin", {
        plugin: name,
        ...ids,
        error: error.message,
      });
    }
  }

  /** Moves the interface back to the host's namespace, before the plugin is asked to remove it. */
  async #leave(endpoint: Endpoint, signal: AbortSignal): Promise<void> {
    await this.#deps.kernel.reconcile(`endpoint/${endpoint.id}`, [], signal);
    await this.#release([endpoint.id]);
  }

  async #release(endpointIds: readonly string[]): Promise<void> {
    const records = endpointIds.flatMap((id) => this.#endpoints.get(id) ?? []);
    if (records.length === 0) return;
    const draft = this.#deps.outbox.draft(records.flatMap(teardownCalls));
    const deletions = records.map((record) => this.#records.deleteChange(record.endpointId));
    await this.#deps.store.commit([...draft.changes, ...deletions]);
    for (const record of records) this.#endpoints.delete(record.endpointId);
    crashPoint("remote.released");
    await draft.deliver();
  }

  async #save(record: RemoteEndpoint): Promise<void> {
    await this.#records.put(record.endpointId, record);
    this.#endpoints.set(record.endpointId, record);
  }
}

/** The calls to the plugin at the end of an endpoint, in order. */
function teardownCalls({ plugin, networkId, endpointId, phase }: RemoteEndpoint): readonly PluginMessage[] {
  const methods = [
    ...(phase.kind === "joined" && phase.isWayOut ? ["RevokeExternalConnectivity"] : []),
    ...(phase.kind === "joined" ? ["Leave"] : []),
    "DeleteEndpoint",
  ];
  const body = { NetworkID: networkId, EndpointID: endpointId };
  return methods.map((method) => ({ plugin, method: `NetworkDriver.${method}`, body, errorField: "Err" }));
}

/** The objects that bring the plugin's interface into the sandbox, with its addresses and routes. Pure. */
export function endpointObjects(
  endpoint: Endpoint,
  join: JoinResponse,
  namespacePath: string,
): readonly KernelObject[] {
  if (join.source === undefined) return [];
  const ns: Netns = { path: namespacePath };
  const link = endpoint.interfaceName;
  const mac = endpoint.request.mac;
  const objects: KernelObject[] = [
    { kind: "link", ns, link: { type: "adopted", name: link, from: join.source, ...(mac !== undefined && { mac }) } },
  ];
  for (const address of [endpoint.ipv4, endpoint.ipv6]) {
    if (address !== undefined) objects.push({ kind: "address", ns, link, address, noDad: true });
  }
  const disable = endpoint.ipv6 === undefined ? "1" : "0";
  objects.push({ kind: "sysctl", ns, key: `net.ipv6.conf.${link}.disable_ipv6`, value: disable });
  for (const { destination, gateway } of join.routes) {
    objects.push({ kind: "route", ns, route: { destination, link, ...(gateway !== undefined && { gateway }) } });
  }
  return objects;
}
