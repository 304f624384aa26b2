import type { Builds, CgroupFacts, ConfiguredRuntime, ContainerDefaults, Volumes } from "../../core/engine/mod.ts";
import type { Plugins } from "../../core/network/mod.ts";
import type { RouteFor } from "../../lib/api/call.ts";
import type { Log, RecentLines } from "../../lib/base/log.ts";
import type { Feature, RouteModules } from "../../swarm/feature/mod.ts";
import type { BuildClients } from "./buildkit/clients.ts";
import type { EventLog } from "./event-log.ts";

export type Route = RouteFor<ApiModules>;

/** The modules that the routes use. `daemon/` provides them. */
export interface ApiModules extends RouteModules {
  readonly builds: Builds;
  /** The clients of builds that keep a connection open for them. */
  readonly buildClients: BuildClients;
  readonly volumes: Volumes;
  /** The fields that the features have returned at their start must be in this object too. */
  readonly features: readonly Feature[];
  /** The way to authorization plugins. */
  readonly plugins: Pick<Plugins, "activate" | "call">;
  /** Frees a little space if the disk is full. */
  readonly diskReserve: { release(): Promise<void> };
  readonly events: EventLog;
  readonly cgroups: CgroupFacts;
  /** The runc that is installed now; undefined if there is none. */
  readonly runc: () => Promise<{ readonly version: string; readonly source: string } | undefined>;
  /** This is read at every use, because SIGHUP can change the settings. */
  readonly settings: () => ApiSettings;
  readonly log: Log;
  /** The last lines of weftd's own log. */
  readonly recentLines: Pick<RecentLines, "list">;
  /** A sentence for each setting of the daemon that is not in effect. */
  readonly unappliedSettings: () => readonly string[];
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
