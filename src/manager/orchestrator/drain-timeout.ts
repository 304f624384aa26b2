import { parseGoDuration } from "../../base/go-values.ts";
import { serviceLabels } from "../../swarm/service-labels.ts";
import type { ServiceSpec } from "../../wire/gen/swarm_specs_pb.ts";

const maxMs = 24 * 3_600_000;

/**
 * How long a task of a start-first service waits for its successor before it leaves anyway, in milliseconds. Undefined
 * without the label: the task then stays until its successor runs.
 * @throws {SyntaxError} for an invalid time.
 */
export function drainTimeoutMs(spec: Pick<ServiceSpec, "annotations"> | undefined): number | undefined {
  const text = spec?.annotations?.labels[serviceLabels.drainTimeout];
  if (text === undefined) return undefined;
  const ms = parseGoDuration(text) ?? 0;
  if (ms > 0 && ms <= maxMs) return ms;
  throw new SyntaxError(
    `label ${serviceLabels.drainTimeout}: ${JSON.stringify(text)} is not a duration up to 24h such as 30s or 1m30s`,
  );
}
