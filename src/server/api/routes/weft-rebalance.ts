import type { Call } from "../../../lib/api/call.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { rebalanceBody } from "../contract/bodies.ts";
import type { ApiModules, Route } from "../modules.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft rebalance`. */
export const weftRebalanceRoutes: readonly Route[] = [jsonRoute("POST /weft/rebalance", rebalance)];

async function rebalance(call: Call, { swarm }: ApiModules) {
  const control = swarm.control();
  const { services, dryRun } = decodeBody(rebalanceBody, await call.json(), "rebalance request");
  return await control.rebalance(services, dryRun);
}
