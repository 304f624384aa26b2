import { EngineError } from "../../../lib/base/errors.ts";
import {
  acceptedPolicy,
  canEnforceOn,
  checkPolicySize,
  hasPolicy,
  type Labels,
  policyLabels,
} from "../labels/policy.ts";
import type { Network } from "../model/model.ts";

/** The facts that decide whether rules can be enforced for a container or for a service's tasks. */
export interface Placement {
  readonly labels: Labels;
  readonly networks: readonly Pick<Network["spec"], "name" | "driver" | "labels">[];
  /** Whether one of the networks gives it Weft's resolver. */
  readonly hasResolver: boolean;
}

/** Whether the workload or one of its networks has a policy. */
export function needsPolicy(workload: {
  readonly labels: Labels;
  readonly networks: readonly { readonly labels: Labels }[];
}): boolean {
  const { labels, networks } = workload;
  return hasPolicy(labels) || networks.some((network) => hasPolicy(network.labels));
}

/** @throws {EngineError} `invalid` if packets or queries would pass no place where the rules are enforced. */
export function checkPlacement(placement: Placement): void {
  if (!needsPolicy(placement)) return;
  const { labels, networks, hasResolver } = placement;
  checkPolicySize(labels, labels);
  const other = networks.find(({ driver }) => driver !== "null" && !canEnforceOn(driver));
  if (other !== undefined) {
    const found = `network ${other.name} has the driver ${other.driver}`;
    throw new EngineError("invalid", `cannot enforce network policy: ${found}, expected bridge or overlay`);
  }
  if (!hasResolver && acceptedPolicy(labels).to?.some(({ peer }) => peer.kind === "dns")) {
    const reason =
      "DNS names need Weft's resolver, which the default bridge lacks. Use a network that you have created";
    throw new EngineError("invalid", `cannot enforce ${policyLabels.to}: ${reason}`);
  }
}
