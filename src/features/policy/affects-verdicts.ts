import { isDeepStrictEqual } from "node:util";
import {
  acceptedPolicy,
  hasPolicy,
  identityKeys,
  type Labels,
  peerKeys,
  policyLabelsIn,
} from "../../core/network/mod.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { indexOf, isOneOff, workloadIn } from "../../swarm/shared/mod.ts";
import type { WorkloadSources } from "./workloads.ts";

const anyRule = "any rule";

/** The keys of the labels that the rules name, and `anyRule` if there is a rule. */
function ruleKeysOf(labels: Labels): readonly string[] {
  if (!hasPolicy(labels)) return [];
  // Long lists of addresses are not worth parsing.
  if (!Object.values(labels).some((text) => text.includes("label:"))) return [anyRule];
  const { from = [], to = [] } = acceptedPolicy(labels);
  return [anyRule, ...[...from, ...to].flatMap(({ peer }) => peerKeys(peer, undefined, () => false))];
}

const servicesByRule = indexOf("service", ({ spec }) =>
  isOneOff(spec?.annotations) ? [] : ruleKeysOf(policyLabelsIn(spec?.annotations?.labels ?? {})),
);

/**
 * Whether an update has changed a service's rules, or a label by which a rule names it. A manager does not know the rules
 * of plain containers on other nodes.
 */
export function affectsVerdicts(sources: WorkloadSources, before: Service, after: Service): boolean {
  if (isDeepStrictEqual(before.spec?.annotations?.labels, after.spec?.annotations?.labels)) return false;
  const view = sources.swarm.control().view();
  const [old, next] = [workloadIn(view, before), workloadIn(view, after)];
  if (!isDeepStrictEqual(old.labels, next.labels)) return true;
  const changed = new Set(identityKeys(old.identity)).symmetricDifference(new Set(identityKeys(next.identity)));
  const isMoved = old.identity.stack !== next.identity.stack;
  const keys = isMoved ? [anyRule] : [...changed];
  if (keys.some((key) => view.find(servicesByRule, key, 1).length > 0)) return true;

  return [...next.networks, ...sources.host.containers()].some(({ labels }) =>
    ruleKeysOf(labels).some((key) => keys.includes(key)),
  );
}
