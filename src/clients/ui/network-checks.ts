import { KeyedMutex } from "../../lib/base/async.ts";
import type { Clock } from "../../lib/base/clock.ts";
import { type Daemon, weftClient } from "./daemon.ts";
import type { Details } from "./model.ts";

const timeoutMs = 30_000;
const pathIntervalMs = 1000;
/** A reading of a network serves all pages for this long. */
const readingMs = 4000;

/** The checks that send packets or read all kernels. Their cost has a limit, however many pages request them. */
export class NetworkChecks {
  readonly #daemon: Daemon;
  readonly #clock: Clock;
  readonly #stop: AbortSignal;
  readonly #paths = new KeyedMutex();
  readonly #readings = new Map<string, { readonly reply: Promise<Details["network"]>; expiresAt: number }>();
  #nextPathAt = 0;
  #links: Promise<Details["links"]> | undefined;

  constructor(daemon: Daemon, clock: Clock, stop: AbortSignal) {
    this.#daemon = daemon;
    this.#clock = clock;
    this.#stop = stop;
  }

  /** Callers share a running measurement. */
  links(): Promise<Details["links"]> {
    this.#links ??= this.#client()
      .get("GET /weft/links", {})
      .finally(() => {
        this.#links = undefined;
      });
    return this.#links;
  }

  /** Callers share a running reading, and one that has just ended. */
  network(id: string): Promise<Details["network"]> {
    for (const [key, { expiresAt }] of this.#readings) if (expiresAt <= this.#clock.now()) this.#readings.delete(key);
    return this.#readings.getOrInsertComputed(id, () => {
      const reading = {
        expiresAt: Number.POSITIVE_INFINITY,
        reply: this.#client()
          .get("GET /weft/network", { query: { network: id } })
          .finally(() => {
            reading.expiresAt = this.#clock.now() + readingMs;
          }),
      };
      return reading;
    }).reply;
  }

  /**
   * Tests one path at a time, because a host has few listeners for probes, and `weft doctor` needs them too. `signal`
   * does not end a test that has begun, which would leave its listener in use.
   */
  path(
    query: { readonly from: string; readonly to: string; readonly port: number | undefined },
    signal: AbortSignal,
  ): Promise<Details["path"]> {
    return this.#paths.run("", async () => {
      signal.throwIfAborted();
      await this.#clock.sleep(Math.max(0, this.#nextPathAt - this.#clock.now()), signal);
      this.#nextPathAt = this.#clock.now() + pathIntervalMs;
      return await this.#client().get("GET /weft/doctor/path", { query });
    });
  }

  #client() {
    return weftClient(this.#daemon, AbortSignal.any([this.#stop, this.#clock.timeout(timeoutMs)]));
  }
}
