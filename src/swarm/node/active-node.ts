import { type Gossip, type GossipOptions, gossipPort } from "../../core/gossip/mod.ts";
import type { NodeNetworks } from "../../core/network/mod.ts";
import type { HostTunnels } from "../../core/underlay/mod.ts";
import type { Clock } from "../../lib/base/clock.ts";
import { type Cidr, familyOf, type IpAddress, type IpFamily } from "../../lib/base/ip.ts";
import { systemLinks } from "../../lib/base/link-table.ts";
import type { Log } from "../../lib/base/log.ts";
import type { Random } from "../../lib/base/random.ts";
import { Scope } from "../../lib/base/scope.ts";
import { Secret } from "../../lib/base/secret.ts";
import type { Seal, Store } from "../../lib/store/mod.ts";
import {
  type AssignmentsMessage,
  AssignmentsMessage_Type,
  type SessionMessage,
} from "../../lib/wire/gen/swarm_dispatcher_pb.ts";
import type { Node } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability } from "../../lib/wire/gen/swarm_specs_pb.ts";
import { type EncryptionKey, IssuanceStatus_State } from "../../lib/wire/gen/swarm_types_pb.ts";
import type { UnderlayDirectory } from "../../lib/wire/gen/underlay_pb.ts";
import type { SessionPath } from "../shared/address-problem.ts";
import type { CertificateStore } from "../shared/ca/certificate-store.ts";
import { identityOf, parseBundle } from "../shared/ca/chain.ts";
import { expiryOf } from "../shared/ca/expiry.ts";
import { type NodeCredentials, type Role, roleOf } from "../shared/ca/model.ts";
import type { ManagerRoute } from "../shared/connection.ts";
import { defaultDataPathPort } from "../shared/defaults.ts";
import type { NodeContext } from "../shared/feature.ts";
import { hostOf } from "../shared/host-of.ts";
import { chosenGatewaySubnetsOf } from "../shared/host-options.ts";
import { probeHost } from "../shared/host-probe.ts";
import { gossipSubsystem, ipsecSubsystem } from "../shared/key-subsystems.ts";
import { describeOlderLeader, isFromOlderLeader } from "../shared/node-release.ts";
import type { ManagerPeer } from "../shared/remotes.ts";
import type { NodeResources, ResourceUpdate } from "../shared/resources/table.ts";
import { taskNodeOf } from "../shared/templates/task-scope.ts";
import { refusal } from "../shared/texts.ts";
import { Agent } from "./agent/agent.ts";
import { CallServer } from "./agent/call-server.ts";
import { checkDemotion } from "./agent/demotion.ts";
import { describeNode, type EngineFacts } from "./agent/description.ts";
import { EncryptionSupport } from "./agent/encryption-support.ts";
import { refusedPromotion } from "./agent/foreign-managers.ts";
import { SharedAssignments } from "./agent/shared-assignments.ts";
import { Worker } from "./agent/worker.ts";
import { signOwn } from "./credentials.ts";
import { fetchImage } from "./images/fetch-image.ts";
import { replicateImages } from "./images/replicate-images.ts";
import { KnownManagers, type ManagerAccess } from "./known-managers.ts";
import { NodeGossip } from "./node-gossip.ts";
import { DownNodes } from "./peers/down-nodes.ts";
import { gossipKeysFile } from "./peers/restart-files.ts";
import { rejectionReason } from "./rejection.ts";
import { Renewal } from "./renewal.ts";
import { addressWarningOf, isFailing, readSessionPath } from "./session-path.ts";
import type { SwarmOptions } from "./swarm-options.ts";
import { hasImage, openServiceTasks, type ServiceTasks, type TaskEngine, TaskLogs } from "./tasks/mod.ts";
import { tunnelService } from "./underlay/control.ts";
import { UnreachableHosts } from "./unreachable-hosts.ts";

const keysPerSubsystem = 3;
/** How many former peers a node contacts to get back into the gossip. One living node is enough. */
const gossipPeers = 5;

export interface ActiveNodeOptions
  extends Pick<SwarmOptions, "features" | "continuity" | "services" | "images" | "dataRoot" | "allowedHostAccess"> {
  readonly facts: EngineFacts;
  /** Checks now why this host's kernel cannot encrypt. */
  readonly encryptionProblem: (family: IpFamily) => string | undefined;
  /** Why this host cannot be one of several managers; empty if it can. */
  readonly managerProblem: () => string;
  readonly routedSubnets: () => readonly Cidr[];
  readonly certificates: CertificateStore;
  readonly networks: () => NodeNetworks;
  readonly engine: () => Promise<TaskEngine>;
  readonly store: Store;
  readonly seal: Seal;
  readonly openGossip: (options: GossipOptions) => Promise<Gossip>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

export interface ActiveNodeStart extends ManagerAccess {
  readonly credentials: NodeCredentials;
  readonly bindAddress: IpAddress;
  readonly dataPathAddress: IpAddress;
  readonly isDataPathOutside: boolean;
  /** The port as far as it is known from earlier; undefined if it is not. */
  readonly dataPathPort: number | undefined;
  /** Called when a new gossip is open, or the old one is closed. */
  readonly onGossip: () => void;
  /** Hosts that were in gossip with this one before, and are not now. */
  readonly formerPeers: () => readonly string[];
  readonly resources: NodeResources;
  readonly onResources: (update: ResourceUpdate) => void;
  readonly onCopy: (evidence: string) => void;
  readonly onDataPathPort: (portHostOrder: number) => void;
  /**
   * Called when the swarm wants this node to change between worker and manager, and has given it the certificate for
   * that.
   */
  readonly onRole: (role: Role, credentials: NodeCredentials) => void;
  readonly underlay: ManagerAccess["underlay"] & {
    setDirectory(directory: UnderlayDirectory): void;
    report(): HostTunnels | undefined;
  };
}

/** A session that has ended may be resumed under its id. */
type Session = { readonly kind: "open" | "ended"; readonly id: string };

/** The managers' record of this node. It outlives a session. */
type Registration =
  | { readonly kind: "pending" }
  | { readonly kind: "known"; readonly node: Node }
  /** A worker under managers that run dockerd. `refusal` says why it stays one although it was promoted. */
  | { readonly kind: "foreign"; readonly node: Node; readonly refusal: string };

/** A node in a swarm: its sessions, its gossip, the renewal of its certificate, and its work. */
export class ActiveNode implements AsyncDisposable {
  readonly nodeId: string;
  readonly advertiseAddress: IpAddress;
  readonly dataPathAddress: IpAddress;
  readonly isDataPathOutside: boolean;
  readonly agent: Agent;
  readonly worker: Worker;
  readonly shared: SharedAssignments;
  readonly tasks: ServiceTasks;
  readonly down: DownNodes;
  readonly #options: ActiveNodeOptions;
  readonly #start: ActiveNodeStart;
  readonly #managers: KnownManagers;
  readonly #scope: Scope;
  readonly #gossip: NodeGossip;
  readonly #renewal: Renewal;
  readonly #unreachable: UnreachableHosts;
  #session: Session = { kind: "ended", id: "" };
  #registration: Registration = { kind: "pending" };
  #sessionPath: SessionPath | undefined;
  #keyTimes = "";
  /** Says that the leader runs a release that does not mix with this one; otherwise empty. */
  #olderLeader = "";
  /** The manager of the session, unless that runs dockerd. */
  #weftManager: ManagerPeer | undefined;

  constructor(options: ActiveNodeOptions, start: ActiveNodeStart, signal: AbortSignal) {
    this.#options = options;
    this.#start = start;
    this.nodeId = start.nodeId;
    this.advertiseAddress = start.advertiseAddress;
    this.dataPathAddress = start.dataPathAddress;
    this.isDataPathOutside = start.isDataPathOutside;
    this.#scope = new Scope({ ...options, parent: signal });
    this.#managers = new KnownManagers({
      ...options,
      ...start,
      credentials: () => this.credentials,
      agent: () => this.agent,
      gossip: () => this.#gossip,
      scope: this.#scope,
    });
    this.#unreachable = new UnreachableHosts(options.clock, (hosts) => options.networks().setUnreachable(hosts));
    this.down = new DownNodes(options.clock);
    this.#gossip = this.#openGossip();
    const ability = new EncryptionSupport({
      clock: options.clock,
      problem: () => options.encryptionProblem(familyOf(start.dataPathAddress)),
      onChange: () => this.agent.describeAgain(),
    });
    this.shared = new SharedAssignments(options.networks, start.onResources, options.log);
    this.worker = new Worker({
      ...options,
      checkAble: (task) => ability.check(task),
      gossipReady: this.#gossip.ready,
      report: (taskId, status) => this.agent.report(taskId, status),
      detach: (attachmentId, until) => this.agent.detachNetwork(attachmentId, until),
      serviceNetworks: () => this.tasks.usedNetworks(),
    });
    const { images } = options;
    const pullListeners: ((image: string) => Promise<void>)[] = [];
    this.tasks = openServiceTasks({
      ...options,
      node: () => taskNodeOf(this.nodeId, this.#node),
      ensureNetworks: (task, until) => this.worker.ensureNetworks(task, until),
      checkAble: (task) => ability.check(task),
      report: (taskId, status) => this.agent.report(taskId, status),
      onEnd: () => this.worker.refresh(),
      ensureLocalImage: (id, until) => this.#ensureLocalImage(id, until),
      onPulled: async (image) => {
        for (const listener of pullListeners) await listener(image);
      },
      scope: this.#scope,
    });
    const objects = start.manager?.objects;
    this.#renewal = new Renewal({
      ...options,
      credentials: start.credentials,
      signOwn: objects && ((current, until) => signOwn(options, { nodeId: this.nodeId, objects, current }, until)),
      connect: () => this.#managers.connectAny(),
      onChange: (credentials) => {
        start.manager?.setCredentials(credentials);
        if (!this.#changeRole()) this.agent.reconnect();
      },
    });
    const services = [tunnelService(() => start.underlay.report()), ...(options.services ?? [])];
    this.agent = new Agent({
      ...options,
      calls: new CallServer({ ...options, services, routeTo: (peer) => this.#managers.routeTo(peer) }, this.signal),
      localNetworks: options.networks,
      remotes: this.#managers.remotes,
      connect: (peer) => this.#managers.connectSession(peer),
      describe: () => {
        const subnets = { routedSubnets: options.routedSubnets(), gatewaySubnets: chosenGatewaySubnetsOf(options) };
        return describeNode({ ...options.facts, ...subnets }, this.#renewal.credentials, {
          encryption: ability.problem,
          manager: options.managerProblem(),
          policy: options.networks().policyProblem(),
          bandwidth: options.networks().bandwidthProblem(),
        });
      },
      logs: new TaskLogs({ ...options, nodeId: this.nodeId }),
      links: systemLinks,
      managerHosts: { probe: probeHost, onChange: (gone) => this.#unreachable.set("probe", gone) },
      advertiseAddress: start.advertiseAddress,
      checkSession: ({ node }, peer) => checkDemotion(start.manager?.objects.get("node", this.nodeId), node, peer),
      listener: {
        onSession: (message, manager) => this.#onSession(message, manager),
        onCopy: start.onCopy,
        onSessionEnd: () => {
          this.#session = { ...this.#session, kind: "ended" };
          this.down.update(undefined);
          this.#unreachable.sessionEnded();
        },
        onDenied: () => {
          // An administrator may readmit this node at any moment.
          if (this.#renewal.isExpired) this.#renewal.refresh();
        },
        onAssignments: (message) => this.#onAssignments(message),
      },
    });
    this.#scope.keep("swarm-agent", (until) => this.agent.run(until));
    this.#scope.keep("swarm-tasks", (until) => this.worker.runTasks(until));
    this.#scope.keep("swarm-claims", (until) => this.worker.claims.run(until));
    this.#scope.keep("swarm-ingress", (until) => this.worker.runIngress(until));
    this.#scope.keep("swarm-gossip", (until) => this.#gossip.run(until));
    this.#scope.keep("swarm-renewal", (until) => this.#renewal.run(until));
    if (start.manager === undefined)
      this.#scope.keep("swarm-moved-managers", (until) => this.#managers.findMoved(until));
    const context: NodeContext = {
      ...options,
      images,
      objects,
      scope: this.#scope,
      resources: start.resources,
      needs: () => this.tasks.needs(),
      onPull: (listener) => void pullListeners.push(listener),
    };
    for (const feature of options.features) feature.startOnNode?.(context);
    if (start.manager !== undefined && images !== undefined) {
      const replicating = {
        ...options,
        images,
        objects: start.manager.objects,
        ensure: this.#ensureLocalImage.bind(this),
      };
      this.#scope.keep("swarm-images", (until) => replicateImages(replicating, until));
    }
  }

  get gossip(): Gossip | undefined {
    return this.#gossip.current;
  }

  /** Aborts when the node closes. */
  get signal(): AbortSignal {
    return this.#scope.signal;
  }

  get credentials(): NodeCredentials {
    return this.#renewal.credentials;
  }

  get managers(): readonly ManagerPeer[] {
    return this.#managers.remotes.list();
  }

  get dataPathPort(): number {
    if (this.#node === undefined) return this.#start.dataPathPort ?? defaultDataPathPort;
    return this.#node.VXLANUDPPort || defaultDataPathPort;
  }

  /** When the certificates of this node and of its root expire. While a root is being replaced, the old one counts. */
  get certificatesEnd(): { readonly node: Date; readonly root: Date } | undefined {
    const { chainPem, rootPem } = this.#renewal.credentials;
    const [node, root] = [expiryOf(chainPem), expiryOf(rootPem)];
    return node && root && { node, root };
  }

  /** Why this node does not work, for `docker info`. */
  get error(): string {
    if (this.#start.manager === undefined && this.#renewal.isExpired) return refusal("expired").message;
    return this.#gossip.error || rejectionReason(this.agent.lastError) || this.#refusedPromotion || this.#olderLeader;
  }

  followTunnels(): void {
    this.#managers.followTunnels();
  }

  /** Leaves the gossip. The manager already knows. */
  async leave(): Promise<void> {
    await this.#scope[Symbol.asyncDispose]();
    this.#unreachable.set("manager", []);
    this.#unreachable.set("probe", []);
    await this.#gossip.leave();
    this.#unreachable.set("gossip", []);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope[Symbol.asyncDispose]();
    this.#unreachable[Symbol.dispose]();
    await this.#gossip[Symbol.asyncDispose]();
  }

  routeTo(managerId: string): ManagerRoute | undefined {
    return this.#managers.find(managerId);
  }

  async #ensureLocalImage(id: string, signal: AbortSignal): Promise<void> {
    const { images, clock } = this.#options;
    if (images === undefined || (await hasImage(images, id))) return;
    const managers = () =>
      this.managers.filter(({ nodeId }) => nodeId !== this.nodeId).map((peer) => this.#managers.routeTo(peer));
    await fetchImage(id, { images, managers, clock }, signal);
  }

  /** Undefined on a manager, and until a manager has told this node how it sees it. */
  get sessionPath(): SessionPath | undefined {
    return this.#sessionPath;
  }

  /** An address that looks wrong may have a route, so it is mentioned only while gossip fails too. */
  get addressWarning(): string | undefined {
    const doubt = this.#addressDoubt();
    return doubt !== undefined && isFailing(this.gossip) ? doubt : undefined;
  }

  #addressDoubt(): string | undefined {
    const { dataPathAddress: address, isDataPathOutside: isOutside } = this;
    return addressWarningOf({ address, isOutside, session: this.#sessionPath });
  }

  async #readSessionPath(message: SessionMessage, manager: ManagerPeer): Promise<void> {
    const { log } = this.#options;
    try {
      this.#sessionPath = await readSessionPath(message, manager);
    } catch (error) {
      log.debug("cannot find this host's address towards its manager", { error });
    }
    const warning = this.#addressDoubt();
    if (warning !== undefined) log.warn("an advertised address may be unreachable", { warning });
  }

  #onAssignments(message: AssignmentsMessage): void {
    if (message.type === AssignmentsMessage_Type.COMPLETE) {
      const manager = this.#weftManager;
      const isOlder = manager !== undefined && isFromOlderLeader(message);
      this.#olderLeader = isOlder ? describeOlderLeader(manager.address) : "";
    }
    // Such a leader leaves out the settings that protect services, so the node keeps all that it has.
    if (this.#olderLeader !== "") return;

    this.shared.assign(message);
    this.worker.assign(message);
    this.tasks.assign(message);
  }

  #onSession(message: SessionMessage, manager: ManagerPeer): void {
    const previous = this.#session;
    this.#session = { kind: "open", id: message.sessionId };
    if (previous.kind === "ended") this.#renewal.refresh();
    if (previous.kind === "ended" && this.#start.manager === undefined) void this.#readSessionPath(message, manager); // logs its own failure
    this.#managers.replace(message.managers);
    // The session is new. After a suspension or a lost network others may call this node dead, so gossip synchronises
    // at once.
    if (message.sessionId !== previous.id) this.#gossip.rejoin();
    this.#weftManager = message.weftManagers ? manager : undefined;
    this.#unreachable.set("manager", message.weftUnreachable);
    this.down.update(message);
    void this.#renewal.setRoot(message.RootCA); // logs its own failure
    this.#setKeys(message.networkBootstrapKeys);
    if (message.weftUnderlay !== undefined) this.#start.underlay.setDirectory(message.weftUnderlay);
    const { node } = message;
    if (node === undefined) return;
    const portBefore = this.#node === undefined ? this.#start.dataPathPort : this.dataPathPort;
    const isForeign = this.#start.manager === undefined && !message.weftManagers;
    const promotion = isForeign ? refusedPromotion(node) : "";
    if (promotion !== "" && promotion !== this.#refusedPromotion) {
      this.#options.log.error("a promotion was refused", { error: promotion });
    }
    this.#registration = isForeign ? { kind: "foreign", node, refusal: promotion } : { kind: "known", node };
    // The certificate is also renewed if the node already works in its role, but came into it without a certificate for
    // it.
    if (!this.#changeRole() && !isForeign && this.#certified !== this.#wantedRole) this.#renewal.force();
    if (this.dataPathPort !== portBefore) this.#start.onDataPathPort(this.dataPathPort);
    this.worker.setNode(node);
    if (node.certificate?.status?.state === IssuanceStatus_State.ROTATE) this.#renewal.force();
  }

  get isDrained(): boolean {
    return this.#node?.spec?.availability === NodeSpec_Availability.DRAIN;
  }

  get #node(): Node | undefined {
    return this.#registration.kind === "pending" ? undefined : this.#registration.node;
  }

  get #wantedRole(): Role {
    return this.#registration.kind === "known" ? roleOf(this.#registration.node.role) : this.#role;
  }

  get #refusedPromotion(): string {
    return this.#registration.kind === "foreign" ? this.#registration.refusal : "";
  }

  get #role(): Role {
    return this.#start.manager === undefined ? "worker" : "manager";
  }

  /** Gives way to a node in the role that the certificate has. @returns whether it does. */
  #changeRole(): boolean {
    if (this.#certified !== this.#wantedRole || this.#wantedRole === this.#role) return false;
    this.#start.onRole(this.#wantedRole, this.#renewal.credentials);
    return true;
  }

  /** The role that this node's certificate is for. */
  get #certified(): Role | undefined {
    const [leaf] = parseBundle(this.#renewal.credentials.chainPem);
    return leaf === undefined ? undefined : identityOf(leaf).role;
  }

  /** Keys are compared by Lamport time only, as in other engines. A ring of another size is refused (T10). */
  #setKeys(keys: readonly EncryptionKey[]): void {
    const times = keys.map(({ lamportTime }) => lamportTime).join();
    if (keys.length === 0 || times === this.#keyTimes) return;
    this.#keyTimes = times;
    if (keys.filter(({ subsystem }) => subsystem === gossipSubsystem).length !== keysPerSubsystem) {
      this.#options.log.error("the manager sent the wrong number of gossip keys, expected 3", { keys: keys.length });
      return;
    }
    this.#options
      .networks()
      .setEncryptionKeys(
        keys
          .filter(({ subsystem }) => subsystem === ipsecSubsystem)
          .map(({ key, lamportTime }) => ({ key: new Secret(key), lamportTime })),
      );
    this.#gossip.setKeys(
      keys
        .filter(({ subsystem }) => subsystem === gossipSubsystem)
        .map(({ key, lamportTime }) => ({ key, lamportTime })),
    );
  }

  #openGossip(): NodeGossip {
    const { openGossip, continuity, seal, clock, log } = this.#options;
    const { bindAddress, advertiseAddress, manager, formerPeers, onGossip } = this.#start;
    const onCutOff = (addresses: readonly IpAddress[]) => this.#unreachable.set("gossip", addresses);
    return new NodeGossip({
      open: (keys) => openGossip({ bindAddress, advertiseAddress, portHostOrder: gossipPort, keys, onCutOff }),
      seeds: () => [
        ...this.managers.filter(({ nodeId }) => nodeId !== this.nodeId).map(({ address }) => hostOf(address)),
        ...(manager?.gossipSeeds(gossipPeers) ?? []),
        ...formerPeers().slice(0, gossipPeers),
      ],
      recovered: continuity?.recovered,
      keysFile: continuity && gossipKeysFile({ directory: continuity.directory, seal, log }),
      isShutOut: () => rejectionReason(this.agent.lastError) !== "",
      onChange: onGossip,
      clock,
      log,
    });
  }
}
