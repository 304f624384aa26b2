// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { hostname } from "node:os";
import { join } from "node:path";
import { type ClusterStore, openClusterStore } from "../../../core/cluster-store/mod.ts";
import {
  FullDisk,
  type HostVolumes,
  type Images,
  ReadOnlyDisk,
  type VolumeContents,
  VolumeTransfers,
} from "../../../core/engine/mod.ts";
import { type GossipOptions, openGossip } from "../../../core/gossip/mod.ts";
import type { HostKernel } from "../../../core/kernel/mod.ts";
import type { HostPolicy, HostQueries, NetworkReader, NodeNetworks } from "../../../core/network/mod.ts";
import { openTunnels } from "../../../core/underlay/mod.ts";
import type { SwarmBackups } from "../../../features/backups/swarm/mod.ts";
import type { Doctor } from "../../../features/doctor/mod.ts";
import type { Edge } from "../../../features/edge/mod.ts";
import {
  ableLabel,
  type HttpProxy,
  haproxyProblem,
  type ReceivedRoutes,
  supervisorVersion,
} from "../../../features/http-routing/mod.ts";
import { lookupHandlers } from "../../../features/lookups/mod.ts";
import { networkHandlers } from "../../../features/networks/mod.ts";
import { flowHandlers, type HostFlows } from "../../../features/policy/flow-log/mod.ts";
import { policyHandlers } from "../../../features/policy/mod.ts";
import type { ThroughputHandlers } from "../../../features/throughput/mod.ts";
import { type HostTraffic, trafficHandlers } from "../../../features/traffic/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { systemLinks } from "../../../lib/base/link-table.ts";
import { meteredStore } from "../../../lib/store/mod.ts";
import { BackupCalls } from "../../../lib/wire/gen/node_backups_pb.ts";
import { DoctorCalls } from "../../../lib/wire/gen/node_doctor_pb.ts";
import { EdgeCalls } from "../../../lib/wire/gen/node_edge_pb.ts";
import { FlowCalls } from "../../../lib/wire/gen/node_flows_pb.ts";
import { HttpCalls } from "../../../lib/wire/gen/node_http_pb.ts";
import { LookupCalls } from "../../../lib/wire/gen/node_lookups_pb.ts";
import { NetworkCalls } from "../../../lib/wire/gen/node_networks_pb.ts";
import { PolicyCalls } from "../../../lib/wire/gen/node_policy_pb.ts";
import { TaskCalls } from "../../../lib/wire/gen/node_tasks_pb.ts";
import { ThroughputCalls } from "../../../lib/wire/gen/node_throughput_pb.ts";
import { TrafficCalls } from "../../../lib/wire/gen/node_traffic_pb.ts";
import { VolumeCalls } from "../../../lib/wire/gen/node_volumes_pb.ts";
import { type OpenSwarm, openSwarm, type TaskEngine, volumeHandlers } from "../../../swarm/node/mod.ts";
import {
  type DiskProblem,
  diskLabel,
  hostAccessEngineLabels,
  probeHost,
  provide,
  type SwarmDirectory,
} from "../../../swarm/shared/mod.ts";
import { dockerVersion, taskHandlers } from "../../api/mod.ts";
import type { ModuleContext } from "./context.ts";
import { swarmFeatures } from "../features.ts";

/** This host's node. It is opened before the modules that these promises and functions lead to. */
export function openNode(
  { options, base, log }: ModuleContext,
  later: {
    readonly swarmDirectory: SwarmDirectory;
    readonly kernel: HostKernel;
    readonly images: Images;
    readonly volumes: HostVolumes;
    readonly networks: () => NodeNetworks;
    readonly engine: Promise<TaskEngine & { readonly contents: VolumeContents }>;
    readonly opened: Promise<{
      readonly doctor: Doctor;
      readonly edge: Edge;
      readonly proxies: HttpProxy;
      readonly swarmBackups: SwarmBackups;
      readonly throughput: ThroughputHandlers;
      readonly traffic: HostTraffic;
    }>;
    readonly routes: ReceivedRoutes;
    readonly policy: () => HostPolicy;
    readonly queries: () => HostQueries;
    readonly reader: () => NetworkReader;
    readonly hostFlows: HostFlows;
  },
  signal: AbortSignal,
): Promise<OpenSwarm> {
  const { config, meter } = options;
  const { dataRoot, execRoot } = config();
  const { clock, random } = base;
  const [space, writes] = [new FullDisk(dataRoot), new ReadOnlyDisk(dataRoot, clock)];
  const diskProblem = (): DiskProblem | undefined =>
    writes.isReadOnly ? "read-only" : space.isFull ? "full" : undefined;
  const transfers = new VolumeTransfers({ volumes: later.volumes, dataRoot, execRoot, clock });
  const prepareTask: OpenSwarm["prepareTask"] = async (task, until) => (await swarm).prepareTask(task, until);
  const swarm: Promise<OpenSwarm> = openSwarm(
    {
      ...base,
      dataRoot,
      kernel: later.kernel,
      images: later.images,
      networks: later.networks,
      log: log("swarm"),
      store: meteredStore(later.swarmDirectory.store, meter),
      seal: later.swarmDirectory.seal,
      engine: () => later.engine,
      openGossip: (gossipOptions: GossipOptions) =>
        // Gossip must not end with the stop signal: the swarm module closes it later, and notifies the other nodes
        // first.
        openGossip(
          { clock, random, links: systemLinks, log: log("gossip") },
          gossipOptions,
          new AbortController().signal,
        ),
      openTunnels: (start) => {
        const runDirectory = join(execRoot, "wireguard");
        return openTunnels({ kernel: later.kernel, runDirectory, clock, random, log: log("underlay") }, start);
      },
      continuity: {
        directory: join(execRoot, "gossip"),
        recovered: later.engine,
        probe: async (host, until) => (await probeHost(host, until)) !== "silent",
      },
      services: [
        provide(
          BackupCalls,
          later.opened.then(({ swarmBackups }) => swarmBackups.handlers),
        ),
        provide(
          DoctorCalls,
          later.opened.then(({ doctor }) => doctor.handlers),
        ),
        provide(
          EdgeCalls,
          later.opened.then(({ edge }) => edge.handlers),
        ),
        provide(FlowCalls, flowHandlers(later.hostFlows)),
        provide(HttpCalls, {
          reportProxies: async (_request, until) => ({ proxies: await (await later.opened).proxies.reports(until) }),
          reportClosedPorts: async () => ({ ports: await later.networks().closedMeshPorts() }),
          awaitRefusal: async ({ taskId }, until) => ({
            reason: await (await later.opened).proxies.awaitRefusal(taskId, until),
          }),
          awaitTasks: async ({ serviceIds }, until) => {
            await (await later.opened).proxies.untilReached(serviceIds, until);
            return {};
          },
          probePages: async ({ serviceIds }, until) => ({
            pages: await (await later.opened).proxies.probePages(serviceIds, until),
          }),
          comparePages: async (request, until) => ({
            pages: await (await later.opened).proxies.comparePages(request, until),
          }),
          countRequests: async (request, until) => ({
            seconds: await (await later.opened).proxies.countRequests(request, until),
          }),
          reportTraffic: async () => ({
            routes: (await (await later.opened).proxies.traffic()).map((one) => ({
              ...one,
              otherRoutes: [...one.otherRoutes],
            })),
          }),
        }),
        provide(LookupCalls, lookupHandlers(later.queries)),
        provide(
          NetworkCalls,
          networkHandlers(later.reader, async () => (await options.apiModules).containers.list()),
        ),
        provide(PolicyCalls, policyHandlers(later.policy)),
        provide(TaskCalls, options.apiModules.then(taskHandlers)),
        provide(
          ThroughputCalls,
          later.opened.then(({ throughput }) => throughput),
        ),
        provide(
          TrafficCalls,
          later.opened.then(({ traffic }) => trafficHandlers(traffic)),
        ),
        provide(
          VolumeCalls,
          later.engine.then((engine) => volumeHandlers(transfers, { ...engine, prepareTask })),
        ),
      ],
      hostname: hostname(),
      engineVersion: dockerVersion,
      proxyVersion: supervisorVersion(),
      get labels() {
        const able = haproxyProblem() === undefined ? { [ableLabel.name]: ableLabel.value } : {};
        const disk = diskProblem();
        return {
          ...engineLabels(config().labels),
          ...able,
          ...hostAccessEngineLabels(config().allowedHostAccess),
          ...(disk !== undefined && { [diskLabel]: disk }),
        };
      },
      genericResources: config().genericResources,
      allowedHostAccess: config().allowedHostAccess,
      features: swarmFeatures(later.routes),
    },
    signal,
  );
  return swarm;
}

/** Parses labels of the form `key=value`, which this node reports to managers. */
function engineLabels(labels: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(
    labels.map((label) => [label.slice(0, label.indexOf("=")), label.slice(label.indexOf("=") + 1)]),
  );
}

/** The cluster store, if `--cluster-store` is set. @throws {EngineError} `conflict` if the host is in a swarm. */
export async function openStoreOfCluster(
  { options, base, log }: ModuleContext,
  modules: { readonly kernel: HostKernel; readonly networks: () => NodeNetworks; readonly swarm: OpenSwarm },
): Promise<ClusterStore | undefined> {
  const { clusterStore: settings } = options.config();
  if (settings === undefined) return undefined;
  if (modules.swarm.info().state !== "inactive") {
    const text = "--cluster-store and --cluster-advertise daemon configurations are incompatible with swarm mode";
    throw new EngineError("conflict", `${text}: remove these settings, then leave the swarm`);
  }
  return openClusterStore({
    ...base,
    settings,
    log: log("cluster-store"),
    environment: process.env,
    links: () => modules.kernel.links("host"),
    networks: modules.networks,
  });
}
