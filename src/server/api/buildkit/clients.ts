import { withSignal } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Hijacked } from "../../../lib/wire/http/mod.ts";
import { ClientSession } from "./client-session.ts";

const timeoutMs = 20_000;

/** The connected clients of builds, by the names that they have chosen for their sessions. */
export class BuildClients {
  readonly #clock: Clock;
  readonly #sessions = new Map<string, PromiseWithResolvers<ClientSession>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Serves a client. Resolves when it has gone. */
  async serve(id: string, connection: Hijacked, sharedKey: string | undefined): Promise<void> {
    const place = this.#place(id);
    using session = new ClientSession(connection.stream, sharedKey);
    place.resolve(session);
    await connection.closed;
    this.#sessions.delete(id);
  }

  /** Finds a client. Waits for a while if it has not connected yet. */
  async find(id: string, signal: AbortSignal): Promise<ClientSession> {
    const limit = this.#clock.timeout(timeoutMs);
    try {
      return await withSignal(this.#place(id).promise, AbortSignal.any([signal, limit]));
    } catch (error) {
      if (!limit.aborted) throw error;
      this.#sessions.delete(id);
      throw new EngineError("not-found", `no such session: ${id}`, { cause: error });
    }
  }

  #place(id: string): PromiseWithResolvers<ClientSession> {
    return this.#sessions.getOrInsertComputed(id, () => Promise.withResolvers<ClientSession>());
  }
}
