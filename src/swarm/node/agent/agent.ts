import { create, equals } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { aborted, withSignal } from "../../../lib/base/async.ts";
import type { Clock, Instant } from "../../../lib/base/clock.ts";
import { Condition } from "../../../lib/base/condition.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { LinkTable } from "../../../lib/base/link-table.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Random } from "../../../lib/base/random.ts";
import { backoffMs } from "../../../lib/base/retry.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import { LocalSubnets } from "../../../lib/wire/gen/local_subnets_pb.ts";
import {
  type AssignmentsMessage,
  AssignmentsMessage_Type,
  Dispatcher,
  type SessionMessage,
} from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import { LogBroker } from "../../../lib/wire/gen/swarm_logbroker_pb.ts";
import { ResourceAllocator } from "../../../lib/wire/gen/swarm_resource_pb.ts";
import {
  type NodeDescription,
  NodeDescriptionSchema,
  type TaskStatus,
  TaskStatusSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { Volumes } from "../../../lib/wire/gen/volumes_pb.ts";
import type { ManagerConnection } from "../../shared/connection.ts";
import { advertisedHeader, leavingHeader, leftHeader, returningHeader } from "../../shared/headers.ts";
import { hostOf } from "../../shared/host-of.ts";
import type { HostProbe } from "../../shared/host-probe.ts";
import { ManagerWatch } from "../../shared/manager-watch.ts";
import type { ManagerPeer, Remotes } from "../../shared/remotes.ts";
import { boundText } from "../../shared/report-limits.ts";
import type { TaskEngine, TaskLogs } from "../tasks/mod.ts";
import { AddressReporter, type AddressSource } from "./address-reporter.ts";
import type { CallServer } from "./call-server.ts";
import { HeartbeatSender } from "./heartbeat-sender.ts";
import { ResponseTimeout } from "./response-timeout.ts";
import { syncVolumes } from "./volume-sync.ts";

/**
 * The pause before another attempt. Other engines wait up to 8 s (swarm-control-plane 8.1), and a restarted manager would
 * have given up some of its nodes by then.
 */
const backoff = { firstMs: 100, maxMs: 3000 };
const describeEveryMs = 20_000;
const shortestPeriodMs = 100;
/** Silence, in heartbeat periods, after which the manager's kernel is asked whether its host runs. */
const silentPeriods = 1.4;
const goodbyeMs = 1000;
/** The notice that the tasks are gone needs a new connection while the manager replaces them, and nothing repeats it. */
const leftNoticeMs = 10_000;
/** How long a host that shuts down waits for a session. An election takes less. */
const shutdownSessionMs = 10_000;
const maxStatusesPerCall = 100;

/** Handlers for the sessions. Each call is quick and never throws. */
export interface AgentListener {
  onSession(message: SessionMessage, manager: ManagerPeer): void;
  /** Called when no session is registered any more. */
  onSessionEnd(): void;
  /** Called each time that a manager denies this node a session. */
  onDenied?(): void;
  /** Called when a manager has found that another host runs as this node. The agent opens no more sessions. */
  onCopy?(evidence: string): void;
  onAssignments(message: AssignmentsMessage): void;
}

export interface AgentOptions {
  readonly remotes: Remotes;
  readonly connect: (peer: ManagerPeer) => ManagerConnection;
  readonly describe: () => NodeDescription;
  /** The address that this node advertises to other nodes. */
  readonly advertiseAddress: IpAddress;
  readonly listener: AgentListener;
  /** Throws if the node must not act on a message of this manager. The session then ends. */
  readonly checkSession?: (message: SessionMessage, peer: ManagerPeer) => void;
  /** The output of tasks on this node. */
  readonly logs: Pick<TaskLogs, "serve">;
  /** Without it managers cannot call this node. */
  readonly calls?: Pick<CallServer, "serve">;
  /** Without it the node reports no volumes. */
  readonly engine?: () => Promise<Pick<TaskEngine, "volumes">>;
  /** Without it the node reports no subnets of its own networks. */
  readonly localNetworks?: () => AddressSource;
  /** Checks whether a manager's host is lost, and reports it. Undefined if nobody needs to know. */
  readonly managerHosts?: { readonly probe: HostProbe; readonly onChange: (gone: readonly string[]) => void };
  /** Without it all links count as fast. */
  readonly links?: LinkTable;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/**
 * This node's sessions with managers, one at a time. Heartbeats, assignments, the session stream and log
 * subscriptions run in parallel. If one ends, the session ends, and the next opens after a pause.
 */
export class Agent {
  readonly #options: AgentOptions;
  readonly #statuses = new Map<string, TaskStatus>();
  readonly #statusWakeup = new Wakeup();
  readonly #descriptionWakeup = new Wakeup();
  readonly #timeout: ResponseTimeout;
  readonly #links: LinkTable;
  #sessionId = "";
  /** The sessions that have ended since the last one that was accepted. */
  #failures = 0;
  #registered = Promise.withResolvers<Transport>();
  #current: AbortController | undefined;
  #currentHost = "";
  /** The manager of the last registered session. */
  #peer: ManagerPeer | undefined;
  /** The manager to which this node has said goodbye. */
  #notifiedPeer: ManagerPeer | undefined;
  /** Watches managers' hosts while the agent runs. */
  #watch: ManagerWatch | undefined;
  /** The connection to the manager, while a session is registered. */
  #transport: Transport | undefined;
  #addressReporter: AddressReporter | undefined;
  #leaving: PromiseWithResolvers<void> | undefined;
  #isShuttingDown = false;
  /** Whether the last manager wanted this host to wait before it shuts down. dockerd never does. */
  #delaysShutdown = false;
  #stayingTasks: readonly string[] = [];
  readonly #sessionChanged = new Condition();
  /** Why there is no session; undefined when there is one. */
  lastError: unknown;
  /** When the last session ended; undefined while one is registered. */
  #aloneSince: Instant | undefined;

  constructor(options: AgentOptions) {
    this.#options = options;
    this.#aloneSince = options.clock.now();
    this.#timeout = new ResponseTimeout(options.clock);
    this.#links = options.links ?? new LinkTable(options.clock);
  }

  /** For how long no manager has answered; 0 while one does. */
  get aloneMs(): number {
    return this.#aloneSince === undefined ? 0 : this.#options.clock.now() - this.#aloneSince;
  }

  async run(signal: AbortSignal): Promise<void> {
    using watch = this.#openWatch(this.#options);
    this.#watch = watch;
    const { remotes, listener, random, clock, log } = this.#options;
    while (!signal.aborted) {
      if (this.#leaving !== undefined) await withSignal(this.#leaving.promise, signal).catch(() => {});
      const maxPauseMs = this.#failures === 0 ? 1 : backoffMs(backoff, this.#failures - 1);
      await clock.sleep(random.below(maxPauseMs), signal).catch(() => {});
      const peer = remotes.pick(random);
      if (signal.aborted) return;
      if (peer !== undefined) {
        try {
          await this.#session(peer, signal);
        } catch (error) {
          if (signal.aborted) return;
          this.lastError = error;
          if (error instanceof ConnectError && error.code === Code.PermissionDenied) listener.onDenied?.();
          if (error instanceof ConnectError && error.code === Code.AlreadyExists && listener.onCopy !== undefined) {
            this.#leaving ??= Promise.withResolvers<void>();
            listener.onCopy(error.rawMessage);
          }
          remotes.observe(peer, "bad");
          log.info("the session with a manager ended", { manager: peer.address, error });
        }
      }
      this.#failures++;
    }
  }

  /** Called when the list of managers has changed. Former managers are not watched any more. */
  managersChanged(): void {
    this.#watch?.retain(new Set(this.#options.remotes.list().map(({ address }) => hostOf(address))));
  }

  #openWatch({ managerHosts, remotes, clock, log }: AgentOptions): ManagerWatch | undefined {
    if (managerHosts === undefined) return undefined;
    const { onChange } = managerHosts;
    const probe = async (host: string, signal: AbortSignal) => {
      const sentAt = clock.now();
      const result = await managerHosts.probe(host, signal);
      return result !== "silent" || (this.#links.answeredAt(host) ?? sentAt) > sentAt;
    };
    const onGone = (host: string) => {
      log.info("a manager's host is not responding", { host });
      onChange(watch.gone);
      // The link may only have become slow, so the session stays unless there is another manager to try.
      const hasOther = remotes.list().some(({ address }) => !watch.gone.includes(hostOf(address)));
      if (this.#currentHost !== host || !hasOther) return;
      this.#current?.abort(new Error("the manager's host is not responding"));
    };
    const onBack = (host: string) => {
      onChange(watch.gone);
      // A connection attempt that began while the host was away may hang.
      if (this.#currentHost === host && this.#transport === undefined) this.reconnect();
    };
    const watch = new ManagerWatch({ clock, probe, onGone, onBack });
    return watch;
  }

  /** Resolves with the connection of a registered session, now or as soon as there is one. */
  registered(signal: AbortSignal): Promise<Transport> {
    return withSignal(this.#registered.promise, signal);
  }

  /** Resolves when no session is registered, which may be at once. */
  async unregistered(signal: AbortSignal): Promise<void> {
    await this.#sessionChanged.until(() => this.#transport === undefined, signal);
  }

  async attachNetwork(
    request: {
      readonly target: string;
      readonly addresses: readonly string[];
      readonly containerId: string;
      readonly formerAddresses?: readonly { readonly network: string; readonly address: string }[];
      readonly endpoint?: { readonly name: string };
    },
    signal: AbortSignal,
  ): Promise<string> {
    const client = createClient(ResourceAllocator, await this.registered(signal));
    // Compose starts one container right after it has created another, whose fixed address the leader must know by then.
    await this.#addressReporter?.flush(signal);
    const { target, addresses, containerId, formerAddresses = [], endpoint } = request;
    // The container's name is only for people. The dashboard shows it for containers of other hosts.
    const aliases = endpoint === undefined ? [] : [endpoint.name];
    const { attachmentId } = await client.attachNetwork(
      {
        config: { target, addresses: [...addresses], aliases },
        containerId,
        weftFormerAddresses: [...formerAddresses],
      },
      { signal },
    );
    return attachmentId;
  }

  async detachNetwork(attachmentId: string, signal: AbortSignal): Promise<void> {
    const client = createClient(ResourceAllocator, await this.registered(signal));
    try {
      await client.detachNetwork({ attachmentId }, { signal });
    } catch (error) {
      if (!(error instanceof ConnectError && error.code === Code.NotFound)) throw error;
    }
  }

  /**
   * Reports a task's status. The report is repeated until the manager has accepted it. A newer status of the same task
   * replaces an older one.
   */
  report(taskId: string, status: TaskStatus): void {
    // A manager refuses a call that is too large, and with it the statuses of the other tasks.
    this.#statuses.set(taskId, { ...status, err: boundText(status.err) });
    this.#statusWakeup.notify();
  }

  /** Called when the node's description may have changed, so that it is sent now and not at the next check. */
  describeAgain(): void {
    this.#descriptionWakeup.notify();
  }

  /** Opens a new session, for example after a change of the certificate. */
  reconnect(): void {
    this.#failures = 0;
    this.#current?.abort(new Error("reconnecting"));
  }

  /**
   * Ends the session and opens none until `stay`. Notifies the manager, so that it need not wait for silence. Other
   * engines do not know this call (U13).
   */
  async leave(signal: AbortSignal): Promise<void> {
    this.#leaving ??= Promise.withResolvers<void>();
    if (this.#transport !== undefined) this.#notifiedPeer = this.#peer;
    await this.#announceExit(leavingHeader, this.#transport, signal);
    this.reconnect();
  }

  /** After `leave`, notifies the manager that all tasks are gone. A clone has no session, so it cannot say that of the original's. */
  async announceLeft(signal: AbortSignal): Promise<void> {
    if (this.#notifiedPeer === undefined) return;
    const connection = this.#options.connect(this.#notifiedPeer);
    try {
      await this.#announceExit(leftHeader, connection.transport, signal, leftNoticeMs);
    } finally {
      connection.close();
    }
  }

  /** Notifies the manager that this process ends, and that the next one goes on with its tasks. */
  async announceRestart(signal: AbortSignal): Promise<void> {
    await this.#announceExit(returningHeader, this.#transport, signal);
  }

  /**
   * Notifies the manager that the host shuts down, and waits until it has moved the tasks that can run elsewhere.
   * @throws if no manager responds.
   */
  async announceShutdown(signal: AbortSignal): Promise<void> {
    if (!this.#delaysShutdown) return;
    this.#isShuttingDown = true;
    this.describeAgain();
    while (this.#delaysShutdown) {
      const leftMs = Math.max(0, shutdownSessionMs - this.aloneMs);
      const limit = this.#transport === undefined ? [this.#options.clock.timeout(leftMs)] : [];
      await this.#sessionChanged.wait(AbortSignal.any([signal, ...limit]));
    }
  }

  /** After `announceShutdown`: the ids of the tasks that the leader does not move. */
  get stayingTasks(): readonly string[] {
    return this.#stayingTasks;
  }

  #describe(): NodeDescription {
    return { ...this.#options.describe(), weftShuttingDown: this.#isShuttingDown };
  }

  async #announceExit(
    header: string,
    transport: Transport | undefined,
    signal: AbortSignal,
    patienceMs = goodbyeMs,
  ): Promise<void> {
    if (transport === undefined) return;
    const client = createClient(Dispatcher, transport);
    const timeoutMs = patienceMs + this.#links.answerMs(this.#currentHost);
    const options = { signal, timeoutMs, headers: { [header]: "1" } };
    await client.heartbeat({ sessionId: this.#sessionId }, options).catch(() => {}); // it notices later
  }

  /** Opens sessions again after a `leave` that failed. */
  stay(): void {
    this.#leaving?.resolve();
    this.#leaving = undefined;
    this.#notifiedPeer = undefined;
    this.reconnect();
  }

  async #session(peer: ManagerPeer, signal: AbortSignal): Promise<void> {
    const { connect, listener, remotes, clock } = this.#options;
    const connection = connect(peer);
    const ended = new AbortController();
    this.#current = ended;
    const host = hostOf(peer.address);
    const answerMs = () => this.#links.answerMs(host);
    this.#currentHost = host;
    const until = AbortSignal.any([signal, ended.signal]);
    const loops: Promise<void>[] = [];
    const isRegistered = () => loops.length > 0;
    let timeout = this.#timeout.start(0, answerMs, () => ended.abort(new Error("session initiation timed out")));
    const expectHeartbeat = (afterMs: number) => {
      timeout[Symbol.dispose]();
      timeout = this.#timeout.start(afterMs, answerMs, () =>
        ended.abort(new Error("the manager is not responding to heartbeats")),
      );
    };
    try {
      const client = createClient(Dispatcher, connection.transport);
      const description = this.#describe();
      const headers = { [advertisedHeader]: this.#options.advertiseAddress };
      const messages = client.session({ description, sessionId: this.#sessionId }, { signal: until, headers });
      const streaming = (async () => {
        for await (const message of messages) {
          this.#options.checkSession?.(message, peer);
          // This comes before the listener, because the weight in the managers' list depends on who has answered.
          if (!isRegistered()) remotes.observe(peer, "good");
          listener.onSession(message, peer);
          this.#delaysShutdown = message.weftDelaysShutdown;
          this.#stayingTasks = message.weftStayingTasks;
          this.#sessionChanged.notify();
          if (isRegistered()) continue;
          expectHeartbeat(0);
          this.#sessionId = message.sessionId;
          this.#failures = 0;
          this.lastError = undefined;
          this.#transport = connection.transport;
          this.#peer = peer;
          this.#aloneSince = undefined;
          this.#registered.resolve(connection.transport);
          const worker = new SessionLoops(connection, message.sessionId, this.#options);
          const onHeartbeat = (periodMs: number, tookMs: number) => {
            this.#links.tookAtMost(host, tookMs);
            expectHeartbeat(periodMs);
            this.#watch?.markAlive(host, silentPeriods * periodMs + answerMs());
          };
          loops.push(worker.heartbeats(onHeartbeat, until), worker.assignments(until), worker.logSubscriptions(until));
          const { calls, engine, localNetworks, log } = this.#options;
          if (engine !== undefined)
            loops.push(syncVolumes(createClient(Volumes, connection.transport), { engine, clock, log }, until));
          if (localNetworks !== undefined) {
            const leader = createClient(LocalSubnets, connection.transport);
            this.#addressReporter = new AddressReporter(leader, { networks: localNetworks(), clock, log });
            loops.push(this.#addressReporter.run(until));
          }
          if (calls !== undefined && message.weftCalls) loops.push(calls.serve(peer, until));
          loops.push(
            this.#reportStatuses(connection.transport, message.sessionId, until),
            this.#watchDescription(description, until),
          );
          for (const loop of loops)
            loop.then(
              () => ended.abort(new Error("a session stream ended")),
              (error) => ended.abort(error),
            );
        }
        throw new Error("the manager closed the session");
      })();
      const failure = await streaming.catch((error: unknown) => (ended.signal.aborted ? ended.signal.reason : error));
      ended.abort(failure);
      await Promise.allSettled(loops);
      if (isForgotten(failure)) this.#sessionId = "";
      throw failure;
    } finally {
      timeout[Symbol.dispose]();
      // Whoever waits for a registration now waits for the next one. Nobody must get this one any more.
      this.#transport = undefined;
      this.#aloneSince ??= clock.now();
      if (isRegistered()) {
        this.#registered = Promise.withResolvers<Transport>();
        listener.onSessionEnd();
        this.#sessionChanged.notify();
      }
      connection.close();
    }
  }

  async #reportStatuses(transport: Transport, sessionId: string, signal: AbortSignal): Promise<void> {
    const client = createClient(Dispatcher, transport);
    for (;;) {
      const updates = [...this.#statuses].slice(0, maxStatusesPerCall).map(([taskId, status]) => ({ taskId, status }));
      if (updates.length > 0) {
        await client.updateTaskStatus({ sessionId, updates }, { signal });
      }
      for (const { taskId, status } of updates) {
        if (this.#statuses.get(taskId) === status) this.#statuses.delete(taskId);
      }
      if (this.#statuses.size === 0) await this.#statusWakeup.wait(signal);
    }
  }

  /** A changed description is sent by opening the session again with the same id. */
  async #watchDescription(description: NodeDescription, signal: AbortSignal): Promise<void> {
    do {
      const over = new AbortController();
      const until = AbortSignal.any([signal, over.signal]);
      const waits = [this.#options.clock.sleep(describeEveryMs, until), this.#descriptionWakeup.wait(until)];
      await Promise.race(waits).finally(() => over.abort(new Error("the other came first")));
    } while (equals(NodeDescriptionSchema, description, this.#describe()));
    this.#failures = 0;
  }
}

/** The loops of one registered session. */
class SessionLoops {
  readonly #connection: ManagerConnection;
  readonly #sessionId: string;
  readonly #options: AgentOptions;

  constructor(connection: ManagerConnection, sessionId: string, options: AgentOptions) {
    this.#connection = connection;
    this.#sessionId = sessionId;
    this.#options = options;
  }

  async heartbeats(onHeartbeat: (periodMs: number, tookMs: number) => void, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const sender = new HeartbeatSender({ connection: this.#connection, sessionId: this.#sessionId, clock }, signal);
    for (;;) {
      const sentAt = clock.now();
      const { period } = await sender.send();
      const periodMs = Math.max(shortestPeriodMs, period === undefined ? 0 : durationMs(period));
      onHeartbeat(periodMs, clock.now() - sentAt);
      await clock.sleep(periodMs, signal);
    }
  }

  async assignments(signal: AbortSignal): Promise<void> {
    const client = createClient(Dispatcher, this.#connection.transport);
    let applied = "";
    for await (const message of client.assignments({ sessionId: this.#sessionId }, { signal })) {
      // Only a new session can fill a gap, because its first message is complete (T21).
      const isComplete = message.type === AssignmentsMessage_Type.COMPLETE;
      if (!isComplete && message.appliesTo !== applied) throw new Error("an assignment message was missed");
      applied = message.resultsIn;
      this.#options.listener.onAssignments(message);
    }
  }

  /** Log subscriptions may be unknown to the manager. Every other error ends the session. */
  async logSubscriptions(signal: AbortSignal): Promise<void> {
    const client = createClient(LogBroker, this.#connection.transport);
    try {
      await this.#options.logs.serve(client, signal);
    } catch (error) {
      if (!(error instanceof ConnectError && error.code === Code.Unimplemented)) throw error;
      await aborted(signal);
    }
  }
}

/** Whether the manager no longer knows this session. The next one then starts from nothing. */
function isForgotten(error: unknown): boolean {
  return error instanceof ConnectError && (error.code === Code.NotFound || error.code === Code.InvalidArgument);
}

export function statusOf(
  fields: Pick<TaskStatus, "state" | "message"> & {
    readonly err?: string;
    readonly timestamp: NonNullable<TaskStatus["timestamp"]>;
  },
): TaskStatus {
  return create(TaskStatusSchema, fields);
}
