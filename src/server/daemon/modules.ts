import { hostname } from "node:os";
import { join } from "node:path";
import type { ClusterStore } from "../../core/cluster-store/mod.ts";
import {
  type Builds,
  ConsistentCopies,
  type ContainerRecord,
  findMissingFiles,
  type HostContainers,
  type HostVolumes,
  type Images,
  VolumeContents,
  WrittenLayers,
} from "../../core/engine/mod.ts";
import type { GossipMember } from "../../core/gossip/mod.ts";
import { openKernel, openSocketStore, SocketFiles } from "../../core/kernel/mod.ts";
import { type ContainerNetworks, type NetworkModule, type Networks, openNetworks } from "../../core/network/mod.ts";
import { type Backups, openBackups } from "../../features/backups/host/mod.ts";
import { openSwarmBackups, Restic, type SwarmBackups } from "../../features/backups/swarm/mod.ts";
import { type Doctor, openDoctor } from "../../features/doctor/mod.ts";
import { type Edge, openEdge } from "../../features/edge/mod.ts";
import { findHaproxyProblem, type HttpProxy, ReceivedRoutes, withProxyImage } from "../../features/http-routing/mod.ts";
import { type NetworkViews, openNetworkViews } from "../../features/networks/mod.ts";
import { type Notifications, openNotifications } from "../../features/notify/mod.ts";
import { type Flows, HostFlows, SwarmFlows } from "../../features/policy/flow-log/mod.ts";
import { ComposeServices, PolicyControl } from "../../features/policy/mod.ts";
import { ThroughputHandlers } from "../../features/throughput/mod.ts";
import { type HostTraffic, openHostTraffic } from "../../features/traffic/mod.ts";
import { packageVersion, programPath } from "../../lib/base/installation.ts";
import { aesSeal, migrateStore, openSqliteStore } from "../../lib/store/mod.ts";
import type { OpenSwarm, TaskEngine } from "../../swarm/node/mod.ts";
import { openSwarmDirectory, watchForCopies } from "../../swarm/shared/mod.ts";
import { containerDefaults } from "./container-defaults.ts";
import { describeContainersWithNewPrivileges, describeOlderContainers } from "./host-daemon/running-containers.ts";
import { describeHiddenAlias } from "./host-daemon/unread-files.ts";
import { hostMigrations } from "./migrations.ts";
import { openPlaceholders, openRuntime, type Runtime } from "./modules/containerd.ts";
import type { ModuleContext, ModulesOptions } from "./modules/context.ts";
import { openBuildModule, openEngine, openImageStore, openVolumeModule } from "./modules/engine.ts";
import { openHttpRouting } from "../../features/http-routing/api/feature.ts";
import { openNode, openStoreOfCluster } from "./modules/swarm.ts";
import { MountedSockets } from "./mounted-sockets.ts";

export interface OpenedModules extends AsyncDisposable {
  readonly containers: HostContainers;
  readonly images: Images;
  readonly builds: Builds;
  readonly volumes: HostVolumes;
  readonly networks: Networks;
  readonly swarm: OpenSwarm;
  /** Used instead of a swarm if `--cluster-store` is set. */
  readonly clusterStore: ClusterStore | undefined;
  readonly proxies: HttpProxy;
  /** The nodes as gossip sees them. */
  readonly members: () => readonly GossipMember[];
  readonly backups: Backups;
  readonly swarmBackups: SwarmBackups;
  readonly doctor: Doctor;
  readonly notifications: Notifications;
  readonly edge: Edge;
  readonly flows: Flows;
  readonly traffic: HostTraffic;
  readonly networkViews: NetworkViews;
  readonly policy: PolicyControl;
  readonly composeServices: ComposeServices;
  /** The unix sockets of the API. */
  readonly socketFiles: SocketFiles;
  /** A sentence for each setting of weftd that is not in effect, or not for all containers. */
  readonly unappliedSettings: () => readonly string[];
  readonly runtime: Pick<Runtime, "containerdAddress" | "own" | "runtimes">;
}

/**
 * Opens the modules in order: store, kernel and containerd in parallel, then images and volumes, networks, the swarm,
 * and last the containers, because their recovery needs all others.
 */
export async function openModules(options: ModulesOptions, signal: AbortSignal): Promise<OpenedModules> {
  const { config, clock, random, meter, engineId } = options;
  const { dataRoot, execRoot } = config();
  const log = (room: string) => options.log.child({ room });
  await using stack = new AsyncDisposableStack();

  /** Whether containers continue without this process. */
  const outliving = { some: () => false };
  const [store, kernel, containerd] = await openTogether(stack, [
    openSqliteStore(
      { path: join(options.weftRoot, "weft.db"), log: log("store"), alsoRuns: programPath("stall-watchdog") },
      signal,
    ),
    openKernel({ log: log("kernel"), clock, meter, keeps: true, namespaceNotes: join(execRoot, "netns-made") }, signal),
    openRuntime(options, outliving, signal),
  ]);
  // The node's first description must already say whether proxies can run here.
  await findHaproxyProblem();
  const base = { store, seal: aesSeal(options.sealKey), clock, random };
  const context: ModuleContext = { options, base, log };
  await migrateStore(store, hostMigrations({ ...base, dataRoot }, signal));
  const swarmDirectory = stack.use(await openSwarmDirectory(dataRoot, { store, key: options.sealKey }));
  stack.use(await watchForCopies(swarmDirectory.store, { store, engineId, log: log("swarm") }));

  const socketStore = stack.use(await openSocketStore({ directory: execRoot, log: log("kernel") }, signal));
  const socketPaths = config().listeners.flatMap((listener) => (listener.kind === "unix" ? listener.path : []));
  const socketFiles = stack.use(new SocketFiles(socketStore, socketPaths));
  const mountedSockets = stack.use(new MountedSockets(socketFiles));
  const { volumes, formerPaths } = await openVolumeModule(context, signal);
  const images = stack.use(await openImageStore(context, containerd.client, signal));

  const flowsDirectory = join(options.weftRoot, "flows");
  const hostFlows = stack.use(
    new HostFlows({
      directory: flowsDirectory,
      clock,
      random,
      meter,
      log: log("flows"),
      current: (name, until) => network.policy.currentFlows(name, until),
    }),
  );

  // The node needs modules that are opened after it, and gets them by these.
  const engine = Promise.withResolvers<TaskEngine & { readonly contents: VolumeContents }>();
  const opened = Promise.withResolvers<{
    readonly doctor: Doctor;
    readonly edge: Edge;
    readonly proxies: HttpProxy;
    readonly swarmBackups: SwarmBackups;
    readonly throughput: ThroughputHandlers;
    readonly traffic: HostTraffic;
  }>();
  const routes = new ReceivedRoutes(log("http"));
  const later = { engine: engine.promise, opened: opened.promise, networks: () => network.node };
  const swarm = stack.use(
    await openNode(
      context,
      {
        ...later,
        swarmDirectory,
        kernel,
        images,
        volumes,
        routes,
        hostFlows,
        policy: () => network.policy,
        queries: () => network.queries,
        reader: () => network.reader,
      },
      signal,
    ),
  );
  const clusterStore = stack.use(await openStoreOfCluster(context, { ...later, kernel, swarm }));
  const cluster = clusterStore ?? swarm;

  const network: NetworkModule = stack.use(
    await openNetworks(
      {
        ...base,
        kernel,
        socketStore,
        meter,
        execRoot,
        engineId,
        log: log("network"),
        config: config().networks,
        swarm: () => cluster.networks,
        peerTable: cluster.peerTable,
        onFlows: (events) => hostFlows.record(events),
      },
      signal,
    ),
  );
  const { networks } = network;
  // The swarm comes before the containers: to recover one on an overlay, the node's data path address must be known.
  await swarm.resume(signal);

  const edge = stack.use(
    await openEdge({
      ...base,
      kernel,
      swarm,
      swarmDirectory,
      networks: network.containers,
      edgeNetworks: network.edge,
      findNetwork: (term) => networks.find(term),
      endpointsOn: (id) => networks.endpoints(id),
      containers: { list: () => containers.list(), find: (term) => containers.find(term) },
      runDirectory: join(execRoot, "wireguard"),
      hostname: hostname(),
      log: log("edge"),
    }),
  );

  const parts = { images, volumes, formerPaths, containerd: containerd.client, networks: network.containers };
  const placeholders = stack.use(await openPlaceholders(options));
  const onStarting = (record: ContainerRecord, until: AbortSignal) => {
    placeholders?.starting(record.id);
    return mountedSockets.starting(record, until);
  };
  const containers: HostContainers = stack.use(await openEngine(context, { ...parts, onStarting }, signal));
  mountedSockets.follow(containers);
  placeholders?.follow(containers);
  const builds = stack.use(await openBuildModule(context, { images, containers, networks: network.containers }));
  outliving.some = () => containers.list().some(({ state }) => state.kind === "running");
  const traffic = stack.use(
    openHostTraffic({
      containers,
      kernel,
      clock,
      usage: containers.usage,
      networks: network.containers,
      namesOf: network.policy.namesOf,
      log: log("traffic"),
    }),
  );
  engine.resolve({
    containers,
    images: withProxyImage(images),
    volumes,
    contents: new VolumeContents({ volumes, images, containers, execRoot }),
    filesDirectory: join(execRoot, "tasks"),
    defaults: () => containerDefaults(config()),
  });
  const { proxies } = stack.use(openHttpRouting(context, { containers, kernel, network, swarm, routes }));
  const sandboxIds = [...containers.list().flatMap((record) => record.sandboxId ?? []), ...edge.sandboxIds()];
  await cluster.networks.keepOnly(attachmentsInUse(sandboxIds, network.containers));

  const backupDependencies = { containerd: containerd.client, clock, random, log: log("backup") };
  const { containerdAddress } = containerd;
  const copies = new ConsistentCopies({ ...backupDependencies, containerdAddress, containers, dataRoot });
  const backups = openBackups({
    ...backupDependencies,
    dataRoot,
    containers,
    images,
    volumes,
    networks,
    swarm,
    restart: options.restart,
    weftVersion: packageVersion(),
    hostname: hostname(),
    copies,
    layers: new WrittenLayers({ ...backupDependencies, engineId }),
  });
  const restic = new Restic({
    directory: join(options.weftRoot, "restic"),
    runDirectory: join(execRoot, "restic"),
    environment: () => ({ ...process.env, ...config().registry.proxyEnvironment }),
    clock,
  });
  const swarmBackups = stack.use(
    openSwarmBackups({ ...backupDependencies, swarm, backups, images, volumes, containers, copies, restic, dataRoot }),
  );
  const flows = new SwarmFlows({ host: hostFlows, swarm, clock });
  const policy = new PolicyControl({ host: network.policy, swarm, networks, containers, flows });
  const unappliedSettings = () => [
    ...config().unapplied,
    ...(options.host?.hasDockerNames ? describeHiddenAlias() : []),
    ...networks.unappliedSettings(),
    ...volumes.unappliedSettings(),
    ...describeOlderContainers(options.host?.start.atContainerStart ?? {}, () => containers.list()),
    ...(config().runtime.noNewPrivileges ? describeContainersWithNewPrivileges(containers.list()) : []),
  ];
  const networkViews = openNetworkViews({ hostname: hostname(), networks, swarm, reader: network.reader, clock });
  const doctor = stack.use(
    openDoctor({
      node: hostname(),
      dataRoot,
      kernel,
      networks,
      swarm,
      clock,
      random,
      containers,
      usage: containers.usage,
      log: log("doctor"),
      runtimes: containerd.runtimes,
      crun: () => config().runtime.crun,
      examiner: network.examiner,
      networkViews,
      gossip: () => swarm.gossip(),
      missingFiles: (until) => findMissingFiles({ containerd: containerd.client, containers, images, volumes }, until),
      unappliedSettings,
      dnsServers: () => config().networks.dns.servers,
      dataPath: () => swarm.networks.dataPath,
      clusterStore,
      edge,
      policy,
      traffic,
      slowestWriteMs: () => Math.max(store.slowestWriteMs(), swarmDirectory.store.slowestWriteMs()),
    }),
  );
  const throughput = new ThroughputHandlers({
    kernel,
    networks,
    containers,
    examiner: network.examiner,
    dataPathAddress: () => swarm.networks.dataPath?.address,
    hasWireGuard: () => swarm.underlay.here() !== undefined,
  });
  opened.resolve({ doctor, edge, proxies, swarmBackups, throughput, traffic });
  const environment = () => ({ ...process.env, ...config().registry.proxyEnvironment });
  const notifications = stack.use(
    openNotifications({ swarm, doctor, environment, clock, hostname: hostname(), log: log("notify") }),
  );

  // The node closes after the engine and the networks, so its tasks must stop using them first.
  stack.defer(() => swarm.releaseTasks());

  const owned = stack.move();
  return {
    containers,
    images,
    builds,
    volumes,
    networks,
    swarm,
    clusterStore,
    backups,
    swarmBackups,
    doctor,
    notifications,
    runtime: containerd,
    socketFiles,
    unappliedSettings,
    edge,
    flows,
    traffic,
    networkViews,
    policy,
    composeServices: new ComposeServices({ ...base, containers }),
    proxies,
    members: () => swarm.gossip()?.members() ?? [],
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/**
 * The attachments of open sandboxes. The swarm releases all others, which an earlier weftd requested and did not
 * use.
 */
function attachmentsInUse(sandboxes: readonly string[], network: ContainerNetworks): ReadonlySet<string> {
  const endpoints = sandboxes.flatMap((id) => network.sandbox(id)?.endpoints ?? []);
  return new Set(endpoints.flatMap((endpoint) => endpoint.attachmentId ?? []));
}

/** Waits for all. If one fails, those that have opened are closed. */
async function openTogether<T extends readonly AsyncDisposable[]>(
  stack: AsyncDisposableStack,
  opening: { readonly [K in keyof T]: Promise<T[K]> },
): Promise<T> {
  const results = await Promise.allSettled(opening as readonly Promise<AsyncDisposable>[]);
  for (const result of results) if (result.status === "fulfilled") stack.use(result.value);
  for (const result of results) if (result.status === "rejected") throw result.reason;
  return results.map((result) => (result as PromiseFulfilledResult<AsyncDisposable>).value) as unknown as T;
}
