import type { Clock } from "../../lib/base/clock.ts";
import type { Log } from "../../lib/base/log.ts";
import { Scope } from "../../lib/base/scope.ts";
import { Wakeup } from "../../lib/base/wakeup.ts";
import type { ServiceControl } from "../../swarm/shared/mod.ts";
import type { Doctor, Survey } from "../doctor/mod.ts";
import type { DeliveryFailure } from "./deliver.ts";
import type { Message } from "./model.ts";
import { type Receiver, writeRecord } from "./receivers.ts";
import { Sender } from "./sender.ts";

export interface LeaderOptions {
  readonly store: ServiceControl;
  /** @throws {EngineError} if this manager's records are out of date. */
  readonly receivers: (signal: AbortSignal) => Promise<readonly Receiver[]>;
  /** Calls the listener when a secret has changed. */
  readonly onChange: (listener: () => void) => Disposable;
  readonly doctor: Pick<Doctor, "surveyRecords" | "surveyComparisons" | "surveyRoutes" | "surveyNodes" | "surveyLinks">;
  readonly send: (receiver: Receiver, message: Message, signal: AbortSignal) => Promise<DeliveryFailure | undefined>;
  readonly clock: Clock;
  readonly log: Log;
}

const recordsIntervalMs = 10_000;
const routesIntervalMs = 10_000;
const nodesIntervalMs = 60_000;
/** Changes within this time cause one search for receivers. */
const settleMs = 1000;

/** The leader's job that sends notifications. Without receivers it has no timer. */
export async function sendProblems(options: LeaderOptions, signal: AbortSignal): Promise<void> {
  const changed = new Wakeup();
  using _listening = options.onChange(() => changed.notify());
  for (;;) {
    if ((await options.receivers(signal)).length > 0) await surveyAndSend(options, signal);
    await changed.wait(signal);
    await options.clock.sleep(settleMs, signal);
  }
}

/** Returns when the swarm has no receivers. */
async function surveyAndSend(options: LeaderOptions, signal: AbortSignal): Promise<void> {
  const { doctor, clock, log } = options;
  await using senders = new Senders(options);
  await using scope = new Scope({ clock, log });
  await senders.update(signal);
  // Nodes may be slow to respond, which must not delay the message that one is down.
  const repeat = (survey: Doctor["surveyNodes"], intervalMs: number) => async (until: AbortSignal) => {
    for (;;) {
      senders.observe(await survey(until));
      await clock.sleep(intervalMs, until);
    }
  };
  scope.keep("notify-comparisons", repeat(doctor.surveyComparisons, nodesIntervalMs));
  scope.keep("notify-routes", repeat(doctor.surveyRoutes, routesIntervalMs));
  scope.keep("notify-nodes", repeat(doctor.surveyNodes, nodesIntervalMs));
  scope.keep("notify-links", repeat(doctor.surveyLinks, nodesIntervalMs));
  do {
    senders.observe(await doctor.surveyRecords(signal));
    await clock.sleep(recordsIntervalMs, signal);
  } while ((await senders.update(signal)) > 0);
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
  async update(signal: AbortSignal): Promise<number> {
    const receivers = await this.#options.receivers(signal);
    for (const id of this.#running.keys()) if (!receivers.some((one) => one.id === id)) await this.#stop(id);
    for (const receiver of receivers) if (!this.#running.has(receiver.id)) await this.#start(receiver, signal);
    return receivers.length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.keys()].map((id) => this.#stop(id)));
  }

  async #start(receiver: Receiver, term: AbortSignal): Promise<void> {
    const { clock, send, store, receivers } = this.#options;
    const log = this.#options.log.child({ receiver: receiver.name });
    const sender = new Sender({
      isHeartbeat: receiver.format === "heartbeat",
      record: receiver.record,
      maySend: async (signal) => (await receivers(signal)).some(({ id }) => id === receiver.id),
      send: (message, signal) => send(receiver, message, signal),
      save: (record) => writeRecord(store, receiver, record),
      clock,
      log,
    });
    const scope = new Scope({ clock, log, parent: term });
    scope.keep("notify-receiver", (signal) => sender.run(signal));
    this.#running.set(receiver.id, { sender, scope });
  }

  async #stop(id: string): Promise<void> {
    await this.#running.get(id)?.scope[Symbol.asyncDispose]();
    this.#running.delete(id);
  }
}
