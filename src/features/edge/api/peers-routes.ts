import { nameBody } from "../../../lib/api/bodies.ts";
import type { RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import type { EdgeApi } from "../edge.ts";
import { addPeerBody } from "./bodies.ts";
import type { peerOperations } from "./peers-contract.ts";

type Modules = RouteModules & { readonly edge: EdgeApi };
const { jsonRoute } = contractRoutes<typeof peerOperations, Modules>();

/** Weft's own API for `weft peer`. Only managers serve it. */
export const peerRoutes: readonly RouteFor<Modules>[] = [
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
