import { EngineError } from "../base/errors.ts";

/** The labels that confine a service's traffic to certain addresses. */
export const confiningLabels = { address: "weft.address", egress: "weft.egress" } as const;

/** These protect a service's HTTP routes. */
const signInLabels = ["weft.http.auth", "weft.http.users"];

/**
 * @param labels those of a container or network.
 * @param ofService those of the container's service.
 * @throws {EngineError} `invalid` for a confining label that would have no effect.
 */
export function checkConfiningLabels(labels: object, ofService: object = {}): void {
  const label = [...Object.values(confiningLabels), ...signInLabels].find(
    (one) => Object.hasOwn(labels, one) && !Object.hasOwn(ofService, one),
  );
  if (label === undefined) return;
  const remedy = "set it on a swarm service, with --label or under deploy.labels";
  throw new EngineError("invalid", `invalid label ${label}: it has no effect on a container or network; ${remedy}`);
}
