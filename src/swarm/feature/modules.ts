// The modules that features get, from the first step of weftd's start to the last.
import type { ClusterStore } from "../../core/cluster-store/mod.ts";
import type * as engine from "../../core/engine/mod.ts";
import type { HostKernel } from "../../core/kernel/mod.ts";
import type { NetworkModule, Networks } from "../../core/network/mod.ts";
import type { Clock } from "../../lib/base/clock.ts";
import type { IpAddress } from "../../lib/base/ip.ts";
import type { Log } from "../../lib/base/log.ts";
import type { Meter, Metric } from "../../lib/base/meter.ts";
import type { Random } from "../../lib/base/random.ts";
import type { DiskStore, Seal } from "../../lib/store/mod.ts";
import type { Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../lib/wire/gen/swarm_specs_pb.ts";
import type { OpenSwarm } from "../node/mod.ts";
import type { Swarm, SwarmDirectory } from "../shared/mod.ts";

export interface FeatureHost {
  /** This is read at every use, because SIGHUP can change the configuration. */
  readonly config: () => {
    readonly dataRoot: string;
    readonly execRoot: string;
    readonly metricsAddress: { readonly host: string; readonly port: number } | undefined;
    readonly runtime: { readonly crun: string | undefined };
    readonly networks: { readonly dns: { readonly servers: readonly IpAddress[] } };
  };
  /** The directory `<data root>/weft`. */
  readonly weftRoot: string;
  /** The environment for programs that reach the internet, with the daemon's proxies. */
  readonly environment: () => NodeJS.ProcessEnv;
  readonly clock: Clock;
  readonly random: Random;
  readonly logOf: (module: string) => Log;
  /** Ends this daemon and starts another one in its place. */
  readonly restart: () => void;
  /** Resolves before managers can call this node. */
  readonly networkOpened: Promise<NetworkModule>;
  /** These two count nothing unless a feature replaces them in `prepare`. */
  readonly meter: Meter;
  readonly onResponse?: (request: { readonly route: string; readonly status: number; readonly ms: number }) => void;
}

export interface NetworkModules extends FeatureHost {
  readonly store: DiskStore;
  readonly seal: Seal;
  readonly kernel: HostKernel;
  readonly network: NetworkModule;
  readonly networks: Networks;
  readonly swarm: OpenSwarm;
  readonly swarmDirectory: SwarmDirectory;
  /** Used instead of a swarm if `--cluster-store` is set. */
  readonly clusterStore: ClusterStore | undefined;
  /** These throw until the containers are recovered. */
  readonly containers: Pick<engine.HostContainers, "list" | "find">;
}

export interface HostModules extends NetworkModules {
  readonly engineId: string;
  readonly containers: engine.HostContainers;
  readonly images: engine.Images;
  readonly volumes: engine.HostVolumes;
  readonly runtime: {
    readonly client: engine.Containerd;
    readonly containerdAddress: string;
    readonly runtimes: () => Promise<readonly Runtime[]>;
  };
  /** A sentence for each setting of weftd that is not in effect, or not for all containers. */
  readonly unappliedSettings: () => readonly string[];
}

export interface ServedModules extends HostModules {
  readonly host: HostFacts;
  /** The Docker version that this engine is compatible with. */
  readonly dockerVersion: string;
  readonly events: { readonly published: number; readonly listeners: number };
  /** The metrics of all features. */
  readonly readMetrics: () => Promise<readonly Metric[]>;
}

/** The part of the API's modules that the routes of features get. */
export interface RouteModules {
  readonly containers: engine.Containers;
  readonly images: engine.Images;
  readonly networks: Networks;
  readonly swarm: Swarm;
  readonly host: HostFacts;
  readonly clock: Clock;
  /** Reads a service's spec in Docker's JSON. */
  readonly parseServiceSpec: (body: unknown) => ServiceSpec;
  /** Docker's `ServiceStatus`. */
  readonly serviceStatus: (
    service: Service,
    state: { readonly tasks: readonly Task[]; readonly lostNodes: ReadonlySet<string> },
  ) => Readonly<Record<string, unknown>>;
  /** Publishes an event for `docker events`. */
  readonly publishForContainer: (
    record: engine.ContainerRecord,
    action: string,
    attributes: Readonly<Record<string, string>>,
  ) => void;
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

/** The version of a program that runs containers, as the program itself reports it. */
export interface Runtime {
  readonly name: "runc" | "containerd";
  /** The version, such as `1.1.5` or Debian's `1.1.5+ds1`. */
  readonly version: string;
  /**
   * The source from which the program was built: a commit, or the version of Debian's package such as
   * `1.1.5+ds1-1+deb12u1`.
   */
  readonly source: string;
  /** The process id of a containerd that weftd has started. */
  readonly pid?: number | undefined;
}
