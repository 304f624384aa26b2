// One proxy on this node: keeps its HAProxy configured with the current routes and tasks, and says how they do.
// The manager decides which services have routes.
import { existsSync } from "node:fs";
import type { Socket } from "node:net";
import { isDeepStrictEqual } from "node:util";
import type { ContainerList, ContainerNetworking, InsideDirectory, RunningContainer } from "../../core/engine/mod.ts";
import type { ClientSources, HostPolicy, NodeNetworks } from "../../core/network/mod.ts";
import { withSignal } from "../../lib/base/async.ts";
import type { Clock } from "../../lib/base/clock.ts";
import { messageOf } from "../../lib/base/errors.ts";
import type { Log } from "../../lib/base/log.ts";
import { KeyedLoop } from "../../lib/base/reconcile.ts";
import { Scope } from "../../lib/base/scope.ts";
import { Wakeup } from "../../lib/base/wakeup.ts";
import { networksOf, standbyTasksOf, tasksOf } from "./backend-tasks.ts";
import { untilValidityChanges } from "./certificates.ts";
import { untilDiverted } from "./divert-task.ts";
import { Haproxy } from "./haproxy/haproxy.ts";
import { processSockets } from "./haproxy/process-sockets.ts";
import { Refusal } from "./haproxy/refusal.ts";
import type { CountsQuery } from "./haproxy/request-counts.ts";
import type { ProxySettings } from "./haproxy/settings.ts";
import type { TrafficReader } from "./haproxy/traffic-reader.ts";
import { comparePages, type NewTasks } from "./health/compare.ts";
import { readingIntervalMs } from "./health/machine.ts";
import { HealthMonitor } from "./health/monitor.ts";
import { type ProbeDeps, probePages, type WatchedRoute } from "./health/probe.ts";
import type { RoutedService } from "./model.ts";
import { ProxyNetworks } from "./proxy-networks.ts";
import { isReached, type ProxyReport } from "./proxy-report.ts";
import { directory, innerSocket, ports, settingsOfContainer } from "./proxy-service.ts";
import type { ReceivedRoutes } from "./received-routes.ts";
import { type Reaches, ReplacementCheck, reachesThrough, taskAddressesOf } from "./replacement.ts";
import type { TrafficTotals } from "./route-traffic.ts";
import { type RouteTable, routeTable } from "./table.ts";
import { reportTargets } from "./target-states.ts";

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

/** The container of a running proxy. */
export interface ProxyContainer extends RunningContainer {
  readonly labels: Readonly<Record<string, string>>;
  readonly taskId: string;
  /** The id of the proxies' service. It is the same on all nodes, which make their cookies with it. */
  readonly serviceId: string;
  /** The directory with HAProxy's files, which is closed with the proxy. */
  readonly folder: InsideDirectory;
}

interface ProxyContext {
  readonly totals: TrafficTotals;
  /** Called when `refusal` has a new reason. */
  readonly onRefusal: () => void;
  /** The proxies that run on this node. */
  readonly proxies: () => Iterable<RunningProxy>;
}

/** Timers do not notice when the host's date is corrected. */
const maxValidityWaitMs = 3_600_000;
/** The only directory in a proxy's container that HAProxy can use after it has given up root's rights. */
const socketDirectory = "/dev/shm/";

export class RunningProxy implements AsyncDisposable {
  readonly #options: HttpProxyOptions;
  readonly #container: ProxyContainer;
  readonly #context: ProxyContext;
  readonly #settings: ProxySettings;

  readonly #haproxy: Haproxy;
  readonly #networks: ProxyNetworks;
  readonly #configLoop: KeyedLoop<"proxy">;
  readonly #health: HealthMonitor;
  readonly #scope: Scope;
  readonly #replacement = new ReplacementCheck();
  readonly #closed = new AbortController();

  /** The routes that HAProxy should have. A change drops them, and the next configuration makes them again. */
  #wantedTable: RouteTable | undefined;
  /** The routes that HAProxy has; undefined until this weftd has configured it. */
  #servedTable: RouteTable | undefined;
  /** The addresses behind the rules for clients, as HAProxy was last given them. */
  #sources: ClientSources | undefined;
  #refusal: string | undefined;
  #validityTimer: Disposable | undefined;

  constructor(options: HttpProxyOptions, container: ProxyContainer, context: ProxyContext) {
    const { clock, log } = options;
    this.#options = options;
    this.#container = container;
    this.#context = context;
    this.#settings = settingsOfContainer(container.labels);

    this.#haproxy = this.#newHaproxy();
    this.#networks = this.#newNetworks();
    this.#configLoop = new KeyedLoop({
      clock,
      apply: (_key, signal) => this.#configureOrNoteRefusal(signal),
      onRefused: (_key, error) => this.#logFailure(error),
      keysPerTurn: 1,
    });

    this.#health = new HealthMonitor({ ...this.#probeDeps(), read: (signal) => this.#readOutcomes(signal) });
    this.#scope = new Scope({ clock, log });
    this.#scope.keep("route-health", (signal) => this.#health.run(signal));

    this.#reconcile();
  }

  /** Never rejects. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort(new Error("the proxy has exited"));
    await this.#scope[Symbol.asyncDispose]();
    await this.#networks.stop();
    await this.#configLoop.stop();

    this.#validityTimer?.[Symbol.dispose]();
    this.traffic[Symbol.dispose]();
    this.#container.folder[Symbol.dispose]();
    this.#networks[Symbol.dispose]();
  }

  get taskId(): string {
    return this.#container.taskId;
  }

  /** The name of its set of proxies. */
  get cluster(): string {
    return this.#settings.cluster;
  }

  get traffic(): TrafficReader {
    return this.#haproxy.traffic;
  }

  /** Why HAProxy has never served, if no service or certificate can be left out to change that. */
  get refusal(): string | undefined {
    return this.#servedTable === undefined ? this.#refusal : undefined;
  }

  /** Called when a manager has sent this node a change. */
  routesChanged(): void {
    this.#wantedTable = undefined;
    this.#reconcile();
  }

  /** Also called whenever any proxy joins a network, which seldom changes the addresses that rules depend on. */
  hostAddressesChanged(): void {
    if (this.#sources === undefined) return;

    const sources = this.#options.policy.clientSources(this.#container.id);
    if (!isDeepStrictEqual(this.#sources, sources)) this.#reconcile();
  }

  /** Undefined while the proxy gets no requests yet. */
  async report(signal: AbortSignal): Promise<ProxyReport | undefined> {
    if (this.#servedTable === undefined) return undefined;
    await withSignal(this.#configLoop.settle(), signal);

    const { routes } = this.#options;
    // The served table may be outdated. If routes have just changed, there is no wanted one, and no target is reported.
    const table = this.#wantedTable;
    const services = [...routes.services()];
    const stateOf = await this.#haproxy.serverStates(signal);

    return {
      cluster: this.cluster,
      targets: table === undefined ? [] : reportTargets({ table, services, joined: this.#networks.joined, stateOf }),
      refusals: [...routes.refusals()].map(([serviceId, reason]) => ({ serviceId, reason })),
      certificateRefusals: [...routes.certificateRefusals()].map(([id, reason]) => ({ id, reason })),
      failures: this.#health.failures(),
      requests: this.#health.recentRequests(),
    };
  }

  /** Resolves when the proxy reaches the tasks and the sign-in of each of these services that it serves. */
  async untilReached(serviceIds: readonly string[], signal: AbortSignal): Promise<void> {
    const checked = new Wakeup();
    using _listening = this.#haproxy.checkEvents.listen(() => checked.notify());

    for (;;) {
      const report = await this.report(signal);
      const services = serviceIds.flatMap((id) => this.#options.routes.get(id) ?? []);
      if (report !== undefined && services.every((service) => isReached(service, report))) return;
      await checked.wait(signal);
    }
  }

  /** The status of the front pages of these services' routes. */
  probePages(serviceIds: readonly string[], signal: AbortSignal) {
    const isChosen = ({ backend }: WatchedRoute) =>
      backend.targets.some(({ serviceId }) => serviceIds.includes(serviceId));
    return probePages(this.#probeDeps(), this.#servedRoutes().filter(isChosen), signal);
  }

  /** Compares the pages of a service's new tasks with the current ones. Undefined while the proxy gets no requests yet. */
  async comparePages(request: NewTasks, signal: AbortSignal) {
    if (this.#servedTable === undefined) return undefined;

    const comparison = { ...request, watched: this.#servedRoutes(), joined: this.#networks.joined };
    return await comparePages(this.#probeDeps(), comparison, signal);
  }

  async countRequests(query: CountsQuery, signal: AbortSignal) {
    return this.#servedTable === undefined ? [] : await this.#haproxy.countRequests(query, signal);
  }

  #reconcile(): void {
    this.#configLoop.mark(["proxy"]);
  }

  /** The services and certificates that HAProxy refuses are left out of the next attempt. */
  async #configureOrNoteRefusal(signal: AbortSignal): Promise<void> {
    try {
      await this.#configure(signal);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      this.#options.routes.leaveOut(error);

      const hasCulprit = error.services.size > 0 || error.certificates.size > 0;
      if (!hasCulprit) {
        this.#refusal = error.reason;
        this.#context.onRefusal();
      }
      throw error;
    }
  }

  /** Networks are joined before HAProxy gets their routes, and left after it has lost them. */
  async #configure(signal: AbortSignal): Promise<void> {
    const { routes, policy } = this.#options;
    const networks = this.#networks;

    this.#wantedTable ??= routeTable(routes.services(), (service) => this.#isOwn(service));
    const table = this.#wantedTable;
    const networkIds = networksOf(table);
    networks.join(networkIds);

    const isFirst = this.#servedTable === undefined;
    if (isFirst) {
      if (!this.#mayBegin(networkIds)) return;
      await this.#checkReplacement(table, signal);
      // Routes have changed meanwhile, so another turn follows.
      if (this.#wantedTable !== table) return;
    }

    this.#sources = policy.clientSources(this.#container.id);
    this.#watchValidity();
    await this.#haproxy.serve(
      {
        table,
        tasksOf: (backend) => tasksOf(backend, networks.joined),
        standbyOf: (backend) => standbyTasksOf(backend, networks.joined),
        isHeld: (backend) => networks.isHeld(backend),
        certificates: routes.certificates(),
        hasAllCertificates: routes.isComplete,
        nameOf: ({ serviceId }) => routes.get(serviceId)?.name ?? "-",
        sources: this.#sources,
      },
      signal,
    );
    this.#servedTable = table;

    // After a restart of weftd, the route to one of the container's networks may still be on its way.
    if (routes.isComplete) networks.keepOnly(networkIds);
  }

  /** Whether this set of proxies serves the service. */
  #isOwn({ cluster = "", isTraefik }: RoutedService): boolean {
    if (cluster !== this.cluster) return false;
    return isTraefik !== true || this.#settings.readsTraefik;
  }

  /**
   * Whether the first configuration may be written. After a restart of weftd the running HAProxy knows more than we do,
   * until the routes are loaded, which a locked manager cannot do, and the tasks on its networks are known.
   */
  #mayBegin(networkIds: ReadonlySet<string>): boolean {
    if (networkIds.size === 0) return this.#options.routes.isComplete;
    return this.#networks.areReady(networkIds, () => this.#haproxy.hasServed());
  }

  /**
   * @throws while this is a new proxy that does not reach all tasks that the serving one of its set reaches. That is
   * expected at first: `#configLoop` logs the error and tries again, and until then this proxy gets no clients.
   */
  async #checkReplacement(table: RouteTable, signal: AbortSignal): Promise<void> {
    if (this.#haproxy.hasServed()) return;

    for (const other of this.#context.proxies()) {
      // The list has this proxy too, but it has not served.
      const isServingOurSet = other.cluster === this.cluster && other.#haproxy.hasServed();
      if (!isServingOurSet) continue;

      const tasks = taskAddressesOf(table, new Map([...other.#networks.joined, ...this.#networks.joined]));
      const proxies = { successor: this.#reaches(), predecessor: other.#reaches() };
      const [missing] = await this.#replacement.missing(tasks, proxies, signal);
      if (missing === undefined) continue;

      const task = `${missing.address}:${missing.port} on network ${missing.network}`;
      throw new Error(`the new proxy does not reach ${task} yet, so the earlier one serves`);
    }
  }

  #reaches(): Reaches {
    const { openSocket, clock } = this.#probeDeps();
    return reachesThrough((networkId) => (this.#networks.joined.has(networkId) ? openSocket() : undefined), clock);
  }

  /** Configures HAProxy again when a certificate begins or ceases to be valid. */
  #watchValidity(): void {
    const { routes, clock } = this.#options;
    const waitMs = untilValidityChanges(routes.certificates(), clock.wall().getTime());

    this.#validityTimer?.[Symbol.dispose]();
    this.#validityTimer = clock.after(Math.min(waitMs, maxValidityWaitMs), () => this.#reconcile());
  }

  #logFailure(error: unknown): void {
    // The container has just ended. Its event comes next.
    if (!existsSync(`/proc/${this.#container.pid}`)) return;
    this.#options.log.error("cannot change the HTTP proxy, trying again", { error: messageOf(error) });
  }

  /** The served routes, with their requests since the last call. */
  async #readOutcomes(signal: AbortSignal) {
    const timeout = this.#options.clock.timeout(readingIntervalMs);
    const outcomesOf = await this.traffic.takeOutcomes(AbortSignal.any([signal, timeout]));
    return this.#servedRoutes().map((route) => ({ ...route, outcomes: outcomesOf(route.backend) }));
  }

  #servedRoutes(): readonly WatchedRoute[] {
    if (this.#servedTable === undefined) return [];

    const { backends, routeNames } = this.#servedTable;
    return [...backends.values()].map((backend) => ({
      backend,
      routes: [...(routeNames.get(backend.key) ?? [])],
      tasks: tasksOf(backend, this.#networks.joined),
    }));
  }

  #probeDeps(): ProbeDeps {
    const { clock, openSocket } = this.#options;
    return { clock, openSocket: () => openSocket(this.#container.id) };
  }

  #newHaproxy(): Haproxy {
    const { clock, log } = this.#options;
    const { id, pid, folder, serviceId } = this.#container;
    return new Haproxy({
      folder,
      directory,
      settings: this.#settings,
      cookieKey: serviceId,
      innerSocket,
      sockets: processSockets(socketDirectory, ports.http),
      clock,
      totals: this.#context.totals,
      restart: () => process.kill(pid, "SIGHUP"),
      onLost: () => {
        log.warn("HAProxy exited unexpectedly; restarting it", { container: id });
        this.#reconcile();
      },
    });
  }

  #newNetworks(): ProxyNetworks {
    const { containers, networks, routes, clock, log } = this.#options;
    const { id, pid } = this.#container;
    const proxy = { haproxy: this.#haproxy, pid, settle: () => this.#configLoop.settle(), routes, clock };
    return new ProxyNetworks({
      containerId: id,
      containers,
      networks,
      table: () => this.#wantedTable,
      onJoined: () => {
        // The networks' containers count as `host` in the rules for clients.
        this.hostAddressesChanged();
        this.#reconcile();
      },
      onChange: () => this.#reconcile(),
      untilDiverted: (endpointId, services) => untilDiverted(proxy, { endpointId, services }, this.#closed.signal),
      clock,
      log,
    });
  }
}
