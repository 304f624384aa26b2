import * as z from "zod";
import { type Call, json, type Reply, type Route } from "../call.ts";
import type { ApiModules } from "../modules.ts";
import { decodeBody } from "../parse/go-json.ts";

const rebalanceBody = z.object({ services: z.array(z.string()), dryRun: z.boolean() });

/** Weft's own API for `weft rebalance`. */
export const weftRebalanceRoutes: readonly Route[] = [{ method: "POST", path: "/weft/rebalance", handle: rebalance }];

async function rebalance(call: Call, { swarm }: ApiModules): Promise<Reply> {
  const control = swarm.control();
  const { services, dryRun } = decodeBody(rebalanceBody, await call.json(), "rebalance request");
  return json(await control.rebalance(services, dryRun));
}
