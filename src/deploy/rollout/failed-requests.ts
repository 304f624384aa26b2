// Tasks can run and listen while every request fails. The proxies' counts say what a deployment meant for the visitors.
import type { HttpTraffic, RouteTraffic } from "../../api/contract/mod.ts";
import type { Clock } from "../../base/clock.ts";
import { EngineError } from "../../base/errors.ts";
import { shell } from "../../base/foreign-text.ts";
import { orRefusal } from "../observe/docker-api.ts";

interface CountOptions {
  readonly stack: string;
  /** All services of the stack, because a route's service may pass requests on to the one that changes. */
  readonly services: readonly string[];
  readonly readTraffic: () => Promise<HttpTraffic>;
  readonly clock: Pick<Clock, "sleep">;
}

/** A busy site always has a few errors. */
const minFailedShare = 0.01;
/** After failures, requests are counted for this much longer, to tell a gap from a broken release. */
const sampleMs = 3000;

/** Starts to count. @returns a function that ends the count, with a warning for each route that has failed requests. */
export async function countFailedRequests(
  { stack, services, readTraffic, clock }: CountOptions,
  signal: AbortSignal,
): Promise<() => Promise<readonly string[]>> {
  const read = async () => {
    const traffic = await orRefusal(readTraffic());
    return traffic instanceof EngineError ? undefined : traffic;
  };
  const start = await read();
  return async () => {
    const end = await read();
    const affected = countBetween(start, end).filter(
      ({ service, failed, total }) => services.includes(service) && failed > total * minFailedShare,
    );
    if (affected.length === 0) return [];
    await clock.sleep(sampleMs, signal);
    const failing = countBetween(end, await read()).filter(({ failed, total }) => failed > total / 2);
    return affected.map((one) => {
      const advice = failing.some((other) => isSameRoute(one, other))
        ? `, and most still do: see '${shell`weft logs -p ${stack} --tail 50`}', or go back with '${shell`weft rollback -p ${stack}`}'`
        : ": see docs/deploy.md#update-without-failed-requests";
      return `Warning: ${one.failed} of ${one.total} requests to ${one.route} failed during the deployment${advice}`;
    });
  };
}

/** The requests of each route that both readings have. Sums over different nodes cannot be compared. */
function countBetween(earlier: HttpTraffic | undefined, later: HttpTraffic | undefined) {
  if (earlier === undefined || later === undefined) return [];
  if (earlier.missingNodes.join() !== later.missingNodes.join()) return [];
  return later.routes.flatMap((now) => {
    const before = earlier.routes.find((one) => isSameRoute(one, now));
    if (before === undefined) return [];
    const failed = now.responses["5xx"] - before.responses["5xx"];
    const total = totalOf(now) - totalOf(before);
    // The counts of a node begin again when its weftd restarts.
    return failed < 0 || total < failed ? [] : { service: now.service, route: now.route, failed, total };
  });
}

function totalOf({ responses }: RouteTraffic): number {
  return Object.values(responses).reduce((sum, count) => sum + count, 0);
}

type RouteName = Pick<RouteTraffic, "service" | "route">;

function isSameRoute(one: RouteName, other: RouteName): boolean {
  return one.service === other.service && one.route === other.route;
}
