import type { Outcomes } from "../route-traffic.ts";
import {
  afterProbe,
  afterReading,
  failureOf,
  needsProbe,
  type RouteHealth,
  readingIntervalMs,
  unknownHealth,
} from "./machine.ts";
import { type ProbeDeps, probeRoute, type WatchedRoute } from "./probe.ts";

interface MonitorOptions extends ProbeDeps {
  /** The routes that the proxy serves, with their requests since the last call. */
  readonly read: (signal: AbortSignal) => Promise<readonly (WatchedRoute & { readonly outcomes: Outcomes })[]>;
}

/** Limits the sockets of one round. The other routes follow in the next ones. */
const maxProbes = 32;

/** Watches the responses of one proxy's routes. */
export class HealthMonitor {
  readonly #options: MonitorOptions;
  /** By the keys of the backends. */
  #watched = new Map<string, { readonly route: WatchedRoute; health: RouteHealth; probedAt: number }>();

  constructor(options: MonitorOptions) {
    this.#options = options;
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) await Promise.all([this.check(signal), this.#options.clock.sleep(readingIntervalMs, signal)]);
  }

  async check(signal: AbortSignal): Promise<void> {
    const all = (await this.#options.read(signal)).map((route) => {
      const { health = unknownHealth, probedAt = 0 } = this.#watched.get(route.backend.key) ?? {};
      return { route, health: afterReading(health, route.outcomes), probedAt };
    });
    this.#watched = new Map(all.map((one) => [one.route.backend.key, one]));
    const suspects = all.filter(({ health }) => needsProbe(health)).sort((a, b) => a.probedAt - b.probedAt);
    await Promise.all(
      suspects.slice(0, maxProbes).map(async (one) => {
        one.probedAt = this.#options.clock.now();
        one.health = afterProbe(one.health, await probeRoute(this.#options, one.route, signal));
      }),
    );
  }

  failures(): { serviceId: string; routes: string[]; reason: string }[] {
    return [...this.#watched.values()].flatMap(({ route: { backend, routes }, health }) => {
      const reason = failureOf(health);
      if (reason === undefined) return [];
      return backend.targets.map(({ serviceId }) => ({ serviceId, routes: [...routes], reason }));
    });
  }
}
