import { EngineError } from "../../../lib/base/errors.ts";
import type { LabelName } from "../../../lib/base/labels/table.ts";

/** The labels that confine a service's traffic to certain addresses, or protect its HTTP routes. */
const confiningLabels: readonly LabelName[] = ["weft.address", "weft.egress", "weft.http.auth", "weft.http.users"];

/**
 * @param labels those of a container or network.
 * @param ofService those of the container's service.
 * @throws {EngineError} `invalid` for a confining label that would have no effect.
 */
export function checkConfiningLabels(labels: object, ofService: object = {}): void {
  const label = confiningLabels.find((one) => Object.hasOwn(labels, one) && !Object.hasOwn(ofService, one));
  if (label === undefined) return;
  const remedy = "set it on a swarm service, with --label or under deploy.labels";
  throw new EngineError("invalid", `invalid label ${label}: it has no effect on a container or network; ${remedy}`);
}
