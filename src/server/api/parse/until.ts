// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { type ApiVersion, hasDockersRules } from "../../../lib/api/version.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { parseGoDuration } from "../../../lib/base/go-values.ts";
import type { Filters } from "../filters.ts";

/** The values of the filter `until` in milliseconds. Each is RFC 3339, Unix seconds, or a duration before `now`. */
export function parseUntil(filters: Filters, now: Date): readonly number[] {
  return filters.get("until").map((text) => {
    const duration = parseGoDuration(text);
    if (duration !== undefined) return now.getTime() - duration;
    const time = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1000 : Date.parse(text);
    if (!Number.isFinite(time)) throw invalid(`failed to parse value as time or duration: ${JSON.stringify(text)}`);
    return time;
  });
}

/** The time up to which a prune removes objects. Of several, the earliest counts, which removes least. */
export function pruneBoundary(filters: Filters, now: Date, version: ApiVersion): Date {
  if (filters.get("until").length > 1 && hasDockersRules(version))
    throw invalid("more than one until filter specified");
  const times = parseUntil(filters, now);
  return times.length === 0 ? now : new Date(times.reduce((a, b) => Math.min(a, b)));
}
