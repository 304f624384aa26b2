import * as z from "zod";
import { KeyedMutex } from "../../../../lib/base/async.ts";
import type { Clock } from "../../../../lib/base/clock.ts";
import { crashPoint } from "../../../../lib/base/crash-point.ts";
import { hasCode, messageOf } from "../../../../lib/base/errors.ts";
import type { Log } from "../../../../lib/base/log.ts";
import { backoffMs } from "../../../../lib/base/retry.ts";
import { checkStored, field, schemaOf } from "../../../../lib/base/stored-json.ts";
import { type Change, Collection, type RecordCodec, type Seal, type Store } from "../../../../lib/store/mod.ts";
import type { Plugins } from "./plugins.ts";

/** A message that a plugin must get, even if only later: a removed endpoint, or a released address. */
export interface PluginMessage {
  readonly plugin: string;
  readonly method: string;
  readonly body: unknown;
  readonly errorField: "Err" | "Error";
}

const messageSchema = schemaOf<PluginMessage>({
  plugin: field.string,
  method: field.string,
  body: z.unknown().optional(),
  errorField: field.stringAs(),
});

const codec: RecordCodec<PluginMessage> = {
  version: 1,
  upgrade: (json) => checkStored(messageSchema, json),
};

interface OutboxDeps {
  readonly plugins: Pick<Plugins, "call">;
  readonly store: Store;
  readonly seal: Seal;
  readonly clock: Clock;
  readonly log: Log;
}

/** Messages that are not on disk yet. */
export interface Draft {
  readonly changes: readonly Change[];
  /** Notifies the plugins, now or when they are back. Call it after the changes are committed. */
  deliver(): Promise<void>;
}

/** The first pause before an absent plugin is tried again. It doubles up to a minute. */
const backoff = { firstMs: 1000, maxMs: 60_000 };

/**
 * Messages about released resources, stored until delivered. So a plugin learns of them even if it was away when a
 * container stopped or the host restarted. Each plugin gets them in order. A message that it refuses is logged and
 * dropped.
 */
export class Outbox {
  readonly #deps: OutboxDeps;
  readonly #records: Collection<PluginMessage>;
  readonly #waiting = new Map<string, { readonly key: string; readonly message: PluginMessage }[]>();
  readonly #timers = new Map<string, Disposable>();
  readonly #mutex = new KeyedMutex();
  readonly #ended = new AbortController();
  #next = 0;

  constructor(deps: OutboxDeps) {
    this.#deps = deps;
    this.#records = new Collection({ store: deps.store, prefix: "plugin-message", codec, seal: deps.seal });
  }

  /** Messages from before the restart, delivered in the background. */
  async load(): Promise<void> {
    for (const { id, value } of await this.#records.list()) {
      this.#next = Math.max(this.#next, Number(id) + 1);
      this.#queue(value.plugin).push({ key: id, message: value });
    }
    for (const plugin of this.#waiting.keys()) this.#later(plugin, { pauseMs: 0, retries: 0 });
  }

  /** The messages as store changes, to be committed together with what they are about. Then call `deliver`. */
  draft(messages: readonly PluginMessage[]): Draft {
    const waiting = messages.map((message) => ({ key: String(this.#next++).padStart(12, "0"), message }));
    return {
      changes: waiting.map(({ key, message }) => this.#records.putChange(key, message)),
      deliver: () => {
        for (const one of waiting) this.#queue(one.message.plugin).push(one);
        return this.deliver(messages.map(({ plugin }) => plugin));
      },
    };
  }

  /** Stores messages on disk, then sends them now or when the plugin is back. */
  async post(messages: readonly PluginMessage[]): Promise<void> {
    if (messages.length === 0) return;
    const { changes, deliver } = this.draft(messages);
    await this.#deps.store.commit(changes);
    await deliver();
  }

  /**
   * Delivers a plugin's waiting messages. Returns when the plugin has them or is known to be away. Costs nothing if
   * none wait.
   */
  async deliver(plugins: Iterable<string>): Promise<void> {
    await Promise.all([...new Set(plugins)].map((plugin) => this.#deliver(plugin, 0)));
  }

  [Symbol.dispose](): void {
    this.#ended.abort();
    for (const timer of this.#timers.values()) timer[Symbol.dispose]();
  }

  #deliver(plugin: string, retries: number): Promise<void> {
    return this.#mutex.run(plugin, async () => {
      const queue = this.#queue(plugin);
      for (let head = queue[0]; head !== undefined && !this.#ended.signal.aborted; head = queue[0]) {
        if (!(await this.#send(head.message))) {
          this.#later(plugin, { pauseMs: backoffMs(backoff, retries), retries });
          return;
        }
        crashPoint("plugin.message");
        await this.#records.delete(head.key);
        queue.shift();
      }
    });
  }

  /** Sends one message. False if the plugin is away. */
  async #send({ plugin, method, body, errorField }: PluginMessage): Promise<boolean> {
    try {
      await this.#deps.plugins.call(plugin, method, body, errorField, this.#ended.signal, { retryForMs: 0 });
    } catch (error) {
      if (this.#ended.signal.aborted || hasCode(error, "unavailable") || hasCode(error, "not-found")) return false;
      this.#deps.log.warn("a plugin refused a request", { plugin, method, error: messageOf(error) });
    }
    return true;
  }

  #later(plugin: string, { pauseMs, retries }: Record<"pauseMs" | "retries", number>): void {
    this.#timers.get(plugin)?.[Symbol.dispose]();
    const attempt = () => {
      this.#deliver(plugin, retries + 1).catch((error: unknown) =>
        this.#deps.log.error("cannot send a plugin its queued requests", { plugin, error }),
      );
    };
    if (pauseMs > 0) this.#deps.log.debug("a plugin is unavailable; its requests are queued", { plugin, pauseMs });
    this.#timers.set(plugin, this.#deps.clock.after(pauseMs, attempt));
  }

  #queue(plugin: string) {
    return this.#waiting.getOrInsert(plugin, []);
  }
}
