import { LookupCalls } from "../../lib/wire/gen/node_lookups_pb.ts";
import type { Feature } from "../../swarm/feature/mod.ts";
import { provide } from "../../swarm/shared/mod.ts";
import { lookupsRoutes } from "./api/routes.ts";
import { lookupHandlers } from "./node-calls.ts";

export const lookupsFeature: Feature = {
  calls: ({ networkOpened }) =>
    provide(
      LookupCalls,
      networkOpened.then(({ queries }) => lookupHandlers(queries)),
    ),
  routes: lookupsRoutes,
};
