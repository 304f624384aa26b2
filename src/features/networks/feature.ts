import { hostname } from "node:os";
import { NetworkCalls } from "../../lib/wire/gen/node_networks_pb.ts";
import type { Feature } from "../../swarm/feature/mod.ts";
import { provide } from "../../swarm/shared/mod.ts";
import { networksRoutes } from "./api/routes.ts";
import { type NetworkViews, networkHandlers, openNetworkViews } from "./views.ts";

export const networksFeature: Feature<{ readonly networkViews: NetworkViews }> = {
  start: ({ networks, swarm, network, clock }) => ({
    networkViews: openNetworkViews({ hostname: hostname(), networks, swarm, reader: network.reader, clock }),
  }),
  calls({ networkOpened }, started) {
    const containers = async () => (await started).containers.list();
    return provide(
      NetworkCalls,
      networkOpened.then(({ reader }) => networkHandlers(reader, containers)),
    );
  },
  routes: networksRoutes,
};
