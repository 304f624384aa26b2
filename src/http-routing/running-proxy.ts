import { existsSync } from "node:fs";
import type { Socket } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { withSignal } from "../base/async.ts";
import type { Clock } from "../base/clock.ts";
import { messageOf } from "../base/errors.ts";
import type { IpAddress } from "../base/ip.ts";
import { defaultOf } from "../base/labels/read.ts";
import type { Log } from "../base/log.ts";
import { KeyedLoop } from "../base/reconcile.ts";
import { Scope } from "../base/scope.ts";
import { isConnectedTo } from "../base/socket-table.ts";
import { Wakeup } from "../base/wakeup.ts";
import type { ContainerList, ContainerNetworking, InsideDirectory, RunningContainer } from "../engine/mod.ts";
import type { ClientSources, FollowedServices, HostPolicy, NodeNetworks, ServiceState } from "../network/mod.ts";
import { nameLength, networksOf, standbyTasksOf, tasksOf } from "./backend-tasks.ts";
import { untilValidityChanges } from "./certificates.ts";
import { Haproxy } from "./haproxy/haproxy.ts";
import { processSockets } from "./haproxy/process-sockets.ts";
import { Refusal } from "./haproxy/refusal.ts";
import type { ProxySettings } from "./haproxy/settings.ts";
import type { TrafficReader } from "./haproxy/traffic-reader.ts";
import { comparePages, type NewTasks } from "./health/compare.ts";
import { readingIntervalMs } from "./health/machine.ts";
import { HealthMonitor } from "./health/monitor.ts";
import { probePages, type WatchedRoute } from "./health/probe.ts";
import { NetworkConnector } from "./network-connector.ts";
import { isReached, type ProxyReport, targetStates } from "./proxy-report.ts";
import { directory, innerSocket, ports, settingsOfContainer } from "./proxy-service.ts";
import type { ReceivedRoutes } from "./received-routes.ts";
import { type Reaches, ReplacementCheck, reachesThrough } from "./replacement.ts";
import type { TrafficTotals } from "./route-traffic.ts";
import { type RouteTable, routeTable } from "./table.ts";

/** The container of a running proxy. */
export interface ProxyContainer extends RunningContainer {
  readonly labels: Readonly<Record<string, string>>;
  readonly taskId: string;
  /** The id of the proxies' service. It is the same on all nodes, which make their cookies with it. */
  readonly serviceId: string;
  /** The directory with HAProxy's files, which is closed with the proxy. */
  readonly folder: InsideDirectory;
}

interface Joined {
  readonly followed: FollowedServices;
  readonly services: Map<string, ServiceState>;
  isComplete: boolean;
}

interface ProxyContext {
  readonly totals: TrafficTotals;
  /** Called when `refusal` has a new reason. */
  readonly onRefusal: () => void;
  /** The proxies that run on this node. */
  readonly proxies: () => Iterable<RunningProxy>;
}

/** A stopping task waits no longer than this for its last requests, unless its service says so. */
const divertMs = defaultOf("weft.http.drain");
/** Timers do not notice when the host's date is corrected. */
const maxValidityWaitMs = 3_600_000;
/** The only directory in a proxy's container that HAProxy can use after it has given up root's rights. */
const socketDirectory = "/dev/shm/";

/**
 * One proxy: joins the networks of the services that have routes, and gives HAProxy the tasks. The manager decides
 * which services have routes.
 */
export class RunningProxy implements AsyncDisposable {
  readonly #options: HttpProxyOptions;
  readonly #container: ProxyContainer;
  readonly #settings: ProxySettings;
  readonly #haproxy: Haproxy;
  readonly #connector: NetworkConnector;
  readonly #joined = new Map<string, Joined>();
  readonly #serving: KeyedLoop<"proxy">;
  /** Joins and leaves networks, by network id. */
  readonly #joining: KeyedLoop<string>;
  readonly #health: HealthMonitor;
  readonly #scope: Scope;
  readonly #proxies: ProxyContext["proxies"];
  readonly #replacement = new ReplacementCheck();
  readonly #closed = new AbortController();
  #table: RouteTable | undefined;
  /** As HAProxy was last given them. */
  #sources: ClientSources | undefined;
  /** The table that HAProxy has; undefined until it serves. */
  #served: RouteTable | undefined;
  #refusal: string | undefined;
  #validityTimer: Disposable | undefined;

  constructor(options: HttpProxyOptions, container: ProxyContainer, { totals, onRefusal, proxies }: ProxyContext) {
    this.#options = options;
    this.#container = container;
    this.#proxies = proxies;
    this.#connector = new NetworkConnector(options.containers, container.id);
    const { clock, log } = options;
    const settings = settingsOfContainer(container.labels);
    this.#settings = settings;
    this.#haproxy = new Haproxy({
      folder: container.folder,
      directory,
      settings,
      cookieKey: container.serviceId,
      innerSocket,
      sockets: processSockets(socketDirectory, ports.http),
      clock,
      totals,
      restart: () => process.kill(container.pid, "SIGHUP"),
      onLost: () => {
        log.warn("HAProxy exited unexpectedly; restarting it", { container: container.id });
        this.#reconcile();
      },
    });
    this.#serving = new KeyedLoop({
      clock,
      apply: async (_key, signal) => {
        try {
          await this.#serve(signal);
        } catch (error) {
          if (!(error instanceof Refusal)) throw error;
          options.routes.leaveOut(error);
          if (error.services.size + error.certificates.size === 0) {
            this.#refusal = error.reason;
            onRefusal();
          }
          throw error;
        }
      },
      onRefused: (_key, error) => {
        // The container has just ended. Its event comes next.
        if (!existsSync(`/proc/${container.pid}`)) return;
        log.error("cannot change the HTTP proxy, trying again", { error: messageOf(error) });
      },
      keysPerTurn: 1,
    });
    this.#joining = new KeyedLoop({
      clock,
      apply: (networkId, signal) => this.#settleNetwork(networkId, signal),
      onRefused: (network, error) => {
        log.warn("the HTTP proxy cannot join a network, trying again", { network, error: messageOf(error) });
        this.#reconcile();
      },
      keysPerTurn: 1,
    });
    this.#health = new HealthMonitor({
      clock,
      openSocket: () => options.openSocket(container.id),
      read: (signal) => this.#readOutcomes(AbortSignal.any([signal, clock.timeout(readingIntervalMs)])),
    });
    this.#scope = new Scope({ clock, log });
    this.#scope.keep("route-health", (signal) => this.#health.run(signal));
    this.#reconcile();
  }

  /** Never rejects. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort(new Error("the proxy has exited"));
    await this.#scope[Symbol.asyncDispose]();
    await this.#joining.stop();
    await this.#serving.stop();
    this.#validityTimer?.[Symbol.dispose]();
    this.traffic[Symbol.dispose]();
    this.#container.folder[Symbol.dispose]();
    for (const { followed } of this.#joined.values()) followed[Symbol.dispose]();
    this.#joined.clear();
  }

  get traffic(): TrafficReader {
    return this.#haproxy.traffic;
  }

  get cluster(): string {
    return this.#settings.cluster;
  }

  /** Resolves when the proxy reaches the tasks and the sign-in of each of these services that it serves. */
  async untilReached(serviceIds: readonly string[], signal: AbortSignal): Promise<void> {
    const changed = new Wakeup();
    using _listening = this.#haproxy.checkEvents.listen(() => changed.notify());
    for (;;) {
      const report = await this.report(signal);
      const services = serviceIds.flatMap((id) => this.#options.routes.get(id) ?? []);
      if (report !== undefined && services.every((service) => isReached(service, report))) return;
      await changed.wait(signal);
    }
  }

  get taskId(): string {
    return this.#container.taskId;
  }

  /** Why HAProxy has never served, if no service or certificate can be left out to change that. */
  get refusal(): string | undefined {
    return this.#served === undefined ? this.#refusal : undefined;
  }

  /** Called when a manager has sent this node a change. */
  routesChanged(): void {
    this.#table = undefined;
    this.#reconcile();
  }

  /** Also called whenever any proxy joins a network, which seldom changes the addresses that rules depend on. */
  hostAddressesChanged(): void {
    if (this.#sources === undefined) return;
    if (!isDeepStrictEqual(this.#sources, this.#options.policy.clientSources(this.#container.id))) this.#reconcile();
  }

  /** Undefined while the proxy gets no requests yet. */
  async report(signal: AbortSignal): Promise<ProxyReport | undefined> {
    if (this.#served === undefined) return undefined;
    await withSignal(this.#serving.settle(), signal);
    const { routes } = this.#options;
    const [table, services] = [this.#table, [...routes.services()]];
    const stateOf = await this.#haproxy.serverStates(signal);
    const states = [...(table?.backends.values() ?? [])].flatMap((backend) =>
      backend.targets.flatMap((target) => {
        const ofTasks = tasksOf({ ...backend, targets: [target] }, this.#joined).map((one) => stateOf(backend, one));
        const state = targetStates.find((one) => ofTasks.some((found) => found === one)) ?? "no-task";
        return { serviceId: target.serviceId, port: target.port, state };
      }),
    );
    const unused = (table === undefined ? [] : services).flatMap(({ id, entries }) =>
      entries.map(({ port }) => ({ serviceId: id, port, state: "unused" as const })),
    );
    // Later ones replace earlier ones, so a target of several backends has its worst state.
    const all = [...unused, ...states.sort((a, b) => targetStates.indexOf(a.state) - targetStates.indexOf(b.state))];
    return {
      cluster: this.#settings.cluster,
      targets: [...new Map(all.map((one) => [`${one.serviceId}:${one.port}`, one])).values()],
      refusals: [...routes.refusals()].map(([serviceId, reason]) => ({ serviceId, reason })),
      certificateRefusals: [...routes.certificateRefusals()].map(([id, reason]) => ({ id, reason })),
      failures: this.#health.failures(),
      requests: this.#health.recentRequests(),
    };
  }

  probePages(serviceIds: readonly string[], signal: AbortSignal) {
    const { clock, openSocket } = this.#options;
    const routes = this.#servedRoutes().filter(({ backend }) =>
      backend.targets.some(({ serviceId }) => serviceIds.includes(serviceId)),
    );
    return probePages({ clock, openSocket: () => openSocket(this.#container.id) }, routes, signal);
  }

  /** Undefined while the proxy gets no requests yet. */
  async comparePages(request: NewTasks, signal: AbortSignal) {
    if (this.#served === undefined) return undefined;
    const { clock, openSocket } = this.#options;
    const deps = { clock, openSocket: () => openSocket(this.#container.id) };
    return await comparePages(deps, { ...request, watched: this.#servedRoutes(), joined: this.#joined }, signal);
  }

  async #readOutcomes(signal: AbortSignal) {
    const outcomesOf = await this.traffic.takeOutcomes(signal);
    return this.#servedRoutes().map((route) => ({ ...route, outcomes: outcomesOf(route.backend) }));
  }

  #servedRoutes(): readonly WatchedRoute[] {
    const table = this.#served;
    return [...(table?.backends.values() ?? [])].map((backend) => ({
      backend,
      routes: [...(table?.routeNames.get(backend.key) ?? [])],
      tasks: tasksOf(backend, this.#joined),
    }));
  }

  #reconcile(): void {
    this.#serving.mark(["proxy"]);
  }

  /**
   * Whether the first configuration may be written. After a restart of weftd the running HAProxy knows more than we do,
   * until the routes are loaded, which a locked manager cannot do, and the tasks on its networks are known. A new proxy
   * first tries to join every network.
   */
  #mayBegin(networkIds: ReadonlySet<string>): boolean {
    if (networkIds.size === 0) return this.#options.routes.isComplete;
    const connected = this.#connector.connected();
    const mayLack = (id: string) => !connected.has(id) && (this.#joining.refused.has(id) || this.#haproxy.hasServed());
    return [...networkIds].every((id) => this.#joined.get(id)?.isComplete ?? mayLack(id));
  }

  /** @throws while this is a new proxy that does not reach all tasks that the serving one of its set reaches. */
  async #checkReplacement({ backends }: RouteTable, signal: AbortSignal): Promise<void> {
    if (this.#haproxy.hasServed()) return;
    for (const other of this.#proxies()) {
      if (other.cluster !== this.cluster || !other.#haproxy.hasServed()) continue;
      const joined = new Map([...other.#joined, ...this.#joined]);
      const tasks = [...backends.values()].flatMap((backend) =>
        backend.targets.flatMap((target) =>
          tasksOf({ ...backend, targets: [target] }, joined).map((task) => ({ ...task, network: target.network })),
        ),
      );
      const proxies = { successor: this.#reaches(), predecessor: other.#reaches() };
      const [task] = await this.#replacement.missing(tasks, proxies, signal);
      if (task === undefined) continue;
      throw new Error(
        `the new proxy does not reach ${task.address}:${task.port} on network ${task.network} yet, so the earlier one serves`,
      );
    }
  }

  #reaches(): Reaches {
    const { openSocket, clock } = this.#options;
    return reachesThrough((id) => (this.#joined.has(id) ? openSocket(this.#container.id) : undefined), clock);
  }

  async #serve(signal: AbortSignal): Promise<void> {
    const { routes } = this.#options;
    const { cluster, readsTraefik } = this.#settings;
    this.#table ??= routeTable(
      routes.services(),
      (service) => (service.cluster ?? "") === cluster && (readsTraefik || service.isTraefik !== true),
    );
    const table = this.#table;
    const wanted = networksOf(table);
    this.#joining.mark([...wanted].filter((id) => !this.#joined.has(id) && !this.#joining.refused.has(id)));
    if (this.#served === undefined) {
      if (!this.#mayBegin(wanted)) return;
      await this.#checkReplacement(table, signal);
      // Routes have changed meanwhile, so another turn follows.
      if (this.#table !== table) return;
    }
    this.#sources = this.#options.policy.clientSources(this.#container.id);
    this.#watchValidity();
    await this.#haproxy.serve(
      {
        table,
        tasksOf: (backend) => tasksOf(backend, this.#joined),
        standbyOf: (backend) => standbyTasksOf(backend, this.#joined),
        isHeld: ({ targets }) => targets.some((one) => this.#joined.get(one.network)?.followed.isHeld(one.serviceId)),
        certificates: routes.certificates(),
        hasAllCertificates: routes.isComplete,
        nameOf: ({ serviceId }) => routes.get(serviceId)?.name ?? "-",
        sources: this.#sources,
      },
      signal,
    );
    this.#served = table;
    this.#joining.mark([...this.#joined.keys()].filter((id) => !wanted.has(id)));
  }

  #watchValidity(): void {
    const { routes, clock } = this.#options;
    const waitMs = untilValidityChanges(routes.certificates(), clock.wall().getTime());
    this.#validityTimer?.[Symbol.dispose]();
    this.#validityTimer = clock.after(Math.min(waitMs, maxValidityWaitMs), () => this.#reconcile());
  }

  /** Joins the network if a route needs it, and leaves it if none does. */
  async #settleNetwork(networkId: string, signal: AbortSignal): Promise<void> {
    if (this.#table === undefined) return;
    const wanted = networksOf(this.#table);
    const isWanted = wanted.has(networkId);
    const joined = this.#joined.get(networkId);
    if (!isWanted && joined !== undefined) {
      joined.followed[Symbol.dispose]();
      this.#joined.delete(networkId);
      await this.#options.containers.disconnect(this.#container.id, networkId, true, signal);
    }
    if (!isWanted || joined !== undefined) return;
    const connected = await this.#connector.ensure(networkId, wanted, signal);
    signal.throwIfAborted();
    for (const id of connected) if (!this.#joined.has(id)) this.#follow(id);
    // The networks' containers count as `host` in the rules for clients.
    this.hostAddressesChanged();
    this.#reconcile();
  }

  #follow(networkId: string): void {
    const services = new Map<string, ServiceState>();
    const followed = this.#options.networks.follow(networkId, {
      onChange: (service) => {
        services.set(service.serviceId, service);
        if (service.backends.length === 0) services.delete(service.serviceId);
        if (this.#table?.serviceIds.has(service.serviceId) === true) this.#reconcile();
      },
      onHoldChange: (serviceId) => {
        if (this.#table?.serviceIds.has(serviceId) === true) this.#reconcile();
      },
      diverted: (endpointId) => this.#diverted(services, endpointId),
    });
    for (const service of followed.services()) services.set(service.serviceId, service);
    const here: Joined = { followed, services, isComplete: false };
    this.#joined.set(networkId, here);
    void followed.complete.then(() => {
      here.isComplete = true;
      this.#reconcile();
    });
  }

  /**
   * Resolves when a task that is about to stop has answered its last requests, or when its time is over. Never rejects.
   */
  async #diverted(services: ReadonlyMap<string, ServiceState>, endpointId: string): Promise<void> {
    const { clock, routes } = this.#options;
    const isOf = ({ backends }: ServiceState) => backends.some((backend) => backend.endpointId === endpointId);
    const { serviceId = "", virtualIp } = [...services.values()].find(isOf) ?? {};
    const over = new AbortController();
    const until = AbortSignal.any([this.#closed.signal, over.signal]);
    const timeout = clock.sleep(Math.max(divertMs, routes.get(serviceId)?.drainMs ?? 0), until).catch(() => {});
    const leaving = [...services.values()].flatMap(({ backends }) =>
      backends.filter((backend) => backend.endpointId === endpointId).map(({ address }) => address),
    );
    const names = [endpointId.slice(0, nameLength), ...leaving.map((address) => `${address}:`)];
    const addresses = virtualIp === undefined ? leaving : [...leaving, virtualIp];
    const answered = withSignal(this.#serving.settle(), until)
      .then(() => Promise.race([this.#haproxy.diverted(until, ...names), this.#untilDisconnected(addresses, until)]))
      .catch(() => {});
    await Promise.race([answered, timeout]);
    over.abort(new Error("decided"));
  }

  /** An earlier HAProxy may live on for another service's WebSocket. Only the kernel shows that it does not use a task. */
  async #untilDisconnected(addresses: readonly IpAddress[], signal: AbortSignal): Promise<void> {
    do await this.#options.clock.sleep(divertMs, signal);
    while (await isConnectedTo(this.#container.pid, addresses));
  }
}

export interface HttpProxyOptions {
  readonly containers: ContainerList & ContainerNetworking;
  readonly networks: Pick<NodeNetworks, "follow">;
  readonly policy: Pick<HostPolicy, "watchHostAddresses" | "clientSources">;
  readonly routes: ReceivedRoutes;
  /** An unconnected TCP socket in a container's network namespace. */
  readonly openSocket: (containerId: string) => Socket;
  readonly clock: Clock;
  readonly log: Log;
}
