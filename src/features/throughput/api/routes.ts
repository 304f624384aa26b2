import { measureThroughput } from "../mod.ts";
import type { Route } from "../../../server/api/modules.ts";
import { jsonRoute } from "../../../lib/api/contract-routes.ts";

/** Weft's own API for `weft throughput`. It is a POST, because it loads the link. */
export const weftThroughputRoutes: readonly Route[] = [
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
