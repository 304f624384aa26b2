import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { Client } from "@connectrpc/connect";
import type { ContainerRecord, LogLine, LogOptions, TaskContainers, TaskIdentity } from "../../../core/engine/mod.ts";
import { withSignal } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { hasCode, messageOf } from "../../../lib/base/errors.ts";
import { formatNanoTime, parseNanoTime } from "../../../lib/base/go-time.ts";
import type { Log } from "../../../lib/base/log.ts";
import {
  type LogBroker,
  type LogMessage,
  LogMessageSchema,
  type LogSelector,
  LogStream,
  type LogSubscriptionOptions,
  type PublishLogsMessage,
  PublishLogsMessageSchema,
  type SubscriptionMessage,
} from "../../../lib/wire/gen/swarm_logbroker_pb.ts";
import type { TaskEngine } from "./engine.ts";

const linesPerMessage = 100;
const bytesPerMessage = 256 * 1024;

export interface TaskLogsOptions {
  readonly engine: () => Promise<Pick<TaskEngine, "containers">>;
  readonly nodeId: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** Sends the output of this node's tasks to managers that subscribed to it (reference: swarm-control-plane 7.6). */
export class TaskLogs {
  readonly #options: TaskLogsOptions;

  constructor(options: TaskLogsOptions) {
    this.#options = options;
  }

  /** Serves the subscriptions of one session. Ends with the manager's stream or `signal`. */
  async serve(client: Client<typeof LogBroker>, signal: AbortSignal): Promise<void> {
    const ended = new AbortController();
    const until = AbortSignal.any([signal, ended.signal]);
    const open = new Map<string, AbortController>();
    try {
      for await (const message of client.listenSubscriptions({}, { signal })) {
        open.get(message.id)?.abort(new Error("the subscription was closed"));
        open.delete(message.id);
        if (message.close) continue;
        const closed = new AbortController();
        open.set(message.id, closed);
        this.#publish(client, message, AbortSignal.any([until, closed.signal]))
          .catch((error: unknown) => {
            if (!closed.signal.aborted && !until.aborted)
              this.#options.log.info("cannot send the logs of tasks", { subscription: message.id, error });
          })
          .finally(() => {
            if (open.get(message.id) === closed) open.delete(message.id);
          });
      }
    } finally {
      ended.abort(new Error("the session ended"));
    }
  }

  async #publish(
    client: Client<typeof LogBroker>,
    subscription: SubscriptionMessage,
    signal: AbortSignal,
  ): Promise<void> {
    const { containers } = await withSignal(this.#options.engine(), signal);
    const { nodeId, clock } = this.#options;
    const lines = taskLines(containers, { subscription, nodeId, clock }, signal);
    let isReported = false;
    const report = () => {
      isReported = true;
    };
    try {
      await client.publishLogs(inMessages(subscription.id, lines, report), { signal });
    } catch (error) {
      // compat: dockerd does not answer a stream that it has read completely.
      if (!isReported) throw error;
    }
  }
}

/** The output of matching tasks. Each reader is at most one line ahead. */
async function* taskLines(
  containers: TaskContainers,
  { subscription, nodeId, clock }: Pick<TaskLogsOptions, "nodeId" | "clock"> & { subscription: SubscriptionMessage },
  signal: AbortSignal,
): AsyncGenerator<LogMessage> {
  const { selector, options } = subscription;
  const follow = options?.follow ?? false;
  const wanted = logOptions(options);
  const ended = new AbortController();
  const until = AbortSignal.any([signal, ended.signal]);
  const live = new InterleavedLogs();

  /** Undefined if the subscription does not want the container's log, or it is already being read. */
  const contextToRead = (containerId: string, task: TaskIdentity | undefined) => {
    const context = contextOf(task, nodeId);
    const isWanted = context !== undefined && matches(selector, context);
    return isWanted && !live.has(containerId) ? context : undefined;
  };
  const add = ({ id, spec }: ContainerRecord) => {
    const context = contextToRead(id, spec.task);
    if (context === undefined) return;

    const open = () => containers.logs(id, wanted, until);
    live.add(id, messages(open, context, { clock, signal: until }));
  };
  const addIfStarted: Parameters<TaskContainers["events"]>[0] = ({ action, id }) => {
    if (action === "start") add(containers.find(id));
  };

  using _listener = follow ? containers.events(addIfStarted) : undefined;
  try {
    // Following the log of a stopped container ends at once, so wait for its start.
    const readable = containers.list().filter(({ state }) => !follow || state.kind !== "created");
    for (const record of readable) add(record);

    // A container that is being removed is in both lists. The logs are read in turn, because there can be thousands.
    const removed = options?.weftRemovedTasks === true ? await containers.removedTaskLogs(wanted) : [];
    for (const log of removed) {
      const context = contextToRead(log.containerId, log.task);
      if (context === undefined) continue;

      yield* messages(() => log.read(until), context, { clock, signal: until });
    }

    for (;;) {
      const line = live.take();
      if (line !== undefined) yield line;
      else if (follow || !live.isEmpty) await live.arrival.wait(until);
      else return;
    }
  } finally {
    ended.abort(new Error("nobody listens"));
  }
}

/** Reads the logs of several containers, and gives their lines in the order in which they arrive. */
class InterleavedLogs {
  /** Notified when there is a line to take, or a log has ended. */
  readonly arrival = new Condition();
  /** The containers whose logs have not ended. */
  readonly #ids = new Set<string>();
  /** This contains at most one line from each log. A log continues when its line is taken. */
  readonly #arrived: Step[] = [];

  get isEmpty(): boolean {
    return this.#ids.size === 0;
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  add(id: string, lines: AsyncIterator<LogMessage>): void {
    this.#ids.add(id);
    this.#read(id, lines);
  }

  /** Undefined if no line has arrived. */
  take(): LogMessage | undefined {
    for (let step = this.#arrived.shift(); step !== undefined; step = this.#arrived.shift()) {
      if (step.line !== undefined) {
        this.#read(step.id, step.rest);
        return step.line;
      }
      this.#ids.delete(step.id);
    }
    return undefined;
  }

  #read(id: string, rest: AsyncIterator<LogMessage>): void {
    // `nextOf` never rejects.
    void nextOf(id, rest).then((step) => {
      this.#arrived.push(step);
      this.arrival.notify();
    });
  }
}

interface Step {
  readonly id: string;
  readonly line: LogMessage | undefined;
  readonly rest: AsyncIterator<LogMessage>;
}

/** The next line of a log. Never rejects: a log that nobody listens to any more counts as ended. */
async function nextOf(id: string, rest: AsyncIterator<LogMessage>): Promise<Step> {
  try {
    const { done, value } = await rest.next();
    return { id, line: done === true ? undefined : value, rest };
  } catch {
    return { id, line: undefined, rest };
  }
}

type Context = NonNullable<LogMessage["context"]>;

/** The messages of one log. If it cannot be read to its end, one line says so, and the other logs go on. */
async function* messages(
  open: () => AsyncIterable<readonly LogLine[]>,
  context: Omit<Context, "$typeName">,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
) {
  try {
    for await (const lines of open()) {
      for (const line of lines) {
        yield create(LogMessageSchema, {
          context,
          timestamp: parseNanoTime(line.time),
          stream: line.stream === "stderr" ? LogStream.STDERR : LogStream.STDOUT,
          data: line.data,
          attrs: Object.entries(line.attributes).map(([key, value]) => ({ key, value })),
        });
      }
    }
  } catch (error) {
    signal.throwIfAborted();
    // The container was removed meanwhile.
    if (hasCode(error, "not-found")) return;
    const data = new TextEncoder().encode(`warning: cannot show the log of this task: ${messageOf(error)}\n`);
    const timestamp = timestampFromDate(clock.wall());
    yield create(LogMessageSchema, { context, timestamp, stream: LogStream.STDERR, data });
  }
}

/** Puts several waiting lines into one message. A single line is sent at once. */
async function* inMessages(
  subscriptionId: string,
  lines: AsyncGenerator<LogMessage>,
  onEnd: () => void,
): AsyncGenerator<PublishLogsMessage> {
  let next = lines.next();
  try {
    for (;;) {
      const first = await next;
      if (first.done === true) break;
      const batch = [first.value];
      let bytes = first.value.data.length;
      next = lines.next();
      while (batch.length < linesPerMessage && bytes < bytesPerMessage) {
        const more = await Promise.race([next, soon()]);
        if (more === undefined || more.done === true) break;
        batch.push(more.value);
        bytes += more.value.data.length;
        next = lines.next();
      }
      yield create(PublishLogsMessageSchema, { subscriptionId, messages: batch });
    }
    onEnd();
    yield create(PublishLogsMessageSchema, { subscriptionId, close: true });
  } finally {
    next.catch(() => {}); // of a reader that nobody waits for any more
    await lines.return(undefined).catch(() => {});
  }
}

function soon(): Promise<undefined> {
  return new Promise((resolve) => setImmediate(resolve, undefined));
}

/** The task that a line is from. Tasks of an earlier membership of this host had another node's id. */
function contextOf(task: TaskIdentity | undefined, nodeId: string): Omit<Context, "$typeName"> | undefined {
  return task?.nodeId === nodeId ? { taskId: task.id, nodeId, serviceId: task.serviceId } : undefined;
}

function matches(selector: LogSelector | undefined, context: Omit<Context, "$typeName">): boolean {
  return (
    selector !== undefined &&
    (selector.serviceIds.includes(context.serviceId) ||
      selector.nodeIds.includes(context.nodeId) ||
      selector.taskIds.includes(context.taskId))
  );
}

/** Decodes the options. `tail`: 0 means everything, -(n+1) the last n lines. Pure. */
export function logOptions(options: LogSubscriptionOptions | undefined): LogOptions {
  const streams = options?.streams ?? [];
  const tail = Number(options?.tail ?? 0n);
  return {
    stdout: streams.length === 0 || streams.includes(LogStream.STDOUT),
    stderr: streams.length === 0 || streams.includes(LogStream.STDERR),
    follow: options?.follow ?? false,
    tail: tail < 0 ? -tail - 1 : undefined,
    since: options?.since === undefined ? undefined : formatNanoTime(options.since),
    until: undefined,
  };
}
