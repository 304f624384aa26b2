import { drained } from "../../../lib/api/backpressure.ts";
import type { Call, Reply, RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import { type FollowReport, followLookups, readFailedLookups } from "../mod.ts";
import type { lookupOperations } from "./contract.ts";

const { jsonLine, jsonRoute, streamRoute } = contractRoutes<typeof lookupOperations, RouteModules>();

/** Weft's own API for `weft lookups`. */
export const lookupsRoutes: readonly RouteFor<RouteModules>[] = [
  jsonRoute("GET /weft/lookups", listFailures),
  streamRoute("GET /weft/lookups/live", { handle: followQueries }),
];

async function listFailures({ query, gone }: Call, modules: RouteModules) {
  const term = query.text("service");
  const serviceId = term === "" ? "" : (await modules.swarm.control().findService(term)).id;

  const { failures, missingNodes } = await readFailedLookups(modules, serviceId, gone);
  return { failures, missingNodes };
}

async function followQueries({ query, gone }: Call, modules: RouteModules): Promise<Reply> {
  const term = query.text("service");
  if (term === "") throw invalid("the parameter service is missing");
  const { id: serviceId } = await modules.swarm.control().findService(term);

  return {
    kind: "stream",
    contentType: "application/json",
    run: async (out) => {
      const publish = async (report: FollowReport) => {
        if (!out.write(jsonLine("GET /weft/lookups/live", report))) await drained(out);
      };
      try {
        await followLookups(modules, { serviceId, publish }, gone);
      } catch (error) {
        if (!gone.aborted) throw error;
      }
    },
  };
}
