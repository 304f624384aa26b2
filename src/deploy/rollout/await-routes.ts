// A task without a health check runs before it listens, so only the proxies know whether a deployed site works.
import type { HttpStatus } from "../../api/contract/mod.ts";
import type { Clock } from "../../base/clock.ts";
import { EngineError } from "../../base/errors.ts";
import { visible } from "../../base/foreign-text.ts";
import { backoffMs } from "../../base/retry.ts";

type Route = HttpStatus["routes"][number];

interface AwaitOptions {
  /** The names of the stack's services. */
  readonly services: readonly string[];
  readonly before: HttpStatus;
  readonly httpStatus: () => Promise<HttpStatus>;
  readonly timeoutMs: number;
  readonly clock: Pick<Clock, "now" | "sleep">;
  readonly report: (line: string) => void;
}

/** The time for a fault that looks final to go away: an application may open other ports before that of its route. */
const graceMs = 30_000;
/** HAProxy has no events for the results of its checks. */
const backoff = { firstMs: 100, maxMs: 2000 };
/** A route that is served after so few checks needs no line. */
const silentChecks = 4;
const deadCodes: readonly unknown[] = ["not-ready", "unreachable", "no-sign-in", "refused"];

/**
 * Waits until the proxies reach the tasks of the stack's routes.
 * @throws {EngineError} if they do not, or if the labels of a service that was served have become invalid.
 */
export async function awaitRoutes(options: AwaitOptions, signal: AbortSignal): Promise<HttpStatus> {
  const { services, before, httpStatus, timeoutMs, clock, report } = options;
  const startedMs = clock.now();
  for (let checks = 0, lastStartingMs = startedMs; ; checks++) {
    const status = await httpStatus();
    const own = status.isEnabled ? status.routes.filter(({ service }) => services.includes(service)) : [];
    const dead = own.filter(({ faultCode }) => deadCodes.includes(faultCode));
    const awaited = [...dead, ...own.filter(({ faultCode }) => faultCode === "some-proxies")];
    if (dead.some(({ faultCode }) => faultCode === "not-ready")) lastStartingMs = clock.now();
    if (awaited.length === 0 || clock.now() >= Math.min(lastStartingMs + graceMs, startedMs + timeoutMs)) {
      const broken = [...dead, ...own.filter((one) => hasBecomeInvalid(one, before))];
      if (broken.length === 0) return status;
      const lines = broken.map(({ route, service, fault }) => `\n  ${visible(`${route} (${service}): ${fault}`)}`);
      throw new EngineError("conflict", `all changes are deployed, but these routes are not served:${lines.join("")}`);
    }
    if (checks === silentChecks)
      for (const one of awaited) report(`${one.service}: waiting for ${one.route}: ${one.fault}`);
    await clock.sleep(backoffMs(backoff, checks), signal);
  }
}

function hasBecomeInvalid({ service, fault, faultCode }: Route, before: HttpStatus): boolean {
  const earlier = before.routes.filter((one) => one.service === service).map((one) => one.fault);
  const isOfLabels = faultCode === "invalid-labels" || faultCode === "unknown-entry-point";
  return isOfLabels && earlier.includes("") && !earlier.includes(fault);
}
