import { decodeBody } from "../../../lib/api/go-json.ts";
import { underlayBody } from "../contract/bodies.ts";
import type { Route } from "../modules.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft underlay`. */
export const weftUnderlayRoutes: readonly Route[] = [
  jsonRoute("GET /weft/underlay", async (_call, { swarm }) => await swarm.underlay.status()),
  jsonRoute("POST /weft/underlay/enable", async (call, { swarm }) => {
    await swarm.underlay.enable(decodeBody(underlayBody, await call.json(), "underlay settings"));
    return {};
  }),
  jsonRoute("POST /weft/underlay/disable", async (_call, { swarm }) => {
    await swarm.underlay.disable();
    return {};
  }),
];
