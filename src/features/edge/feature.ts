import { hostname } from "node:os";
import { join } from "node:path";
import { EdgeCalls } from "../../lib/wire/gen/node_edge_pb.ts";
import type { Feature } from "../../swarm/feature/mod.ts";
import { provide } from "../../swarm/shared/mod.ts";
import { addressRoutes } from "./api/addresses-routes.ts";
import { forwardRoutes } from "./api/forward-routes.ts";
import { peerRoutes } from "./api/peers-routes.ts";
import { type Edge, openEdge } from "./edge.ts";
import { edgeLabelWarnings } from "./label-warnings.ts";
import { edgeSwarmHooks } from "./swarm-hooks.ts";

export const edgeFeature: Feature<object, { readonly edge: Edge }> = {
  async beforeContainers(modules, stack) {
    const { store, seal, clock, random, kernel, swarm, swarmDirectory, network, networks, containers } = modules;
    const base = { store, seal, clock, random };
    const edge = await openEdge({
      ...base,
      kernel,
      swarm,
      swarmDirectory,
      containers,
      networks: network.containers,
      edgeNetworks: network.edge,
      findNetwork: (term) => networks.find(term),
      endpointsOn: (id) => networks.endpoints(id),
      runDirectory: join(modules.config().execRoot, "wireguard"),
      hostname: hostname(),
      log: modules.logOf("edge"),
    });
    return { edge: stack.use(edge) };
  },
  swarmHooks: () => edgeSwarmHooks,
  calls: (_host, started) =>
    provide(
      EdgeCalls,
      started.then(({ edge }) => edge.handlers),
    ),
  sandboxIds: ({ edge }) => edge.sandboxIds(),
  beforeShutdown: ({ edge }) => edge.leave(),
  routes: [...addressRoutes, ...forwardRoutes, ...peerRoutes],
  serviceWarnings: async ({ after }, { swarm }) =>
    edgeLabelWarnings(after.spec?.annotations?.labels ?? {}, await swarm.nodes()),
};
