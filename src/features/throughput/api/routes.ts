import type { RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import { measureThroughput } from "../mod.ts";
import type { throughputOperations } from "./contract.ts";

const { jsonRoute } = contractRoutes<typeof throughputOperations, RouteModules>();

/** Weft's own API for `weft throughput`. It is a POST, because it loads the link. */
export const throughputRoutes: readonly RouteFor<RouteModules>[] = [
  jsonRoute("POST /weft/throughput", async ({ query, gone }, { swarm, networks }) => {
    const request = {
      from: query.text("from"),
      to: query.text("to"),
      network: query.text("network"),
      seconds: query.integer("seconds"),
      port: query.integer("port"),
    };
    return await measureThroughput(request, { swarm, networks }, gone);
  }),
];
