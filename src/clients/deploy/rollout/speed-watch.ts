// Compares the response times of a stack's routes with those before the release.

import { isMuchSlower, type Slowdown, typicalResponseMs } from "../../../lib/release-rules/mod.ts";
import type { DockerApi } from "../observe/docker-api.ts";
import type { Observation, Rollout } from "./model.ts";
import { comparedBaselines, isStackStarting, readCounts } from "./request-watch.ts";

/** A release that has warmed up counts as fast after half of this time. */
const windowMs = 15_000;

export class SpeedWatch {
  readonly #api: DockerApi;
  /** Since when only the new tasks of each service have served. */
  readonly #sinceMs = new Map<string, number>();
  readonly #slowdowns = new Map<string, Slowdown>();

  constructor(api: DockerApi) {
    this.#api = api;
  }

  /** @returns the services that respond several times more slowly than before, or did so in their last turn. */
  async read(rollout: Rollout, seen: Observation): Promise<ReadonlyMap<string, Slowdown>> {
    const { kind } = rollout.phase;
    if (kind !== "checking" && kind !== "finishing") return new Map();

    const readings = comparedBaselines(rollout.plan).map(async ({ service, responseMs: previousMs }) => {
      if (previousMs === undefined) return;

      // While the leader compares, the previous tasks may have the traffic.
      const isComparing = seen.services.get(service)?.service.leaderVerdict === "comparing";
      if (isComparing || isStackStarting(rollout)) this.#sinceMs.delete(service);
      else await this.#measure(service, { previousMs, untilMs: seen.nowMs });
    });
    await Promise.all(readings);
    return new Map(this.#slowdowns);
  }

  async #measure(service: string, { previousMs, untilMs }: Record<"previousMs" | "untilMs", number>): Promise<void> {
    const sinceMs = this.#sinceMs.getOrInsert(service, untilMs);

    const reading = await readCounts(this.#api, service, windowMs / 1000 + 1);
    const period = { fromMs: Math.max(sinceMs, untilMs - windowMs), untilMs };
    const nowMs = reading && typicalResponseMs(reading, period);
    if (nowMs === undefined) return;

    if (isMuchSlower({ nowMs, previousMs })) this.#slowdowns.set(service, { nowMs, previousMs });
    else this.#slowdowns.delete(service);
  }
}
