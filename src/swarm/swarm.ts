import type { Socket } from "node:net";
import type { DescService } from "@bufbuild/protobuf";
import type { IpAddress } from "../base/ip.ts";
import type { Secret } from "../base/secret.ts";
import type { HostTunnels } from "../underlay/mod.ts";
import type { Cluster, Config, Node, Secret as SecretObject, Service, Task } from "../wire/gen/swarm_objects_pb.ts";
import type { ClusterSpec, ConfigSpec, NodeSpec, SecretSpec, ServiceSpec } from "../wire/gen/swarm_specs_pb.ts";
import type { NodeClient } from "./calls/channel.ts";
import type { LeaderJobs } from "./leader-jobs.ts";
import type { Resource, ResourceKind } from "./resources/kind.ts";
import type { NodeResources } from "./resources/table.ts";
import type { BackupOverview, BackupStatus } from "./volumes/backups.ts";
import type { DataLocation } from "./volumes/inventory.ts";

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
  /** A client for one of the services in `protos/weft/node_*.proto`. It works on any manager. */
  nodeClient<S extends DescService>(service: S, nodeId: string): NodeClient<S>;
  /**
   * Must pass before users see the swarm's records. A manager may have old ones, or none, until it has copied them
   * from a swarm with a leader, and while its disk refuses changes.
   * @throws {EngineError} with the reason; in Docker's words if no leader comes soon.
   */
  checkRecords(signal: AbortSignal): Promise<void>;
  nodes(): Promise<readonly Node[]>;
  /** Finds a node by its id, host name or unique id prefix. */
  findNode(term: string): Promise<Node>;
  updateNode(id: string, version: bigint, spec: NodeSpec): Promise<void>;
  removeNode(id: string, force: boolean): Promise<void>;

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

/** The streams that all nodes send to the leader while somebody wants them. */
export interface NodeStreams {
  /**
   * Log lines of services or tasks from every node that answers. Missing lines are mentioned in a line of their own.
   */
  serviceLogs(selector: LogSelector, options: ServiceLogOptions, signal: AbortSignal): AsyncIterable<ServiceLogLine>;
  /** The traffic of the containers on every Weft node. Each node reports it every two seconds. */
  traffic(signal: AbortSignal): AsyncIterable<NodeTraffic>;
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

/** A local volume of a service. Nodes are given by their host names. */
export interface VolumeStatus {
  readonly name: string;
  readonly service: string;
  /** The node with the service's data; null if the next task chooses it. */
  readonly node: string | null;
  readonly nodeId: string | null;
  readonly move: VolumeMoveStatus | null;
  /** Null unless the swarm has backups and a service keeps this copy. */
  readonly backup: BackupStatus | null;
  /** Set if it was kept, and all its services are removed. */
  readonly isOrphaned?: true;
  readonly taskNode: string | null;
  /** The other nodes that have a volume of this name. */
  readonly otherCopies: readonly string[];
  /** Those of them on which the service has run while it was displaced. */
  readonly divergedCopies: readonly string[];
  /** The copies that moves have left behind. */
  readonly leftoverCopies: readonly LeftoverCopy[];
  /** Earlier generations, which may have writes that the current copy lacks. */
  readonly supersededCopies: readonly { readonly node: string; readonly name: string }[];
  /**
   * The task is `waiting` for its data, `pending` for any other reason, or `displaced` to another node.
   */
  readonly state: "in use" | "unused" | "waiting" | "pending" | "displaced";
  /** The task's message in one of these three states. */
  readonly reason: string;
}

/** api/contract/volumes.ts explains the fields. */
export interface VolumeMoveStatus {
  readonly volumes: readonly string[];
  readonly from: string;
  readonly to: string | null;
  readonly phase: "copying" | "stopped" | "moved" | "failed";
  readonly isDrain: boolean;
  readonly error: string;
  readonly oldCopies: readonly string[];
}

/** A user's choice of the copy that has the data. */
export interface VolumeRebinding {
  readonly name: string;
  /** Empty for all services that use the volume. */
  readonly service: string;
  /** Empty to give up all copies, so that the next task gets an empty volume. */
  readonly nodeId: string;
}

export interface RestoreRequest {
  readonly names: readonly string[];
  /** Chooses the copy if services have several; otherwise empty. */
  readonly service: string;
  /** Empty for the node that has the volumes, or for any that fits if that one is lost. */
  readonly nodeId: string;
}

export interface RestorePlan {
  /** The node that has or had the volumes; empty if none does. */
  readonly sourceId: string;
  readonly nodeId: string;
  readonly node: string;
  /** Those that were named, and those that must leave a lost node with them. */
  readonly volumes: readonly {
    readonly name: string;
    /** The names of the services that get it. */
    readonly services: readonly string[];
    /** The identities of other services' volumes of this name. */
    readonly foreignIds: readonly string[];
  }[];
}

/** The volumes of a plan, after its node has restored each under another name. */
export interface RestoredVolumes extends Pick<RestorePlan, "sourceId" | "nodeId"> {
  readonly volumes: readonly {
    readonly name: string;
    readonly restoredAs: string;
    /** When the snapshot was made, or the copy superseded. Managers of 0.4.0 do not send it. */
    readonly savedAtMs?: number | undefined;
    readonly services: readonly string[];
  }[];
}

export interface SwarmChange {
  readonly kind: "node" | "service" | "network" | "secret" | "config" | "task" | "volume";
  readonly action: "create" | "update" | "remove" | "displace" | "return";
  readonly id: string;
  readonly name: string;
  /**
   * Docker's own attributes: `replicas.old`, `replicas.new`, `updatestate.old`, `updatestate.new`, `state.old`,
   * `state.new`, …
   */
  readonly attributes: Readonly<Record<string, string>>;
}

export interface LogSelector {
  readonly serviceIds: readonly string[];
  readonly taskIds: readonly string[];
}

export interface ServiceLogOptions {
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly follow: boolean;
  /** How many of the last lines of each task; undefined for all. */
  readonly tail: number | undefined;
  /** The earliest time, as RFC 3339 in UTC with nanoseconds. */
  readonly since: string | undefined;
}

export interface ServiceLogLine {
  readonly serviceId: string;
  readonly nodeId: string;
  readonly taskId: string;
  readonly stream: "stdout" | "stderr";
  /** The time as RFC 3339 with nanoseconds. */
  readonly time: string;
  /** The bytes of the line as they were written, including a final newline. */
  readonly data: Uint8Array;
  readonly attributes: Readonly<Record<string, string>>;
}

export interface NodeTraffic {
  readonly nodeId: string;
  /** The rates, without owners that have no traffic. */
  readonly rows: readonly TrafficRow[];
}

/**
 * The rates at which the tasks of a service, or a plain container, exchange data with a network, in bytes per second.
 */
export interface TrafficRow {
  /** The id of the service or of the plain container. */
  readonly owner: string;
  readonly network: string;
  readonly received: number;
  readonly sent: number;
  readonly talks?: readonly TrafficFlow[];
}

/** The TCP traffic between an owner's containers and one address. */
export interface TrafficFlow {
  /** The address as the containers see it. For a service it is often its virtual IP. */
  readonly peer: string;
  /** The port of the side that serves. */
  readonly port: number;
  /** Whether the owner is the side that serves. */
  readonly isServed: boolean;
  /** The numbers of connections that are open, that ended within the last minute, and that get no response. */
  readonly open: number;
  readonly ended: number;
  readonly silent: number;
  /** The rates of open connections, in bytes per second. */
  readonly received: number;
  readonly sent: number;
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

export interface LeftoverCopy {
  readonly name: string;
  readonly node: string;
  readonly nodeId: string;
  /** The move lost its source before this copy was complete. */
  readonly isPartial: boolean;
  /** It is from a backup, and its restore is still running or was interrupted. */
  readonly isRestored: boolean;
}

export interface DrainStatus {
  readonly state: "draining" | "drained" | "failed";
  /** A line for each group of volumes and each service that the node still has. */
  readonly remaining: readonly string[];
}

/** Changes that are made in the order of these fields. */
export interface ServicePlan {
  /** The names of services. */
  readonly removed: readonly string[];
  /** New overlays. */
  readonly networks: readonly { readonly name: string; readonly labels: Readonly<Record<string, string>> }[];
  /** Each is created, or updates the service of its name. */
  readonly services: readonly ServiceSpec[];
}
