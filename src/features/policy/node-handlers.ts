// A node's side of managers' calls about network policy.

import * as z from "zod";
import {
  fullServiceName,
  type HostPolicy,
  isOwnSandbox,
  type Participant,
  workloadSchema,
} from "../../core/network/mod.ts";
import { parseIp } from "../../lib/base/ip.ts";
import type { PolicyCalls } from "../../lib/wire/gen/node_policy_pb.ts";
import type { NodeHandlers } from "../../swarm/shared/mod.ts";

export const participantSchema: z.ZodType<Participant> = workloadSchema.extend({
  networks: z.array(
    z.object({
      id: z.string(),
      name: z.string(),
      labels: z.record(z.string(), z.string()),
      addresses: z.array(z.string().transform(parseIp)),
    }),
  ),
});

/** This host's running containers, without tasks and Weft's own sandboxes. */
export function plainContainersOf(policy: Pick<HostPolicy, "containers">): Participant[] {
  return policy.containers().filter(({ identity }) => identity.kind === "container" && !isOwnSandbox(identity.name));
}

/** A running container by its name, its id, or the name of its compose service as `PROJECT_SERVICE`. */
export function findContainer(policy: Pick<HostPolicy, "containers">, term: string): Participant | undefined {
  const all = policy.containers();
  return (
    all.find(({ containerName }) => containerName === term) ??
    all.find(({ containerId }) => term.length >= 12 && containerId.startsWith(term)) ??
    all.find(({ identity }) => fullServiceName(identity) === term)
  );
}

export function policyHandlers(policy: HostPolicy): NodeHandlers<typeof PolicyCalls> {
  return {
    findParticipant: ({ term }) => ({ participant: findContainer(policy, term) }),
    listParticipants: () => ({ participants: plainContainersOf(policy) }),
    async waitForRules({ digest, networkRules }, signal) {
      await policy.settleNetworks(Object.fromEntries(networkRules.map(({ id, labels }) => [id, labels])), signal);
      await policy.inForce(digest, signal);
      return {};
    },
  };
}
