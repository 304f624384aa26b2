import type { Call, RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { splice } from "../../../lib/base/splice.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import type { EdgeApi } from "../edge.ts";
import type { forwardOperations } from "./forward-contract.ts";

type Modules = RouteModules & { readonly edge: EdgeApi };
const { jsonRoute, streamRoute } = contractRoutes<typeof forwardOperations, Modules>();

/** Weft's own API for `weft forward`. GET finds the container, and each POST carries one TCP connection to it. */
export const forwardRoutes: readonly RouteFor<Modules>[] = [
  jsonRoute("GET /weft/forward", async (call, { edge }) => await edge.locate(termOf(call), call.gone)),
  streamRoute("POST /weft/forward", {
    hijack: async (call, { edge }, accept) => {
      const port = call.query.integer("port") ?? 0;
      if (port < 1 || port > 65535) throw invalid(`invalid port ${port}: it must be 1 to 65535`);
      const target = await edge.locate(termOf(call), call.gone);
      const socket = await edge.connect({ target, port }, call.gone);
      const { stream, closed } = accept(true);
      splice(stream, socket);
      await closed;
      return undefined;
    },
  }),
];

function termOf({ query }: Call): string {
  const term = query.text("target");
  if (term === "" || term.length > 1000) throw invalid("target must name a service or container");
  return term;
}
