import * as z from "zod";
import type { HealthSpec } from "../../../core/engine/mod.ts";
import { integer, texts } from "../../../lib/api/go-json.ts";

export const healthcheckBody = z
  .object({
    Test: texts,
    Interval: integer,
    Timeout: integer,
    StartPeriod: integer,
    StartInterval: integer,
    Retries: integer,
  })
  .nullish();

/** Parses a health check, whose durations are in nanoseconds. */
export function parseHealthcheck(body: z.output<typeof healthcheckBody>): HealthSpec | undefined {
  if (body === undefined || body === null) return undefined;
  return {
    test: body.Test,
    intervalMs: body.Interval / 1e6,
    timeoutMs: body.Timeout / 1e6,
    startPeriodMs: body.StartPeriod / 1e6,
    startIntervalMs: body.StartInterval / 1e6,
    retries: body.Retries,
  };
}
