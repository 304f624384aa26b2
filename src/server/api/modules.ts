import type {
  Builds,
  CgroupFacts,
  ConfiguredRuntime,
  ContainerDefaults,
  Containers,
  Images,
  Volumes,
} from "../../core/engine/mod.ts";
import type { Networks, Plugins } from "../../core/network/mod.ts";
import type { Backups } from "../../features/backups/host/mod.ts";
import type { SwarmBackups } from "../../features/backups/swarm/mod.ts";
import type { Doctor } from "../../features/doctor/mod.ts";
import type { EdgeApi } from "../../features/edge/mod.ts";
import type { NetworkViews } from "../../features/networks/mod.ts";
import type { Notifications } from "../../features/notify/mod.ts";
import type { Flows } from "../../features/policy/flow-log/mod.ts";
import type { ComposeServices, PolicyControl } from "../../features/policy/mod.ts";
import type { HostTraffic } from "../../features/traffic/mod.ts";
import type { RouteFor } from "../../lib/api/call.ts";
import type { Clock } from "../../lib/base/clock.ts";
import type { Log, RecentLines } from "../../lib/base/log.ts";
import type { Swarm } from "../../swarm/shared/mod.ts";
import type { BuildClients } from "./buildkit/clients.ts";
import type { EventLog } from "./event-log.ts";

export type Route = RouteFor<ApiModules>;

/** The modules that the routes use. `daemon/` provides them. */
export interface ApiModules {
  readonly containers: Containers;
  readonly images: Images;
  readonly builds: Builds;
  /** The clients of builds that keep a connection open for them. */
  readonly buildClients: BuildClients;
  readonly volumes: Volumes;
  readonly networks: Networks;
  readonly swarm: Swarm;
  readonly backups: Backups;
  readonly swarmBackups: Omit<SwarmBackups, "handlers" | typeof Symbol.asyncDispose>;
  readonly doctor: Omit<Doctor, "handlers" | `survey${string}`>;
  readonly notifications: Notifications;
  readonly edge: EdgeApi;
  readonly flows: Pick<Flows, "query" | "follow">;
  readonly traffic: HostTraffic;
  readonly networkViews: NetworkViews;
  readonly policy: Pick<PolicyControl, keyof PolicyControl>;
  readonly composeServices: Pick<ComposeServices, keyof ComposeServices>;
  /** The way to authorization plugins. */
  readonly plugins: Pick<Plugins, "activate" | "call">;
  /** Frees a little space if the disk is full. */
  readonly diskReserve: { release(): Promise<void> };
  readonly events: EventLog;
  readonly host: HostFacts;
  readonly cgroups: CgroupFacts;
  /** The runc that is installed now; undefined if there is none. */
  readonly runc: () => Promise<{ readonly version: string; readonly source: string } | undefined>;
  /** This is read at every use, because SIGHUP can change the settings. */
  readonly settings: () => ApiSettings;
  readonly clock: Clock;
  readonly log: Log;
  /** The last lines of weftd's own log. */
  readonly recentLines: Pick<RecentLines, "list">;
  /** A sentence for each setting of the daemon that is not in effect. */
  readonly unappliedSettings: () => readonly string[];
}

/** Facts about this machine and build for `docker version` and `docker info`, collected at start. */
export interface HostFacts {
  /** The UUID of this installation. */
  readonly id: string;
  readonly hostname: string;
  readonly weftVersion: string;
  readonly gitCommit: string;
  readonly buildTime: string;
  readonly kernelVersion: string;
  readonly operatingSystem: string;
  readonly osVersion: string;
  /** Docker's name for the processor, for `version`: amd64, arm64. */
  readonly architecture: string;
  /** The name that `uname -m` prints, for `info`: x86_64, aarch64. */
  readonly machine: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly cgroupVersion: "1" | "2";
  readonly hasAppArmor: boolean;
  readonly containerdVersion: string;
  readonly containerdCommit: string;
  readonly containerdAddress: string;
  /** containerd's snapshotter, shown as the storage driver. */
  readonly snapshotter: string;
  readonly storageStatus: readonly (readonly [string, string])[];
}

export interface ApiSettings {
  readonly debug: boolean;
  /** Requests with an older API version are refused. */
  readonly minimumApiVersion: number;
  /** The plugins that must allow each request, in the order in which they are asked. */
  readonly authorizationPlugins: readonly string[];
  readonly labels: readonly string[];
  /** The resources of `node-generic-resources`: either a number of a kind, or one by name. */
  readonly genericResources: readonly { readonly kind: string; readonly value: bigint | string }[];
  readonly dataRoot: string;
  readonly execRoot: string;
  /** The runtime that really runs a container that names none. */
  readonly usualRuntime: string;
  /** The runtimes besides runc, by name. */
  readonly runtimes: Readonly<Record<string, ConfiguredRuntime>>;
  readonly liveRestore: boolean;
  readonly experimental: boolean;
  readonly insecureRegistries: readonly string[];
  readonly registryMirrors: readonly string[];
  readonly httpProxy: string;
  readonly httpsProxy: string;
  readonly noProxy: string;
  /** The settings of containers whose request names none. */
  readonly containers: ContainerDefaults;
  /** The program that is shown as the binary of `--init`. */
  readonly initPath: string;
  /** The directories in which vendors describe their devices. */
  readonly cdiDirectories: readonly string[];
  readonly seccompProfile: string;
  /** The path of the operator's template; empty if there is none. */
  readonly apparmorProfile: string;
  readonly cgroupDriver: "cgroupfs" | "systemd";
  readonly addressPools: readonly { readonly base: string; readonly size: number }[];
  /** The address for `swarm init` and `swarm join` without an address; may be empty. */
  readonly swarmAdvertiseAddress: string;
  /** If this is set, the host cannot be in a swarm. */
  readonly clusterStore: { readonly url: string; readonly advertise: string } | undefined;
  readonly warnings: readonly string[];
}
