import { measureThroughput } from "../../../features/throughput/mod.ts";
import type { Route } from "../modules.ts";
import { jsonRoute } from "./contract-route.ts";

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
