import { parseDisplayName } from "../../../../core/network/mod.ts";
import { drained } from "../../../../lib/api/backpressure.ts";
import type { RouteFor } from "../../../../lib/api/call.ts";
import { type Call, json, type Reply } from "../../../../lib/api/call.ts";
import { contractRoutes } from "../../../../lib/api/contract-routes.ts";
import { invalid } from "../../../../lib/base/errors.ts";
import type { RouteModules } from "../../../../swarm/feature/mod.ts";
import { flowJson } from "../flow-json.ts";
import { type FlowsReport, maxNameLength } from "../mod.ts";
import type { Flows } from "../swarm-flows.ts";
import type { flowsOperations } from "./contract.ts";

type Modules = RouteModules & { readonly flows: Flows };
const { jsonLine, streamRoute } = contractRoutes<typeof flowsOperations, Modules>();

/** Weft's own API for `weft flows`. */
export const flowsRoutes: readonly RouteFor<Modules>[] = [streamRoute("GET /weft/flows", { handle: listFlows })];

async function listFlows({ query, gone }: Call, { flows }: Modules): Promise<Reply> {
  const name = parseDisplayName(query.text("name"));
  if (name.length > maxNameLength)
    throw invalid(`the name has ${name.length} characters, expected at most ${maxNameLength}`);
  const filter = { name, sinceMs: query.timeMs("since") ?? 0, onlyRefused: query.flag("refused") };
  if (!query.flag("follow")) return json(reportJson(await flows.query(filter, gone)));
  return {
    kind: "stream",
    contentType: "application/json",
    run: async (out) => {
      const publish = async (report: FlowsReport) => {
        if (!out.write(jsonLine("GET /weft/flows", reportJson(report)))) await drained(out);
      };
      try {
        await flows.follow(filter, publish, gone);
      } catch (error) {
        if (!gone.aborted) throw error;
      }
    },
  };
}

function reportJson(report: FlowsReport): FlowsReport {
  return { ...report, flows: report.flows.map(flowJson) };
}
