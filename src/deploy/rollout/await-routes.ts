// A task without a health check runs before it listens, so only the proxies know whether a deployed site works.
import type { HttpStatus } from "../../api/contract/mod.ts";
import type { Clock } from "../../base/clock.ts";
import { visible } from "../../base/foreign-text.ts";
import { backoffMs } from "../../base/retry.ts";

type Route = HttpStatus["routes"][number];

export interface RouteSources {
  /** The status before the deployment. */
  readonly before: HttpStatus;
  /** Responds as soon as the proxies reach the tasks of these services, or after a few seconds. */
  readonly httpStatus: (awaited: readonly string[]) => Promise<HttpStatus>;
  readonly clock: Pick<Clock, "now" | "sleep">;
}

interface AwaitOptions extends RouteSources {
  /** The names of the stack's services. */
  readonly services: readonly string[];
  readonly timeoutMs: number;
  readonly report: (line: string) => void;
}

interface RouteOutcome {
  /** A line for each route that is not served, each after a line break; empty if there is none. */
  readonly faults: string;
  /** The services with such a route that was served before. */
  readonly regressed: readonly string[];
}

/** The time for a fault that looks final to go away: an application may open other ports before that of its route. */
const graceMs = 30_000;
/** The least time between requests, because managers up to 0.3.0 respond at once. */
const backoff = { firstMs: 100, maxMs: 2000 };
/** A route that is served within this time needs no line. */
const silentMs = 1500;
const deadCodes: readonly unknown[] = ["not-ready", "unreachable", "no-sign-in", "refused"];

/** Waits until the proxies reach the tasks of the stack's routes, or it is clear that they do not. */
export async function awaitRoutes(options: AwaitOptions, signal: AbortSignal): Promise<RouteOutcome> {
  const { services, before, httpStatus, timeoutMs, clock, report } = options;
  const startedMs = clock.now();
  let awaited: readonly Route[] = [];
  let isReported = false;
  for (let checks = 0, lastStartingMs = startedMs; ; checks++) {
    const requestedMs = clock.now();
    const status = await httpStatus([...new Set(awaited.map(({ service }) => service))]);
    const own = status.isEnabled ? status.routes.filter(({ service }) => services.includes(service)) : [];
    const dead = own.filter(({ faultCode }) => deadCodes.includes(faultCode));
    awaited = [...dead, ...own.filter(({ faultCode }) => faultCode === "some-proxies")];
    if (dead.some(({ faultCode }) => faultCode === "not-ready")) lastStartingMs = clock.now();
    if (awaited.length === 0 || clock.now() >= Math.min(lastStartingMs + graceMs, startedMs + timeoutMs)) {
      const invalid = own.filter((one) => hasBecomeInvalid(one, before));
      const lines = [...dead, ...invalid].map(({ route, service, fault }) => `${route} (${service}): ${fault}`);
      const regressed = [...dead.filter((one) => wasServed(one, before)), ...invalid].map(({ service }) => service);
      return { faults: lines.map((line) => `\n  ${visible(line)}`).join(""), regressed };
    }
    if (!isReported && clock.now() >= startedMs + silentMs) {
      for (const one of awaited) report(`${one.service}: waiting for ${one.route}: ${one.fault}`);
      isReported = true;
    }
    if (checks > 0) await clock.sleep(Math.max(0, requestedMs + backoffMs(backoff, checks - 1) - clock.now()), signal);
  }
}

/** Another service may have had the route, for example before it was renamed. */
function wasServed({ route }: Route, before: HttpStatus): boolean {
  return before.isEnabled && before.routes.some((one) => one.route === route && one.fault === "");
}

function hasBecomeInvalid({ service, fault, faultCode }: Route, before: HttpStatus): boolean {
  const earlier = before.routes.filter((one) => one.service === service).map((one) => one.fault);
  const isOfLabels = faultCode === "invalid-labels" || faultCode === "unknown-entry-point";
  return isOfLabels && earlier.includes("") && !earlier.includes(fault);
}
