import { decodeBody } from "../../../lib/api/go-json.ts";
import { addPeerBody, nameBody } from "../../../server/api/contract/bodies.ts";
import type { Route } from "../../../server/api/modules.ts";
import { jsonRoute } from "../../../lib/api/contract-routes.ts";

/** Weft's own API for `weft peer`. Only managers serve it. */
export const weftPeerRoutes: readonly Route[] = [
  jsonRoute("GET /weft/peers", async (call, { swarm, edge }) => {
    await swarm.checkRecords(call.gone);
    return await edge.peers.list(call.gone);
  }),
  jsonRoute(
    "POST /weft/peers",
    async (call, { edge }) => await edge.peers.add(decodeBody(addPeerBody, await call.json(), "peer"), call.signal),
  ),
  jsonRoute("POST /weft/peers/remove", async (call, { edge }) => {
    const { name } = decodeBody(nameBody, await call.json(), "peer");
    return { unconfirmed: await edge.peers.remove(name, call.signal) };
  }),
];
