import type { Socket } from "node:net";
import { anySignal, KeyedMutex, withSignal } from "../base/async.ts";
import { crashPoint } from "../base/crash-point.ts";
import { EngineError, messageOf } from "../base/errors.ts";
import type { IpAddress } from "../base/ip.ts";
import type { Secret } from "../base/secret.ts";
import type { Gossip } from "../gossip/mod.ts";
import {
  Administration,
  createSwarm,
  doorsOf,
  type ManagerStore,
  type Managing,
  OwnManager,
  openManagerStore,
  openRecords,
} from "../manager/mod.ts";
import type { PeerTable } from "../network/mod.ts";
import type { NodeCredentials, Role } from "../swarm/ca/model.ts";
import { certificatesOf, etcdOf } from "../swarm/host-options.ts";
import { type Joiner, type Member, type Membership, MembershipStore } from "../swarm/membership.ts";
import type { ManagerPeer } from "../swarm/remotes.ts";
import { fromRpc, translatingRpc } from "../swarm/rpc-errors.ts";
import type {
  InitRequest,
  JoinRequest,
  ServiceControl,
  Swarm,
  SwarmChange,
  SwarmInfo,
  UnderlayControl,
} from "../swarm/swarm.ts";
import { refusal } from "../swarm/texts.ts";
import type { ClusterSpec, NodeSpec } from "../wire/gen/swarm_specs_pb.ts";
import { atTunnel } from "./addresses.ts";
import { refuseToManage } from "./agent/foreign-managers.ts";
import { checkReached } from "./check-advertised-address.ts";
import { enrolAgain, Joining } from "./joining.ts";
import { erase, eraseManager, refusalToLeave, stepDown } from "./leaving.ts";
import { currentAddresses, newAddresses, watchHost } from "./own-address.ts";
import { ClockBehind, expiredRoot, loadCredentials, loadManagerCredentials } from "./own-credentials.ts";
import { openPeerTable } from "./peers/peer-table.ts";
import { Presence } from "./presence.ts";
import { parseInit, parseJoin, parseNewAddresses } from "./requests.ts";
import { abilityToManage, asManager, becomeManager, isForeignSwarm, resealTasks } from "./roles.ts";
import { swarmInfoOf } from "./swarm-info.ts";
import { ClusterNetworks } from "./swarm-networks.ts";
import type { SwarmOptions } from "./swarm-options.ts";
import { forgetTasks } from "./tasks/mod.ts";
import { underlayControl } from "./underlay/control.ts";
import { NodeUnderlay } from "./underlay/node-underlay.ts";

const joinTimeoutMs = 20_000;
/** How often a node whose clock is behind checks whether it was set. */
const clockCheckMs = 3000;
const roleRetryMs = 5000;

/** This node's place in a swarm. It lasts over restarts. Only one change of the membership happens at a time. */
export class SwarmNode implements Swarm {
  readonly networks: ClusterNetworks;
  readonly peerTable: PeerTable & Disposable & { reopened(): void };
  readonly underlay: UnderlayControl;
  readonly #options: SwarmOptions;
  readonly #underlay: NodeUnderlay;
  readonly #memberships: MembershipStore;
  readonly #changing = new KeyedMutex();
  readonly #closed = new AbortController();
  readonly #own: OwnManager;
  readonly #presence: Presence;
  readonly #administration: Administration;
  readonly #joining: Joining;
  #membership: Membership | undefined;
  #error = "";
  /** A problem that does not keep this node from working. */
  #warning = "";
  #retry: Disposable = { [Symbol.dispose]: () => {} };
  #watching: Disposable | undefined;

  private constructor(
    options: SwarmOptions,
    membership: Membership | undefined,
    own: ManagerStore | "locked" | undefined,
  ) {
    this.#options = options;
    this.#membership = membership;
    this.#memberships = new MembershipStore(options);
    this.#own = new OwnManager(options, own, () =>
      doorsOf(this.#managing().services, this.#administration, this.networks),
    );
    this.#joining = new Joining(options.log, this.#closed.signal);
    const owner = {
      member: () => (this.#membership?.kind === "member" ? this.#membership : undefined),
      node: () => this.#presence.node,
      onHidden: (address: IpAddress) => void this.#followHost(address), // logs its failure
    };
    const underlay = new NodeUnderlay(options, owner, this.#closed.signal);
    this.#underlay = underlay;
    const listener = {
      underlay,
      onTunnel: (nodeId: string, socket: Socket) => underlay.accept(nodeId, socket),
      onGossip: () => this.peerTable.reopened(),
      onManagers: (managers: Member["managers"]) => this.#remember({ managers }),
      onDataPathPort: (dataPathPort: number) => this.#remember({ dataPathPort }),
      onRole: (role: Role, credentials: NodeCredentials) => void this.#changeRole(role, credentials), // logs its failure
      onSuccessor: (successor: ManagerPeer, credentials: NodeCredentials) =>
        void this.#changeRole("worker", credentials, [successor]), // logs its failure
    };
    this.#presence = new Presence(options, this.#own, listener, this.#closed.signal);
    this.#administration = new Administration({
      ...options,
      managing: () => this.#managing(),
      changing: this.#changing,
    });
    const { hostname } = options;
    this.underlay = underlayControl({
      administration: this.#administration,
      here: () => underlay.report(),
      info: () => this.info(),
      hostname,
    });
    this.peerTable = openPeerTable({ gossip: () => this.gossip(), clock: options.clock, log: options.log });
    this.networks = new ClusterNetworks({
      ...options,
      role: () => this.#role(),
      node: () => this.#presence.node,
      managing: () => this.#own.managing,
      locked: () => (this.#own.isLocked && this.#membership?.kind === "member" ? this.#membership : undefined),
    });
  }

  /** Reads the stored membership. Connects nothing before `resume`. */
  static async open(options: SwarmOptions, signal: AbortSignal): Promise<SwarmNode> {
    signal.throwIfAborted();
    const membership = await new MembershipStore(options).load();
    const isManager = membership?.kind === "member" && membership.role === "manager";
    // Without a membership, these are leftovers of an interrupted init or leave.
    if (membership === undefined || membership.kind === "leaving") await erase(options);
    // A kill on the way from or to a manager leaves the swarm's secrets here.
    else if (!isManager) await eraseManager(options);
    return new SwarmNode(options, membership, isManager ? await openManagerStore(options) : undefined);
  }

  /** Continues the stored membership. Returns soon; sessions open in the background. */
  async resume(signal: AbortSignal): Promise<void> {
    this.#watching = watchHost(this.#options, () => void this.#followHost()); // logs its failure
    await this.#changing.run("", async () => {
      const membership = this.#membership;
      if (membership === undefined) return forgetTasks(this.#options, this.#closed.signal);
      if (membership.kind === "leaving") return this.#forget();
      await this.#underlay.resume();
      if (membership.kind === "joining") {
        void this.#joinInBackground(membership, "until it works"); // logs its own failure
        return;
      }
      if (this.#own.isLocked) return this.#options.log.warn("the swarm is locked: it needs its unlock key");
      await this.#takeUp(membership, signal);
    });
  }

  gossip(): Gossip | undefined {
    return this.#presence.gossip;
  }

  certificatesEnd(): ReturnType<Swarm["certificatesEnd"]> {
    return this.#presence.node?.certificatesEnd;
  }

  info(): SwarmInfo {
    return swarmInfoOf(this.#membership, {
      own: this.#own,
      presence: this.#presence,
      error: this.#error,
      warning: this.#warning || this.#underlay.fault,
    });
  }

  async init(request: InitRequest, signal: AbortSignal): Promise<string> {
    return await this.#changing.run("", async () => {
      if (this.#membership !== undefined && request.forceNewCluster) return await this.#move(request, signal);
      if (this.#membership !== undefined) throw refusal("alreadyMember");
      const { addresses, wanted } = await translatingRpc(() => parseInit(request, this.#options));
      const records = openRecords(this.#options);
      const { nodeId, objects, keys, credentials } = await createSwarm({ ...this.#options, store: records }, wanted);
      crashPoint("swarm.create");
      this.#own.store = { keys, objects, records };
      const member = {
        kind: "member",
        addresses,
        nodeId,
        role: "manager",
        managers: [],
        dataPathPort: wanted.dataPathPort,
      } as const;
      try {
        await this.#presence.certificates.save(credentials);
        await this.#begin(member, credentials, signal);
        await this.#memberships.save(member);
        crashPoint("swarm.member");
        this.#membership = member;
      } catch (error) {
        await this.#forget();
        throw error;
      }
      await this.#registered(signal);
      return nodeId;
    });
  }

  async join(request: JoinRequest, signal: AbortSignal): Promise<void> {
    const { done } = await this.#changing.run("", async () => {
      if (this.#membership !== undefined) throw refusal("alreadyMember");
      const joiner = parseJoin(request, this.#options);
      await this.#memberships.save(joiner);
      crashPoint("swarm.joining");
      this.#membership = joiner;
      return { done: this.#joinInBackground(joiner, "once") };
    });
    const timeout = this.#options.clock.timeout(joinTimeoutMs);
    try {
      await withSignal(done, AbortSignal.any([signal, timeout]));
    } catch (error) {
      if (timeout.aborted) throw refusal("joinTimeout");
      throw fromRpc(error);
    }
  }

  async leave(force: boolean, signal: AbortSignal): Promise<void> {
    if (this.#membership === undefined) throw refusal("notMember");
    await this.#joining.stop("leaving");
    await this.#changing.run("", async () => {
      if (this.#membership === undefined) throw refusal("notMember");
      const role = this.#role();
      if (role === "manager" && !force) throw this.#own.isLocked ? refusal("leavingLocked") : refusalToLeave(this.#own);
      if (role === "manager") await stepDown(this.#own, this.#administration, this.#options, signal);
      try {
        await this.#presence.clear(role, signal);
      } catch (error) {
        // This also happens if the caller did not wait for the end.
        if (!force || signal.aborted) {
          this.#presence.stay();
          throw error;
        }
        this.#options.log.warn("swarm networks are left behind", { error });
      }
      await this.#memberships.save({ kind: "leaving" });
      crashPoint("swarm.leaving");
      this.#membership = { kind: "leaving" };
      await this.#presence.node?.leave();
      await this.#forget();
    });
  }

  async unlock(key: Secret<string>, signal: AbortSignal): Promise<void> {
    await this.#changing.run("", async () => {
      const membership = this.#membership;
      if (membership === undefined) throw refusal("noSwarm");
      if (this.#role() === "worker") throw refusal("notManager");
      if (!this.#own.isLocked || membership.kind !== "member") {
        throw new EngineError("conflict", "swarm is not locked"); // compat:
      }
      await this.#own.unlock(key);
      await this.#takeUp(membership, signal);
      await this.networks.unlocked();
    });
    if (this.#error !== "") {
      throw new EngineError("internal", `swarm component could not be started: ${this.#error}`); // compat:
    }
    await this.#registered(signal);
  }

  inspect() {
    return this.#administration.inspect();
  }

  update(spec: ClusterSpec, version: bigint, rotate: Parameters<Swarm["update"]>[2]) {
    return this.#administration.update(spec, version, rotate);
  }

  unlockKey() {
    return this.#administration.unlockKey();
  }

  rotateNetworkKeys() {
    return this.#administration.rotateNetworkKeys();
  }

  askNode(nodeId: string, question: string): Promise<string> {
    return this.#administration.askNode(nodeId, question);
  }

  checkRecords(signal: AbortSignal) {
    return this.#administration.checkRecords(signal);
  }

  nodes() {
    return this.#administration.nodes();
  }

  findNode(term: string) {
    return this.#administration.findNode(term);
  }

  updateNode(id: string, version: bigint, spec: NodeSpec) {
    return this.#administration.updateNodeForUser(id, version, spec);
  }

  removeNode(id: string, force: boolean) {
    return this.#administration.removeNode(id, force);
  }

  control(): ServiceControl {
    return this.#managing().services;
  }

  changes(listener: (change: SwarmChange) => void): Disposable {
    return this.#own.changes.listen(listener);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#presence.node?.agent.sayReturning(this.#closed.signal);
    this.#closed.abort(new Error("closed"));
    this.#retry[Symbol.dispose]();
    this.#watching?.[Symbol.dispose]();
    await this.#joining.stop("closed");
    await this.#stop();
    await this.#underlay[Symbol.asyncDispose]();
    this.peerTable[Symbol.dispose]();
  }

  /**
   * Moves the swarm's manager to other addresses, like a restart of the daemon while tasks continue. After a failure
   * everything is as before. One record has the addresses, so a crash leaves either the old or the new ones.
   */
  async #move(request: InitRequest, signal: AbortSignal): Promise<string> {
    const before = this.#membership;
    if (before?.kind !== "member" || before.role !== "manager") throw refusal("notManager");
    if (this.#own.isLocked) throw refusal("locked");
    const next = { ...before, addresses: parseNewAddresses(request, before, this.#options) };
    await checkReached(next.addresses, before.addresses, this.#options, signal);
    await this.#administration.goOnAlone(signal);
    try {
      await this.#endAt(next);
      await this.#goOn(next, signal);
    } catch (error) {
      await this.#endAt(before);
      await this.#takeUp(before, this.#closed.signal);
      throw error;
    }
    await this.#registered(signal);
    return before.nodeId;
  }

  /** Ends the node's work at its old addresses. It then goes on at the member's new ones. */
  async #endAt(member: Member): Promise<void> {
    // The new membership is set before it is written, so that later messages of the manager are added to this one.
    this.#membership = member;
    await this.#memberships.save(member);
    crashPoint("swarm.moved");
    // Others identify a returning node by its address, so a node that moves must take its records along.
    await this.#presence.node?.leave();
    await this.#stop();
  }

  /**
   * Called when the host may have other addresses: a node that has lost its own goes on at the new one, as after a
   * restart.
   * @param hidden the tunnel address at which the managers want this worker.
   */
  async #followHost(hidden?: IpAddress): Promise<void> {
    this.#underlay.lookAgain();
    try {
      await this.#changing.run("", async () => {
        const membership = this.#membership;
        const { node } = this.#presence;
        if (membership?.kind !== "member" || node === undefined || this.#closed.signal.aborted) return;
        const found = await newAddresses(membership, node, this.#own.store?.objects, this.#options);
        const tunnel = membership.role === "worker" ? (hidden ?? (found && this.#underlay.refuge)) : undefined;
        const addresses = tunnel === undefined ? found : atTunnel(membership.addresses, tunnel);
        if (addresses === undefined || tunnel === node.advertiseAddress) return;
        this.#options.log.info("this node goes on at another address", { from: node.advertiseAddress });
        const next = { ...membership, addresses };
        await this.#endAt(next);
        await this.#takeUp(next, this.#closed.signal);
      });
    } catch (error) {
      this.#options.log.error("cannot follow this host to its new address", { error });
    }
  }

  /**
   * Settles when a manager has accepted this node.
   * @throws {EngineError} in Docker's words if that takes too long; it continues in the background.
   */
  async #registered(signal: AbortSignal): Promise<void> {
    const timeout = this.#options.clock.timeout(joinTimeoutMs);
    try {
      await this.#presence.registered(anySignal(signal, timeout));
    } catch (error) {
      throw timeout.aborted ? refusal("joinTimeout") : error;
    }
  }

  /** Begins the node's work again. If it fails, `info` has the reason. */
  async #takeUp(before: Member, signal: AbortSignal): Promise<void> {
    try {
      const addresses = await currentAddresses(before, this.#own.store?.objects, this.#options);
      if (JSON.stringify(addresses) !== JSON.stringify(before.addresses)) this.#remember({ addresses });
      await this.#goOn({ ...before, addresses }, signal);
    } catch (error) {
      this.#error = messageOf(fromRpc(error));
      this.#options.log.error("cannot take up the swarm membership", { error });
      if (error instanceof ClockBehind) this.#takeUpLater();
    }
  }

  /** Begins the node's work with its stored certificates. */
  async #goOn(member: Member, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    const { store } = this.#own;
    const options = { ...this.#options, certificates: this.#presence.certificates };
    const credentials =
      store === undefined
        ? await loadCredentials(options)
        : await loadManagerCredentials(options, { nodeId: member.nodeId, objects: store.objects }, signal);
    await this.#begin(member, credentials, signal);
    this.#warning = expiredRoot(credentials.rootPem, clock.wall()) ?? "";
    if (this.#warning !== "") log.error("the swarm's root certificate has expired", { warning: this.#warning });
  }

  #takeUpLater(): void {
    this.#retry = this.#options.clock.after(clockCheckMs, () => {
      this.#changing
        .run("", async () => {
          const membership = this.#membership;
          if (membership?.kind !== "member" || this.#presence.node !== undefined) return;
          await this.#takeUp(membership, this.#closed.signal);
        })
        .catch((error: unknown) => this.#options.log.error("cannot take up the swarm membership", { error }));
    });
  }

  async #begin(member: Member, credentials: NodeCredentials, signal: AbortSignal): Promise<void> {
    await this.#presence.begin(member, credentials, signal);
    this.#underlay.lookAgain();
    this.#error = "";
  }

  /** Settles when the first session is registered or the join is refused for good. */
  #joinInBackground(joiner: Joiner, tries: "once" | "until it works"): Promise<void> {
    return this.#joining.start((signal) => this.#runJoin(joiner, tries, signal));
  }

  async #runJoin(joiner: Joiner, tries: "once" | "until it works", signal: AbortSignal): Promise<void> {
    const { remoteAddresses } = joiner;
    const { certificates } = this.#presence;
    const ability = abilityToManage(etcdOf(this.#options).program);
    try {
      const enrolled = await enrolAgain(joiner, { ...this.#options, certificates, tries, ability }, signal);
      const { identity, credentials } = enrolled;
      // This comes first, because a node that finds its certificate after a kill does not ask for anything again.
      await this.#underlay.join(joiner, enrolled, signal);
      const { hiddenAddress } = this.#underlay;
      const addresses = hiddenAddress === undefined ? joiner.addresses : atTunnel(joiner.addresses, hiddenAddress);
      await certificates.save(credentials);
      crashPoint("swarm.enrolled");
      const managers = remoteAddresses.map((address) => ({ nodeId: "", address }));
      let member: Member = { kind: "member", addresses, nodeId: identity.nodeId, role: identity.role, managers };
      if (identity.role === "manager") {
        member = await asManager(member);
        await becomeManager(this.#options, { own: this.#own, member, credentials }, signal).catch(async (error) => {
          throw isForeignSwarm(error) ? await refuseToManage(enrolled, remoteAddresses, this.#options) : error;
        });
      }
      await this.#memberships.save(member);
      crashPoint("swarm.member");
      this.#membership = member;
      // The certificate is encrypted with a manager's own keys, which only a member finds again after a kill.
      if (member.role === "manager") await this.#presence.certificates.save(credentials);
      await this.#begin(member, credentials, signal);
    } catch (error) {
      // This is a restart of the daemon, or a leave, which cleans up by itself.
      if (signal.aborted) throw error;
      await this.#forget();
      throw error;
    }
    await this.#presence.registered(signal);
  }

  #remember(facts: Partial<Pick<Member, "addresses" | "managers" | "dataPathPort">>): void {
    const membership = this.#membership;
    if (membership?.kind !== "member") return;
    this.#membership = { ...membership, ...facts };
    this.#memberships
      .save(this.#membership)
      .catch((error: unknown) => this.#options.log.error("cannot store what is known of the swarm", { error }));
  }

  /**
   * Called when a user has promoted or demoted this node. Its tasks go on, as over a restart of the daemon.
   * @param known the managers to ask, if not those that this node has a session with.
   */
  async #changeRole(role: Role, credentials: NodeCredentials, known?: Member["managers"]): Promise<void> {
    try {
      await this.#changing.run("", async () => {
        const before = this.#membership;
        if (before?.kind !== "member" || before.role === role || this.#closed.signal.aborted) return;
        this.#options.log.info("this node has another role now", { role });
        const managers = known ?? this.#presence.node?.managers ?? before.managers;
        const member: Member = { ...before, managers: managers.filter(({ nodeId }) => nodeId !== before.nodeId) };
        if (role === "manager") await this.#rise(await asManager(member), credentials);
        else await this.#step(member, credentials);
      });
    } catch (error) {
      this.#warning = `this node cannot change its role to ${role}: ${messageOf(fromRpc(error))}`;
      this.#options.log.error("cannot change the role of this node", { role, error });
      this.#retry[Symbol.dispose]();
      this.#retry = this.#options.clock.after(roleRetryMs, () => void this.#changeRole(role, credentials, known));
    }
  }

  async #rise(member: Member, credentials: NodeCredentials): Promise<void> {
    const { store, seal } = this.#options;
    // The node works as a worker until it has everything that a manager needs.
    await becomeManager(this.#options, { own: this.#own, member, credentials }, this.#closed.signal);
    await this.#presence.end();
    await this.#memberships.save(member, await resealTasks(store, seal, this.#own.seal));
    crashPoint("swarm.promoted");
    this.#membership = member;
    await this.#presence.certificates.save(credentials);
    await this.#begin(member, credentials, this.#closed.signal);
  }

  async #step(before: Member, credentials: NodeCredentials): Promise<void> {
    const { store, seal } = this.#options;
    const member = { ...before, role: "worker" } as const;
    await this.#presence.end();
    await certificatesOf(this.#options).save(credentials);
    await this.#memberships.save(member, await resealTasks(store, this.#own.seal, seal));
    crashPoint("swarm.demoted");
    this.#membership = member;
    this.#own.store = undefined;
    await eraseManager(this.#options);
    await this.#begin(member, credentials, this.#closed.signal);
  }

  /** Stops everything and deletes all data of the swarm, the membership last. */
  async #forget(): Promise<void> {
    await this.#stop();
    await this.#underlay.remove();
    await erase(this.#options);
    await forgetTasks(this.#options, this.#closed.signal);
    crashPoint("swarm.erased");
    await this.#memberships.remove();
    this.#membership = undefined;
    this.#own.store = undefined;
    this.#error = "";
    this.#warning = "";
  }

  async #stop(): Promise<void> {
    this.#retry[Symbol.dispose]();
    await this.#presence.end();
  }

  /** @throws {EngineError} if this node cannot be asked, with the reason. */
  #managing(): Managing {
    const { managing, isLocked } = this.#own;
    if (managing !== undefined) return managing;
    if (this.#membership === undefined) throw refusal("noSwarm");
    if (isLocked) throw refusal("locked");
    if (this.#error === refusal("expired").message) throw refusal("expired");
    throw refusal(this.#role() === "manager" ? "preparing" : "notManager");
  }

  #role(): "none" | "worker" | "manager" {
    if (this.#membership?.kind === "member") return this.#membership.role;
    return this.#own.managing === undefined ? "none" : "manager";
  }
}
