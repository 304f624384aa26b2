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
import type { NodeNetworks } from "../../../core/network/mod.ts";
import { openTunnels } from "../../../core/underlay/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { systemLinks } from "../../../lib/base/link-table.ts";
import { meteredStore } from "../../../lib/store/mod.ts";
import { TaskCalls } from "../../../lib/wire/gen/node_tasks_pb.ts";
import { VolumeCalls } from "../../../lib/wire/gen/node_volumes_pb.ts";
import type { HostModules } from "../../../swarm/feature/mod.ts";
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
    readonly started: Promise<HostModules>;
  },
  signal: AbortSignal,
): Promise<OpenSwarm> {
  const { config, meter, features, prepared } = options;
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
        ...features.flatMap((feature) => feature.calls?.(prepared, later.started) ?? []),
        provide(TaskCalls, options.apiModules.then(taskHandlers)),
        provide(
          VolumeCalls,
          later.engine.then((engine) => volumeHandlers(transfers, { ...engine, prepareTask })),
        ),
      ],
      hostname: hostname(),
      engineVersion: dockerVersion,
      proxyVersion: features.find((feature) => feature.proxyVersion)?.proxyVersion?.() ?? "",
      get labels() {
        const ofFeatures = features.flatMap((feature) => Object.entries(feature.engineLabels?.() ?? {}));
        const disk = diskProblem();
        return {
          ...engineLabels(config().labels),
          ...Object.fromEntries(ofFeatures),
          ...hostAccessEngineLabels(config().allowedHostAccess),
          ...(disk !== undefined && { [diskLabel]: disk }),
        };
      },
      genericResources: config().genericResources,
      allowedHostAccess: config().allowedHostAccess,
      features: features.flatMap((feature) => feature.swarmHooks?.(prepared) ?? []),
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
