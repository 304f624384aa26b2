import type { Socket } from "node:net";
import type { DescService } from "@bufbuild/protobuf";
import type { ImageSummary } from "../../core/engine/mod.ts";
import type { HostTunnels } from "../../core/underlay/mod.ts";
import type { IpAddress } from "../../lib/base/ip.ts";
import type { Secret } from "../../lib/base/secret.ts";
import type {
  Cluster,
  Config,
  Node,
  Secret as SecretObject,
  Service,
  Task,
} from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ClusterSpec, ConfigSpec, NodeSpec, SecretSpec, ServiceSpec } from "../../lib/wire/gen/swarm_specs_pb.ts";
import type { SessionPath } from "./address-problem.ts";
import type { Question, Reply } from "./calls/ask-nodes.ts";
import type { NodeClient } from "./calls/channel.ts";
import type { LeaderJobs } from "./leader-jobs.ts";
import type { NetworkState, NetworkUpdate, NetworkUpdateReport, SubnetRemoval } from "./network-update.ts";
import type { NodeStreams } from "./node-streams.ts";
import type { Resource, ResourceKind } from "./resources/kind.ts";
import type { NodeResources } from "./resources/table.ts";
import type { View } from "./state/draft.ts";
import type { BackupOverview } from "./volumes/backups.ts";
import type { DataLocation } from "./volumes/inventory.ts";
import type {
  DrainStatus,
  NodeDrain,
  RestoredVolumes,
  RestorePlan,
  RestoreRequest,
  VolumeMoveStatus,
  VolumeRebinding,
  VolumeStatus,
} from "./volumes/model.ts";

/** Decides which node a name means, if its host has left and joined again. */
export type NodePurpose = "use" | "removal" | "forced-removal";

/**
 * This node's part in a swarm, for the API. Objects are swarmkit's messages, as stored and sent; `api/` converts them
 * to Docker's JSON.
 */
export interface Swarm extends AsyncDisposable {
  readonly underlay: UnderlayControl;
  /** This node's copy of the swarm's resources. Workers have it too. */
  readonly resources: NodeResources;
  readonly nodeSockets: NodeSockets;
  readonly leaderJobs: Pick<LeaderJobs, "add" | "failures">;
  info(): SwarmInfo;
  /** When this node's certificate and the swarm's root certificate end; undefined while it has no part in a swarm. */
  certificatesEnd(): { readonly node: Date; readonly root: Date } | undefined;
  /** Returns the new node's id. @throws {EngineError} in Docker's words (reference: swarm-control-plane 13.4). */
  init(request: InitRequest, signal: AbortSignal): Promise<string>;
  join(request: JoinRequest, signal: AbortSignal): Promise<void>;
  leave(force: boolean, signal: AbortSignal): Promise<void>;
  /**
   * Returns the cluster and its join tokens. On other nodes than managers, this and the methods below throw
   * `unavailable` with the "not a swarm manager" text.
   */
  inspect(): Promise<{ readonly cluster: Cluster; readonly tokens: JoinTokens }>;
  update(
    spec: ClusterSpec,
    version: bigint,
    rotate: { readonly worker: boolean; readonly manager: boolean; readonly unlockKey: boolean },
  ): Promise<void>;
  /** The key for locked managers, `SWMKEY-1-…`; undefined if the swarm does not lock them. */
  unlockKey(): Promise<Secret<string> | undefined>;
  /**
   * Opens a manager that was started locked. @throws {EngineError} in Docker's words for a wrong key, or when nothing
   * is locked.
   */
  unlock(key: Secret<string>, signal: AbortSignal): Promise<void>;
  /**
   * Creates new keys for gossip and encrypted networks now.
   * @throws {EngineError} `unavailable` if a running node has not received the last rotation.
   */
  rotateNetworkKeys(): Promise<KeyRotationReport>;
  /** Changes an overlay, or with `dryRun` only reports what would change. @throws {EngineError} and changes nothing. */
  updateNetwork(update: NetworkUpdate): Promise<NetworkUpdateReport>;
  /** @throws {EngineError} `not-found` */
  networkState(networkId: string): Promise<NetworkState>;
  /** A client for one of the services in `protos/weft/node_*.proto`. It works on any manager. */
  nodeClient<S extends DescService>(service: S, nodeId: string): NodeClient<S>;
  /** Asks many nodes, and returns for each its answer or why there is none. It works on any manager. */
  askNodes<S extends DescService, Answer>(
    question: Question<S, Answer>,
    signal: AbortSignal,
  ): Promise<readonly Reply<Answer>[]>;
  /**
   * Must pass before users see the swarm's records. A manager may have old ones, or none, until it has copied them
   * from a swarm with a leader, and while its disk refuses changes.
   * @throws {EngineError} with the reason; in Docker's words if no leader comes soon.
   */
  checkRecords(signal: AbortSignal): Promise<void>;
  nodes(): Promise<readonly Node[]>;
  /** Finds a node by its id, host name or unique id prefix. */
  findNode(term: string, purpose?: NodePurpose): Promise<Node>;
  updateNode(id: string, version: bigint, spec: NodeSpec): Promise<void>;
  removeNode(id: string, force: boolean): Promise<void>;
  /** Works on every host. */
  taskNeeds(): Promise<TaskNeeds>;
  /** Replaces a worker's certificate if it has expired. @returns whether the node is ready within a minute. */
  readmitNode(id: string, signal: AbortSignal): Promise<boolean>;

  /**
   * The interface for services, tasks, secrets and configs. @throws {EngineError} as above if this node is no manager.
   */
  control(): ServiceControl;
  /** Reports created, changed and removed objects for `docker events`, on managers only. Tasks change often. */
  changes(listener: (change: SwarmChange) => void): Disposable;
}

/** Encrypted byte streams between a manager and other nodes. The manager sends the ticket to the node in a call. */
export interface NodeSockets {
  /** On a manager: accepts one connection from this node, until the result is disposed. */
  expect(nodeId: string): ExpectedSocket;
  /** On that node: opens the connection. @throws {EngineError} `unavailable` */
  connect(managerId: string, ticket: string, signal: AbortSignal): Promise<Socket>;
}

export interface ExpectedSocket extends Disposable {
  readonly ticket: string;
  /** Never rejects, and stays pending if the node does not connect. */
  readonly socket: Promise<Socket>;
}

/** The WireGuard tunnels between the swarm's hosts. Only managers can switch them. */
export interface UnderlayControl {
  /** Switches them on, or changes their settings. @throws {EngineError} and changes nothing. */
  enable(request: UnderlayRequest): Promise<void>;
  /** @throws {EngineError} `conflict` while some nodes cannot do without. */
  disable(): Promise<void>;
  /** This host's tunnels; undefined if it has none. */
  here(): HostTunnels | undefined;
  /** A manager asks all nodes. A worker only reports itself. */
  status(): Promise<UnderlayStatus>;
}

/** A field that is left out stays as it is, or has its default. */
export interface UnderlayRequest {
  readonly subnet?: string | undefined;
  readonly port?: number | undefined;
  /** 0 means none. */
  readonly fallbackPort?: number | undefined;
  readonly allowsPartial?: boolean | undefined;
}

export interface UnderlayStatus {
  readonly isEnabled: boolean;
  readonly nodes: readonly NodeTunnels[];
}

export interface NodeTunnels {
  readonly nodeId: string;
  readonly name: string;
  readonly tunnels: HostTunnels | null;
  /** Why the node has not reported them; empty if it has. */
  readonly unknown: string;
  readonly unknownCode: "" | "down" | "opening" | "failed";
}

/** The services, tasks, secrets and configs of the swarm, as every manager has them in its copy of the records. */
export interface ServiceRecords {
  /** This manager's copy, for queries by an index. Its secrets have their data, which the API never shows. */
  view(): View;
  services(): Promise<readonly Service[]>;
  /**
   * Finds a service by its id, name or unique id prefix, like the methods below for other objects. @throws
   * {EngineError} `not-found` `service x not found`.
   */
  findService(term: string): Promise<Service>;
  tasks(): Promise<readonly Task[]>;
  tasksOfService(serviceId: string): Promise<readonly Task[]>;
  findTask(term: string): Promise<Task>;
  secrets(): Promise<readonly SecretObject[]>;
  findSecret(term: string): Promise<SecretObject>;
  /** The data of a secret, for this manager's own use. The API never shows it. */
  secretData(id: string): Promise<Secret<Uint8Array>>;
  configs(): Promise<readonly Config[]>;
  findConfig(term: string): Promise<Config>;
  /** Registry logins for all services' tasks. They replace those of the service. */
  registries(): Promise<readonly RegistryLogin[]>;
  /** Why the leader would refuse services of this plan, by their names. It changes nothing. */
  checkPlan(plan: ServicePlan): Promise<ReadonlyMap<string, string>>;
  /** The login that nodes get for this image, encoded like the header `X-Registry-Auth`. */
  registryAuthFor(image: string): Promise<Secret<string> | undefined>;
  resources<T>(kind: ResourceKind<T>): Promise<readonly Resource<T>[]>;
  volumes(): Promise<readonly VolumeStatus[]>;
  /** One for each network that has retiring subnets. */
  subnetRemovals(): Promise<readonly SubnetRemoval[]>;
  /** One for each node whose availability is `drain`. */
  drains(): Promise<readonly NodeDrain[]>;
  /** Yields a drain's status whenever it changes, until it is not `draining`. */
  followDrain(nodeId: string, signal: AbortSignal): AsyncIterable<DrainStatus>;
  /** With `wait`, resolves when the move has ended. */
  volumeMove(id: string, options: { readonly wait: boolean }, signal: AbortSignal): Promise<VolumeMoveStatus>;
  dataLocations(): Promise<readonly DataLocation[]>;
  /** Undefined if backups were never enabled. */
  backups(): Promise<BackupOverview | undefined>;
  /** Changes nothing. @throws {EngineError} if the volumes' services could not start with restored ones. */
  planRestore(request: RestoreRequest): Promise<RestorePlan>;
  /** Resolves when the node has put the volumes in place, after `switchToRestored`. */
  untilRestored(restored: RestoredVolumes, signal: AbortSignal): Promise<void>;
}

/** Changes that the leader makes. Errors have swarmkit's words, with gRPC's prefix if Docker shows it. */
export interface ServiceChanges {
  createService(spec: ServiceSpec): Promise<Service>;
  /** @param rollback `previous` returns to the spec before the last update and ignores `spec`. */
  updateService(
    id: string,
    version: bigint,
    spec: ServiceSpec,
    options: {
      readonly rollback: "" | "previous";
      /** The spec whose registry credentials are kept if `spec` has none. */
      readonly registryAuthFrom: "spec" | "previous-spec";
    },
  ): Promise<Service>;
  removeService(id: string): Promise<void>;
  /** Makes all of the changes or none. No task is replaced, and no job runs again. */
  updatePolicy(updates: readonly PolicyUpdate[]): Promise<void>;
  /**
   * Moves tasks of replicated services to where they would be placed now, one of each service at a time. Without
   * names: all services. Returns the moves; with `dryRun` nothing is moved.
   */
  rebalance(terms: readonly string[], dryRun: boolean): Promise<RebalanceReport>;
  rebindVolume(request: VolumeRebinding): Promise<void>;
  /** Begins to move a volume, and returns the move's id. If the volume is on that node, it stays, and the id is empty. */
  moveVolume(request: VolumeRebinding): Promise<string>;
  /** Stops the services of these volumes, and binds them to the restored ones. */
  switchToRestored(restored: RestoredVolumes): Promise<void>;
  createSecret(spec: SecretSpec): Promise<SecretObject>;
  updateSecret(id: string, version: bigint, spec: SecretSpec): Promise<void>;
  removeSecret(id: string): Promise<void>;
  createConfig(spec: ConfigSpec): Promise<Config>;
  updateConfig(id: string, version: bigint, spec: ConfigSpec): Promise<void>;
  removeConfig(id: string): Promise<void>;
  /** Stores new data under the name of a secret or config, and updates the services that use it. */
  putVersion(kind: "secret" | "config", term: string, data: Secret<Uint8Array>): Promise<VersionReport>;
  /**
   * @param server the registry as for `docker login`, or a part of it such as `registry.example.com/team`.
   * @param auth a client's `AuthConfig` as JSON.
   */
  saveRegistry(server: string, auth: Secret<string>): Promise<void>;
  removeRegistry(server: string): Promise<void>;
  /** Creates or replaces a resource. Returns the JSON that is stored, with whatever the leader has allocated. */
  putResource(kind: string, name: string, json: string): Promise<string>;
  removeResource(kind: string, name: string): Promise<void>;
}

/** A change of the policy labels of a service or an overlay. */
export interface PolicyUpdate {
  readonly id: string;
  readonly add: Readonly<Record<string, string>>;
  readonly remove: readonly string[];
}

/** All that a manager's users can do with services, in swarmkit's messages. */
export interface ServiceControl extends ServiceRecords, ServiceChanges, NodeStreams {}

export interface VersionReport {
  readonly version: number;
  /** The names of services that are updated to the new version. */
  readonly services: readonly string[];
}

export interface RegistryLogin {
  readonly registry: string;
  readonly username: string;
  readonly updatedAt: Date;
}

/** The result of a rotation of the network keys, without keys. */
export interface KeyRotationReport {
  readonly gossip: KeyTags;
  readonly encryption: KeyTags;
  /** The host names of nodes that have the new keys. `away` has those that get them when they return. */
  readonly told: readonly string[];
  readonly away: readonly string[];
}

/** Tags of the three keys of a subsystem. All of them decrypt, one encrypts. */
export interface KeyTags {
  readonly previous: number;
  readonly sending: number;
  /** The newest key. It encrypts after the next rotation. */
  readonly next: number;
}

export interface RebalanceReport {
  readonly moves: readonly RebalanceMove[];
  /** Services that are left as they are. */
  readonly skipped: readonly { readonly service: string; readonly why: string }[];
}

export interface RebalanceMove {
  readonly service: string;
  readonly slot: number;
  /** The host names of the nodes. */
  readonly from: string;
  readonly to: string;
  readonly order: "start-first" | "stop-first";
  readonly why: string;
}

export interface SwarmChange {
  readonly kind: "node" | "service" | "network" | "secret" | "config" | "task";
  readonly action: "create" | "update" | "remove";
  readonly id: string;
  readonly name: string;
  /**
   * Docker's own attributes: `replicas.old`, `replicas.new`, `updatestate.old`, `updatestate.new`, `state.old`,
   * `state.new`, …
   */
  readonly attributes: Readonly<Record<string, string>>;
}

export interface JoinTokens {
  readonly worker: Secret<string>;
  readonly manager: Secret<string>;
}

/** Tells a user that this host lacks the address that it advertises. */
export interface LostAddress {
  readonly what: string;
  readonly remedy: string;
}

export interface SwarmInfo {
  readonly state: "inactive" | "pending" | "active" | "error" | "locked";
  readonly nodeId: string;
  readonly nodeAddress: string;
  readonly lostAddress?: LostAddress | undefined;
  readonly controlAvailable: boolean;
  readonly error: string;
  readonly remoteManagers: readonly { readonly nodeId: string; readonly address: string }[];
  /** For how long no manager has answered this node; 0 while one does. */
  readonly aloneMs: number;
  /** Whether this is a manager that knows no leader. */
  readonly isLeaderless: boolean;
  /** The number of nodes. Only managers know it. */
  readonly nodes: number;
  readonly managers: number;
  /** Warnings about misspelt labels of nodes. Docker's API has none in the response to a node's update. */
  readonly labelWarnings?: readonly string[];
  /** Set on a worker of a swarm without tunnels. */
  readonly sessionPath?: SessionPath | undefined;
  /** Set if that path shows that probably no overlay can work. */
  readonly addressWarning?: string | undefined;
  readonly cluster: Cluster | undefined;
}

export interface InitRequest {
  /** The address to listen on: `host:port`, `interface:port`, a host, or an interface. */
  readonly listenAddress: string;
  readonly advertiseAddress: string;
  readonly dataPathAddress: string;
  readonly dataPathPort: number;
  readonly forceNewCluster: boolean;
  readonly autoLock: boolean;
  readonly availability: "active" | "pause" | "drain";
  readonly defaultAddressPools: readonly string[];
  readonly subnetSize: number;
  /** Only the settings that were given, as `mergeClusterSpec` reads them. */
  readonly spec: ClusterSpec | undefined;
}

export interface JoinRequest {
  readonly listenAddress: string;
  readonly advertiseAddress: string;
  readonly dataPathAddress: string;
  readonly remoteAddresses: readonly string[];
  readonly token: Secret<string>;
  readonly availability: "active" | "pause" | "drain";
}

export type { IpAddress };

/** Changes that are made in the order of these fields. */
export interface ServicePlan {
  /** The names of services. */
  readonly removed: readonly string[];
  /** New overlays. */
  readonly networks: readonly { readonly name: string; readonly labels: Readonly<Record<string, string>> }[];
  /** Each is created, or updates the service of its name. */
  readonly services: readonly ServiceSpec[];
}

/** The things that this host's unfinished tasks need, and that a prune therefore spares. Each answer is current. */
export interface TaskNeeds {
  hasContainerOf(taskId: string): boolean;
  hasImage(image: Pick<ImageSummary, "id" | "repoTags" | "repoDigests">): boolean;
  hasVolume(name: string): boolean;
}
