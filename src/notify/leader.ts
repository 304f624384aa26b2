import type { Clock } from "../base/clock.ts";
import { EngineError, messageOf } from "../base/errors.ts";
import type { Log } from "../base/log.ts";
import { Scope } from "../base/scope.ts";
import { Wakeup } from "../base/wakeup.ts";
import type { Doctor, Survey } from "../doctor/mod.ts";
import type { DeliveryFailure } from "./deliver.ts";
import type { Message } from "./model.ts";
import { listReceivers, type Receiver, readRecord, type SecretStore, writeRecord } from "./receivers.ts";
import { Sender } from "./sender.ts";

export interface LeaderOptions {
  /** Undefined unless this node is a manager. */
  readonly store: () => SecretStore | undefined;
  /** Whether this manager leads, and has the swarm's current records. */
  readonly isLeader: (signal: AbortSignal) => Promise<boolean>;
  /** Calls the listener when this node has become a manager, or a secret has changed. */
  readonly onChange: (listener: () => void) => Disposable;
  readonly doctor: Pick<Doctor, "surveyRecords" | "surveyNodes">;
  readonly send: (receiver: Receiver, message: Message, signal: AbortSignal) => Promise<DeliveryFailure | undefined>;
  readonly clock: Clock;
  readonly log: Log;
}

const recordsIntervalMs = 10_000;
const nodesIntervalMs = 60_000;
/** How often a manager with receivers checks whether it has become the leader. */
const followerIntervalMs = 5000;
/** Changes within this time cause one search for receivers. */
const settleMs = 1000;

/** Sends notifications whenever this node leads a swarm with receivers. Without receivers it has no timer. */
export async function runWhileLeading(options: LeaderOptions, signal: AbortSignal): Promise<void> {
  const { clock } = options;
  const changed = new Wakeup();
  using _listening = options.onChange(() => changed.notify());
  for (;;) {
    const store = options.store();
    if (store === undefined || (await listReceivers(store)).length === 0) {
      await changed.wait(signal);
      await clock.sleep(settleMs, signal);
      continue;
    }
    try {
      await lead(options, signal);
    } catch (error) {
      // This node has stopped being a manager, or a receiver was removed at this moment.
      if (!(error instanceof EngineError)) throw error;
      options.log.warn("cannot check for problems to send; retrying", { error: messageOf(error) });
    }
    await clock.sleep(followerIntervalMs, signal);
  }
}

/** Returns when this node does not lead, or the swarm has no receivers. */
async function lead(options: LeaderOptions, signal: AbortSignal): Promise<void> {
  const { doctor, clock, log } = options;
  if (!(await options.isLeader(signal))) return;
  await using senders = new Senders(options);
  await using scope = new Scope({ clock, log });
  await senders.update();
  // Nodes may be slow to respond, which must not delay the message that one is down.
  scope.keep("notify-nodes", async (until) => {
    for (;;) {
      senders.observe(await doctor.surveyNodes(until));
      await clock.sleep(nodesIntervalMs, until);
    }
  });
  do {
    senders.observe(await doctor.surveyRecords(signal));
    await clock.sleep(recordsIntervalMs, signal);
  } while ((await options.isLeader(signal)) && (await senders.update()) > 0);
}

/** A running sender for each receiver. */
class Senders implements AsyncDisposable {
  readonly #options: LeaderOptions;
  readonly #running = new Map<string, { readonly sender: Sender; readonly scope: Scope }>();

  constructor(options: LeaderOptions) {
    this.#options = options;
  }

  observe(survey: Survey): void {
    for (const { sender } of this.#running.values()) sender.observe(survey);
  }

  /** Follows the receivers in the swarm's records, and returns their number. */
  async update(): Promise<number> {
    const store = this.#options.store();
    const receivers = store === undefined ? [] : await listReceivers(store);
    for (const id of this.#running.keys()) if (!receivers.some((one) => one.id === id)) await this.#stop(id);
    for (const receiver of receivers) {
      if (store !== undefined && !this.#running.has(receiver.id)) await this.#start(store, receiver);
    }
    return receivers.length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.keys()].map((id) => this.#stop(id)));
  }

  async #start(store: SecretStore, receiver: Receiver): Promise<void> {
    const { clock, send, isLeader } = this.#options;
    const log = this.#options.log.child({ receiver: receiver.name });
    const sender = new Sender({
      isHeartbeat: receiver.format === "heartbeat",
      record: await readRecord(store, receiver),
      maySend: async (signal) =>
        (await isLeader(signal)) && (await listReceivers(store)).some(({ id }) => id === receiver.id),
      send: (message, signal) => send(receiver, message, signal),
      save: (record) => writeRecord(store, receiver, record),
      clock,
      log,
    });
    const scope = new Scope({ clock, log });
    scope.keep("notify-receiver", (signal) => sender.run(signal));
    this.#running.set(receiver.id, { sender, scope });
  }

  async #stop(id: string): Promise<void> {
    await this.#running.get(id)?.scope[Symbol.asyncDispose]();
    this.#running.delete(id);
  }
}
