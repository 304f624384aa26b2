import type { RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import { readProgress, updateNetwork } from "../mod.ts";
import type { NetworkViews } from "../views.ts";
import { networkUpdateBody } from "./bodies.ts";
import type { networkOperations } from "./contract.ts";

type Modules = RouteModules & { readonly networkViews: NetworkViews };
const { jsonRoute } = contractRoutes<typeof networkOperations, Modules>();

/** Weft's own API for `weft network` and the dashboard. */
export const networksRoutes: readonly RouteFor<Modules>[] = [
  jsonRoute("GET /weft/networks", ({ gone }, { networkViews }) => networkViews.list(gone)),
  jsonRoute("GET /weft/network", ({ query, gone }, { networkViews }) =>
    networkViews.inspect(required(query.text("network")), gone),
  ),
  jsonRoute("POST /weft/network/update", async (call, modules) => {
    const update = decodeBody(networkUpdateBody, checkListSizes(await call.json()), "network update");
    return await updateNetwork(modules, { ...update, network: required(update.network) }, call.gone);
  }),
  jsonRoute("GET /weft/network/progress", ({ query, gone }, modules) =>
    readProgress(modules, required(query.text("network")), gone),
  ),
  jsonRoute("GET /weft/remote-containers", ({ gone }, { networkViews }) => networkViews.remoteContainers(gone)),
];

function required(network: string): string {
  if (network === "") throw invalid("network must name a network");
  return network;
}
