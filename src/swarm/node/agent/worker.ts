// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { create, equals, toJsonString } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { Attachment, NodeNetworks, SwarmNetwork } from "../../../core/network/mod.ts";
import { KeyedMutex, withSignal } from "../../../lib/base/async.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { familyOf, parseCidr, tryParseCidr } from "../../../lib/base/ip.ts";
import { afterRunningFor } from "../../../lib/base/running-time.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import {
  AssignmentChange_AssignmentAction,
  type AssignmentsMessage,
  AssignmentsMessage_Type,
} from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import {
  type Network,
  type NetworkAttachment,
  NetworkAttachmentSchema,
  NetworkSchema,
  type Node,
  type Task,
} from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState, type TaskStatus } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { decodeNetwork } from "../../shared/state/network-codec.ts";
import { isOverlay } from "../../shared/state/network-facts.ts";
import { isInSubnet } from "../../shared/state/network-subnets.ts";
import { isFeatureAttachment, isIngress, isPredefined } from "../../shared/state/tasks.ts";
import { isServiceTask } from "../tasks/mod.ts";
import { statusOf } from "./agent.ts";
import { Claims, type ClaimsOptions } from "./claims.ts";

type Progress =
  | { readonly kind: "waiting" }
  | { readonly kind: "running" }
  | { readonly kind: "ended"; readonly reason: EngineError | undefined };
const waiting: Progress = { kind: "waiting" };
const retryMs = 1000;
/** How long a task waits for this node's address on its networks (reference: swarm-control-plane 8.4). */
const attachmentWaitMs = 30_000;
/** How long it waits if the addresses are there, and only this node is slow in setting up ingress. */
const ingressWaitMs = 300_000;

export interface WorkerOptions extends ClaimsOptions {
  readonly networks: () => Pick<
    NodeNetworks,
    "installSwarmNetwork" | "removeSwarmNetwork" | "setIngress" | "renewAttachments"
  >;
  readonly report: (taskId: string, status: TaskStatus) => void;
  /** The networks of services' tasks, which others run. These networks must stay. */
  readonly serviceNetworks: () => readonly string[];
  /** @throws {EngineError} if this host cannot join one of the task's networks. */
  readonly checkAble: (task: Task) => void;
  /** Settles when gossip runs. The ingress network waits for it (reference: swarm-control-plane 11). */
  readonly gossipReady: Promise<void>;
}

/**
 * Applies the manager's assignments on this node: installs networks for attachments, keeps ingress, and reports.
 * Messages only change what is wanted; two loops apply it.
 */
export class Worker {
  readonly claims: Claims;
  readonly #options: WorkerOptions;
  readonly #tasks = new Map<string, Task>();
  readonly #progress = new Map<string, Progress>();
  /** The installed networks with this node's addresses on them; undefined while the addresses change. */
  readonly #installed = new Map<string, NetworkAttachment | undefined>();
  readonly #installing = new KeyedMutex();
  readonly #taskWakeup = new Wakeup();
  readonly #ingressWakeup = new Wakeup();
  /** The attachments from before a restart; undefined until the manager has listed them. */
  #inherited: ReadonlySet<string> | undefined;
  readonly #changed = new Condition();
  #node: Node | undefined;
  #ingress: string | undefined;

  constructor(options: WorkerOptions) {
    this.#options = options;
    this.claims = new Claims(options, {
      onUse: () => this.refresh(),
      onLost: (attachmentIds) => options.networks().renewAttachments(attachmentIds),
    });
  }

  setNode(node: Node): void {
    this.#node = node;
    this.#taskWakeup.notify();
    this.#ingressWakeup.notify();
    this.#notify();
  }

  /** Called when a service's task has ended, because its networks may be unused now. */
  refresh(): void {
    this.#taskWakeup.notify();
  }

  /**
   * Installs the networks of a service's task, and waits for ingress if necessary.
   * @throws {EngineError} if this node gets no address on one of them in time.
   */
  async ensureNetworks(task: Task, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const timeout = new AbortController();
    const until = AbortSignal.any([signal, timeout.signal]);
    using _forIngress = clock.after(ingressWaitMs, () => timeout.abort());
    using _forAddresses = afterRunningFor(clock, attachmentWaitMs, () => {
      if (task.networks.some(({ network }) => this.#needsAddressOn(network))) timeout.abort();
    });
    for (;;) {
      const changed = this.#changed.next();
      if (await this.#installAll(task, signal)) return;
      try {
        await withSignal(changed, until);
      } catch (error) {
        signal.throwIfAborted();
        const text = "node is missing network attachments, ip addresses may be exhausted";
        throw new EngineError("exhausted", text, { cause: error });
      }
    }
  }

  assign(message: AssignmentsMessage): void {
    const named = new Set<string>();
    for (const { action, assignment } of message.changes) {
      if (assignment?.item.case !== "task") continue;
      const task = assignment.item.value;
      // A removal may contain only the task's id.
      if (action === AssignmentChange_AssignmentAction.REMOVE) this.#drop(task.id);
      if (action === AssignmentChange_AssignmentAction.REMOVE || isServiceTask(task)) continue;
      named.add(task.id);
      this.#tasks.set(task.id, task);
    }
    if (message.type === AssignmentsMessage_Type.COMPLETE) {
      for (const id of this.#tasks.keys()) if (!named.has(id)) this.#drop(id);
      this.#inherited ??= named;
      // The manager may have lost a report, so reports are repeated.
      for (const id of named) if (this.#progress.get(id)?.kind === "running") this.#progress.delete(id);
    }
    if (this.#inherited !== undefined) this.claims.setListed(this.#tasks.values());
    this.#taskWakeup.notify();
    this.#notify();
  }

  /** Resolves when the attachment runs here. @throws {EngineError} if the manager refused or removed it. */
  async running(attachmentId: string, signal: AbortSignal): Promise<Attachment> {
    let wasHere = false;
    for (;;) {
      const changed = this.#changed.next();
      const task = this.#tasks.get(attachmentId);
      const progress = this.#progress.get(attachmentId);
      wasHere ||= task !== undefined;
      if (task !== undefined && progress?.kind === "running") return runningOf(task);
      if (progress?.kind === "ended" && progress.reason !== undefined) throw progress.reason;
      if (progress?.kind === "ended" || (wasHere && task === undefined)) {
        throw new EngineError("internal", `attachment ${attachmentId} was withdrawn`);
      }
      await withSignal(changed, signal);
    }
  }

  /** Installs networks for tasks and removes unused ones. */
  async runTasks(signal: AbortSignal): Promise<void> {
    const { log, clock } = this.#options;
    for (;;) {
      // Each new network waits for the disk and for other hosts, and a proxy asks for many at once.
      const results = await Promise.allSettled([
        ...[...this.#installed.keys()].map((id) => this.#followChange(id, signal)),
        ...[...this.#tasks.values()].map((task) => this.#advance(task, signal)),
      ]);
      signal.throwIfAborted();
      await this.#removeUnused(signal);

      const failure = results.find((result) => result.status === "rejected");
      if (failure === undefined) await this.#taskWakeup.wait(signal);
      else {
        log.error("cannot update a network that is in use, trying again", { error: failure.reason });
        await this.#taskWakeup.waitAtMost(retryMs, clock, signal);
      }
    }
  }

  async runIngress(signal: AbortSignal): Promise<void> {
    await withSignal(this.#options.gossipReady, signal);
    const { networks, log, clock } = this.#options;
    for (;;) {
      if (this.#node !== undefined) {
        const attachment = this.#node.attachments.find(({ network }) => network !== undefined && isIngress(network));
        const key = attachment === undefined ? "none" : ingressKey(attachment);
        if (key !== this.#ingress) {
          try {
            await networks().setIngress(attachment === undefined ? undefined : swarmNetworkOf(attachment), signal);
            crashPoint("swarm.ingress");
            this.#ingress = key;
            this.#notify();
          } catch (error) {
            if (signal.aborted) return;
            log.error("cannot set up ingress, trying again", { error });
            await clock.sleep(retryMs, signal);
            continue;
          }
        }
      }
      await this.#ingressWakeup.wait(signal);
    }
  }

  /** Rejects if the signal aborts, or if the attachment needs another attempt. */
  async #advance(task: Task, signal: AbortSignal): Promise<void> {
    const progress = this.#progress.get(task.id) ?? waiting;
    if (progress.kind === "ended" || this.#tasks.get(task.id) !== task) return;
    if (task.desiredState >= TaskState.SHUTDOWN)
      return this.#finish(task, { state: TaskState.SHUTDOWN, message: "shutdown" });
    // After a reboot, the networks of all dead containers would be installed, only to be removed again.
    if (this.claims.isUnused(task.id)) return;
    try {
      // Networks that are already installed have passed this check, and the driver decides about them.
      const isNew = task.networks.some(({ network }) => network !== undefined && !this.#installed.has(network.id));
      if (isNew && this.#inherited?.has(task.id) !== true) this.#options.checkAble(task);
      if (!(await this.#installAll(task, signal)) || progress.kind === "running") return;
      this.#progress.set(task.id, { kind: "running" });
      this.#report(task, { state: TaskState.RUNNING, message: "started" });
      this.#notify();
    } catch (error) {
      if (signal.aborted) throw error;
      // The node's address comes and goes with other tasks. A rejection would free an address that is still in use.
      const isRunning = progress.kind === "running" || task.status?.state === TaskState.RUNNING;
      if (isRunning && isFeatureAttachment(task)) throw error;
      this.#options.log.error("cannot prepare an attachment", { task: task.id, error });
      const reason =
        error instanceof EngineError ? error : new EngineError("internal", messageOf(error), { cause: error });
      this.#finish(task, { state: TaskState.REJECTED, message: "preparing", err: reason.message }, reason);
    }
  }

  #needsAddressOn(network: Network | undefined): boolean {
    if (network === undefined || isPredefined(network) || !isOverlay(network)) return false;
    return this.#node?.attachments.some((attachment) => attachment.network?.id === network.id) !== true;
  }

  /**
   * Installs the task's networks. False until this node has the addresses that it needs on them (T16), and knows the
   * subnets of the task's own.
   */
  async #installAll(task: Task, signal: AbortSignal): Promise<boolean> {
    for (const attachment of task.networks) {
      const { network } = attachment;
      if (network === undefined || isPredefined(network)) continue;
      const ours = this.#attachmentFor(task, network);
      if (ours === undefined || !hasSubnetsFor(ours, attachment)) return false;
      if (isIngress(network)) {
        if (this.#ingress !== ingressKey(ours)) return false;
        continue;
      }
      await this.#installing.run(network.id, async () => {
        const had = this.#installed.get(network.id);
        // Other changes are left to `#followChange`, because a task does not fail with them.
        const isEnough = had !== undefined && hasSameAddresses(had, ours) && hasSubnetsFor(had, attachment);
        if (!isEnough) await this.#install(network.id, ours, signal);
      });
    }
    return true;
  }

  /** This node's own part in one of the task's networks; undefined while it waits for its address there. */
  #attachmentFor(task: Task, network: Network): NetworkAttachment | undefined {
    // The manager gives nodes addresses on overlays only. Of any other network this node has a part of its own.
    if (!isOverlay(network)) return create(NetworkAttachmentSchema, { network });
    if (this.#node === undefined) return undefined;

    const assigned = this.#node.attachments.find((attachment) => attachment.network?.id === network.id);
    if (assigned === undefined && isFeatureAttachment(task)) return create(NetworkAttachmentSchema, { network });
    return assigned;
  }

  async #install(networkId: string, ours: NetworkAttachment, signal: AbortSignal): Promise<void> {
    const had = this.#installed.get(networkId);
    // A change that fails halfway leaves neither the old address nor the new one.
    if (had !== undefined && !hasSameAddresses(had, ours)) this.#installed.set(networkId, undefined);
    await this.#options.networks().installSwarmNetwork(swarmNetworkOf(ours), signal);
    crashPoint("swarm.install-network");
    this.#installed.set(networkId, ours);
  }

  /** Installs a network again if the manager has changed it. When a subnet has gone, the node's address changes too. */
  #followChange(networkId: string, signal: AbortSignal): Promise<void> {
    return this.#installing.run(networkId, async () => {
      const latest = this.#latestAttachment(networkId);
      if (latest?.network === undefined || !this.#installed.has(networkId)) return;
      const had = this.#installed.get(networkId)?.network;
      if (had === undefined || !equals(NetworkSchema, had, latest.network))
        await this.#install(networkId, latest, signal);
    });
  }

  /** This node's own part in a network. The manager keeps only these copies of the network up to date. */
  #latestAttachment(networkId: string): NetworkAttachment | undefined {
    const isOnIt = ({ network }: NetworkAttachment) => network?.id === networkId;
    const assigned = this.#node?.attachments.find(isOnIt);
    if (assigned !== undefined) return assigned;

    const ofFeatures = [...this.#tasks.values()].filter(isFeatureAttachment).flatMap(({ networks }) => networks);
    const network = ofFeatures.find(isOnIt)?.network;
    return network && create(NetworkAttachmentSchema, { network });
  }

  async #removeUnused(signal: AbortSignal): Promise<void> {
    for (const id of new Set(this.#installed.keys()).difference(this.#usedNetworks())) {
      await this.#installing.run(id, async () => {
        // A task may need the network again.
        if (this.#usedNetworks().has(id)) return;
        try {
          await this.#options.networks().removeSwarmNetwork(id, signal);
          crashPoint("swarm.remove-network");
        } catch (error) {
          if (signal.aborted) throw error;
          // An endpoint still uses the network. A later release removes it.
          this.#options.log.warn("cannot remove a swarm network yet", { network: id, error });
        }
        this.#installed.delete(id);
      });
    }
  }

  #usedNetworks(): ReadonlySet<string> {
    const attached = [...this.#tasks.values()].flatMap((task) =>
      task.networks.flatMap(({ network }) => network?.id ?? []),
    );
    return new Set([...attached, ...this.#options.serviceNetworks()]);
  }

  /** Ends an attachment. `reason` is the error for whoever waits for it. */
  #finish(
    task: Task,
    status: { readonly state: TaskState; readonly message: string; readonly err?: string },
    reason?: EngineError,
  ): void {
    this.#progress.set(task.id, { kind: "ended", reason });
    this.#report(task, status);
    this.#notify();
  }

  #report(task: Task, status: { readonly state: TaskState; readonly message: string; readonly err?: string }): void {
    this.#options.report(task.id, statusOf({ ...status, timestamp: timestampFromDate(this.#options.clock.wall()) }));
  }

  #drop(taskId: string): void {
    this.#tasks.delete(taskId);
    this.#progress.delete(taskId);
  }

  #notify(): void {
    this.#changed.notify();
  }
}

function ingressKey(attachment: NetworkAttachment): string {
  return toJsonString(NetworkAttachmentSchema, attachment);
}

function hasSameAddresses(a: NetworkAttachment, b: NetworkAttachment): boolean {
  return a.addresses.join() === b.addresses.join();
}

/** A task and the subnet that was added for it come in different streams. */
function hasSubnetsFor(ours: NetworkAttachment, ofTask: NetworkAttachment): boolean {
  const knows = ({ network }: NetworkAttachment, address: string) =>
    network?.ipam?.configs.some((config) => isInSubnet(config, address)) === true;
  return ofTask.addresses.every((address) => knows(ours, address) || !knows(ofTask, address));
}

function runningOf(task: Task): Attachment {
  const [attachment] = task.networks;
  return {
    attachmentId: task.id,
    networkId: attachment?.network?.id ?? "",
    addresses: (attachment?.addresses ?? []).map(parseCidr),
  };
}

function swarmNetworkOf(attachment: NetworkAttachment): SwarmNetwork {
  if (attachment.network === undefined)
    throw new EngineError("invalid", "the manager sent an attachment without a network");
  const addresses = attachment.addresses.flatMap((text) => tryParseCidr(text) ?? []);
  const formerAddresses = addresses.filter(({ address }) => familyOf(address) === 4);
  const nodeAddress = formerAddresses.pop();
  return {
    network: decodeNetwork(attachment.network),
    nodeAddress,
    ...(formerAddresses.length > 0 && { formerAddresses }),
  };
}
