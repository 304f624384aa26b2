import { containerWorkload, openingAttributes } from "../../core/network/mod.ts";
import { PolicyCalls } from "../../lib/wire/gen/node_policy_pb.ts";
import type { Feature } from "../../swarm/feature/mod.ts";
import { provide } from "../../swarm/shared/mod.ts";
import { policyRoutes } from "./api/routes.ts";
import { ComposeServices } from "./compose-services.ts";
import { PolicyControl } from "./control.ts";
import type { Flows } from "./flow-log/mod.ts";
import { policyHandlers } from "./node-handlers.ts";
import { policySwarmHooks } from "./swarm-hooks.ts";

export const policyFeature: Feature<
  { readonly policy: PolicyControl; readonly composeServices: ComposeServices },
  { readonly flows: Flows }
> = {
  start: ({ store, seal, network, swarm, networks, containers, flows }) => ({
    policy: new PolicyControl({ host: network.policy, swarm, networks, containers, flows }),
    composeServices: new ComposeServices({ store, seal, containers }),
  }),
  swarmHooks: () => policySwarmHooks,
  calls: ({ networkOpened }) =>
    provide(
      PolicyCalls,
      networkOpened.then(({ policy }) => policyHandlers(policy)),
    ),
  routes: policyRoutes,

  async admitContainer({ name, labels, networks }, { policy, composeServices, containers, publishForContainer }) {
    const former = await composeServices.admit({ labels, networks });
    return async (id) => {
      await composeServices.remember(labels);
      const after = { ...containerWorkload(id, name ?? id.slice(0, 12), labels), networks };
      const { opened, warnings } = await policy.reviewContainer({ after, former });
      if (opened.length > 0) publishForContainer(containers.find(id), "update", openingAttributes(opened));
      return warnings;
    };
  },

  // If an update changes verdicts, its response waits until it is in force.
  async serviceWarnings(change, { policy }, signal) {
    const nodes = change.before === undefined ? [] : await policy.statusAfter(change, signal);
    const behind = nodes.filter(({ state }) => state === "behind");
    return [
      ...behind.map(({ node, reason }) => `node ${node} does not enforce the new rules yet: ${reason}`),
      ...(await policy.serviceWarnings(change)),
    ];
  },
};
