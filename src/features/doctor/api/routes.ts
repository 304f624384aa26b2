import type { RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import type { Doctor } from "../doctor.ts";
import type { doctorOperations } from "./contract.ts";
import type { linkOperations } from "./links-contract.ts";

type Modules = RouteModules & { readonly doctor: Doctor };
const { jsonRoute } = contractRoutes<typeof doctorOperations & typeof linkOperations, Modules>();

/**
 * Weft's own API for `weft doctor` and the dashboard. With `check`, which can be given several times, only these checks
 * are made.
 */
export const doctorRoutes: readonly RouteFor<Modules>[] = [
  jsonRoute("GET /weft/doctor", async ({ query, gone }, { doctor }) => {
    const only = query.all("check");
    const measures = query.text("measure") === "" || query.flag("measure");
    if (!query.flag("allNodes")) return await doctor.examineHost({ only, measures }, gone);
    return await doctor.examineSwarm({ only, measures, isThorough: !query.flag("quick") }, gone);
  }),
  jsonRoute("GET /weft/doctor/production", async (call, { doctor }) => await doctor.examineProduction(call.gone)),
  jsonRoute("GET /weft/links", async (call, { doctor }) => await doctor.examineLinks(call.gone)),
  jsonRoute("GET /weft/doctor/path", async ({ query, gone }, { doctor }) => {
    const [from, to] = [query.text("from"), query.text("to")];
    if (from === "" || to === "") throw invalid("from and to must name two containers");
    const port = checkedPort(query.integer("port"));
    return await doctor.examinePath({ from, to, port, allCallers: query.flag("allCallers") }, gone);
  }),
  jsonRoute("GET /weft/doctor/service", async ({ query, gone }, { doctor }) => {
    const service = query.text("service");
    if (service === "") throw invalid("service must name a service");
    return await doctor.examineService({ service, port: checkedPort(query.integer("port")) }, gone);
  }),
  jsonRoute("GET /weft/doctor/network", async ({ query, gone }, { doctor }) => {
    const network = query.text("network");
    if (network === "") throw invalid("network must name a network");
    return await doctor.examineNetwork(network, gone);
  }),
];

function checkedPort(port: number | undefined): number | undefined {
  if (port !== undefined && (port < 1 || port > 65535)) throw invalid(`invalid port ${port}: it must be 1 to 65535`);
  return port;
}
