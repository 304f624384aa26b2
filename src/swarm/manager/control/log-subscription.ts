import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { Clock } from "../../../lib/base/clock.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { formatNanoTime } from "../../../lib/base/go-time.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import {
  type LogMessage,
  type SubscriptionMessage,
  SubscriptionMessageSchema,
} from "../../../lib/wire/gen/swarm_logbroker_pb.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { ServiceLogLine } from "../../shared/node-streams.ts";
import type { View } from "../../shared/state/objects.ts";
import { stateOf } from "../../shared/state/tasks.ts";
import { decodeLogLine, encodeTime, nanosOfTimestamp } from "./log-lines.ts";
import type { LogTail } from "./log-tail.ts";

/** The most lines to keep for a reader before nodes must wait. */
const maxBufferedLines = 2000;

export interface LogSubscriptionOptions {
  readonly objects: View;
  readonly clock: Clock;
  /** The message for nodes, with selector and options (T20). */
  readonly message: SubscriptionMessage;
  /** If set, lines are collected here until all nodes have sent theirs. */
  readonly tail?: LogTail | undefined;
}

/** A node within a subscription. */
interface Source {
  state: "asked" | "publishing" | "done";
  /** Tasks whose missing lines were already mentioned. */
  readonly gaps: Set<string>;
  /** Time of the last line from each task. */
  readonly lastNanos: Map<string, bigint>;
  /** After the node's return: skips lines that it had already sent. */
  sentNanos: ReadonlyMap<string, bigint>;
}

/** One reader of logs, with the nodes that send them. */
export class LogSubscription {
  readonly #options: LogSubscriptionOptions;
  readonly #sources = new Map<string, Source>();
  readonly #services: ReadonlySet<string>;
  readonly #tasks: ReadonlySet<string>;
  #buffered: ServiceLogLine[] = [];
  readonly #arrived = new Condition();
  readonly #capacity = new Condition();
  #isClosed = false;

  constructor(options: LogSubscriptionOptions) {
    this.#options = options;
    this.#services = new Set(options.message.selector?.serviceIds);
    this.#tasks = new Set(options.message.selector?.taskIds);
  }

  get id(): string {
    return this.#options.message.id;
  }

  /** Nodes that have this subscription or should get it. */
  get requested(): ReadonlySet<string> {
    return new Set(this.#sources.keys());
  }

  /** The nodes with matching tasks. Any node may have the logs of removed ones. */
  start(): readonly string[] {
    for (const task of this.#matching()) this.#sourceOf(task.nodeId);
    if (this.#servicesWithKeptLogs().length > 0) {
      for (const { id } of this.#options.objects.list("node")) this.#sourceOf(id);
    }
    return [...this.#sources.keys()];
  }

  concerns(nodeId: string): boolean {
    const source = this.#sources.get(nodeId);
    return source !== undefined && (this.#isFollowing || source.state !== "done");
  }

  /** Whether a following subscription must be sent to this task's node. */
  follows(task: Task): boolean {
    if (!this.#isFollowing || this.#sources.has(task.nodeId) || !this.#selects(task)) return false;
    this.#sourceOf(task.nodeId);
    return true;
  }

  /** The request for a node. After its return it only sends new lines. */
  request(nodeId: string): SubscriptionMessage {
    const { message } = this.#options;
    const source = this.#sourceOf(nodeId);
    if (source.lastNanos.size === 0 || message.options === undefined) return message;
    source.sentNanos = new Map(source.lastNanos);
    const first = [...source.sentNanos.values()].reduce((a, b) => (a < b ? a : b));
    return create(SubscriptionMessageSchema, {
      ...message,
      options: { ...message.options, since: encodeTime(first), tail: 0n },
    });
  }

  publishing(nodeId: string): void {
    this.#sourceOf(nodeId).state = "publishing";
  }

  /** Takes lines from a node. Waits while the reader has enough lines. False if nobody reads any more. */
  async take(nodeId: string, messages: readonly LogMessage[]): Promise<boolean> {
    const source = this.#sourceOf(nodeId);
    for (const message of messages) {
      const line = decodeLogLine(message);
      if (line === undefined || !this.#maySend(nodeId, line)) continue;
      const nanos = message.timestamp === undefined ? 0n : nanosOfTimestamp(message.timestamp);
      const sentUpTo = source.sentNanos.get(line.taskId);
      if (sentUpTo !== undefined && nanos <= sentUpTo) continue;
      source.lastNanos.set(line.taskId, nanos);
      source.gaps.delete(line.taskId);
      if (this.#options.tail === undefined) this.#push(line);
      else this.#options.tail.add(line);
    }
    while (this.#buffered.length >= maxBufferedLines && !this.#isClosed) await this.#capacity.next();
    return !this.#isClosed;
  }

  /** A node's stream has ended. */
  published(nodeId: string, isComplete: boolean): void {
    const source = this.#sourceOf(nodeId);
    if (isComplete || this.#isClosed) {
      source.state = "done";
      this.#arrived.notify();
    } else if (source.state === "publishing") this.unavailable(nodeId, "stopped sending its logs");
  }

  /**
   * Notifies the reader that a node cannot send logs: once for each of the node's tasks, until it sends lines again.
   */
  unavailable(nodeId: string, reason: string): void {
    const source = this.#sourceOf(nodeId);
    if (this.#isClosed || source.state === "done") return;
    if (!this.#isFollowing) source.state = "done";
    const hostname = this.#options.objects.get("node", nodeId)?.description?.hostname ?? "";
    const name = hostname === "" ? nodeId : `${nodeId} (${hostname})`;
    const text = `warning: incomplete log stream. some logs could not be retrieved: node ${name} ${reason}\n`;
    const time = formatNanoTime(timestampFromDate(this.#options.clock.wall()));
    const tasks = this.#matching().filter((task) => task.nodeId === nodeId);
    const removed = this.#servicesWithKeptLogs().map((serviceId) => ({ id: "", serviceId }));
    for (const { id: taskId, serviceId } of tasks.length > 0 ? tasks : removed) {
      if (source.gaps.has(taskId)) continue;
      source.gaps.add(taskId);
      const data = new TextEncoder().encode(text);
      this.#push({ serviceId, nodeId, taskId, stream: "stderr", time, data, attributes: {} });
    }
    this.#arrived.notify();
  }

  async *lines(signal: AbortSignal): AsyncGenerator<ServiceLogLine> {
    for (;;) {
      const buffered = this.#buffered;
      this.#buffered = [];
      this.#capacity.notify();
      yield* buffered;
      if (this.#buffered.length > 0) continue;
      if (this.#isClosed) return;
      if (!this.#isFollowing && this.#isComplete()) {
        yield* this.#options.tail?.take() ?? [];
        return;
      }
      await this.#arrived.wait(signal);
    }
  }

  /** Whether this subscription has received the line. */
  covers({ nodeId, taskId, time }: ServiceLogLine): boolean {
    const lastNanos = this.#sources.get(nodeId)?.lastNanos.get(taskId);
    return lastNanos !== undefined && time <= formatNanoTime(encodeTime(lastNanos));
  }

  close(): void {
    this.#isClosed = true;
    this.#arrived.notify();
    this.#capacity.notify();
  }

  get #isFollowing(): boolean {
    return this.#options.message.options?.follow === true;
  }

  #isComplete(): boolean {
    return [...this.#sources.values()].every(({ state }) => state === "done");
  }

  #push(line: ServiceLogLine): void {
    this.#buffered.push(line);
    this.#arrived.notify();
  }

  /**
   * Whether the node may send this line: it must be of a task of this node that was requested. For deleted tasks the
   * node is trusted.
   */
  #maySend(nodeId: string, { taskId, serviceId }: ServiceLogLine): boolean {
    const task = this.#options.objects.get("task", taskId);
    if (task === undefined) return this.#selects({ id: taskId, serviceId });
    return task.nodeId === nodeId && task.serviceId === serviceId && this.#selects(task);
  }

  #selects(task: Pick<Task, "id" | "serviceId">): boolean {
    return this.#tasks.has(task.id) || this.#services.has(task.serviceId);
  }

  /** Tasks that are on a node. For services without `follow`, only those whose program may have been started. */
  #matching(): readonly Task[] {
    const { objects } = this.#options;
    const named = [...this.#tasks].flatMap((id) => objects.get("task", id) ?? []);
    const ofServices = [...this.#services].flatMap((id) => objects.tasksOf("service", id));
    const mayHaveLog = (task: Task) => this.#isFollowing || stateOf(task) >= TaskState.STARTING;
    return [...new Set([...named, ...ofServices.filter(mayHaveLog)])].filter(({ nodeId }) => nodeId !== "");
  }

  #servicesWithKeptLogs(): readonly string[] {
    const { objects, message } = this.#options;
    if (message.options?.weftRemovedTasks !== true) return [];
    const labelsOf = (id: string) => objects.get("service", id)?.spec?.annotations?.labels;
    return [...this.#services].filter((id) => readLabel(labelsOf(id), "weft.logs.keep") !== undefined);
  }

  #sourceOf(nodeId: string): Source {
    const known = this.#sources.get(nodeId);
    if (known !== undefined) return known;
    const source: Source = { state: "asked", gaps: new Set(), lastNanos: new Map(), sentNanos: new Map() };
    this.#sources.set(nodeId, source);
    return source;
  }
}
