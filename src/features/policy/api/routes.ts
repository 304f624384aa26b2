import { parseRule, type Target } from "../../../core/network/mod.ts";
import type { Call, RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import type { PolicyControl } from "../control.ts";
import { flowJson } from "../flow-log/mod.ts";
import { networkLabelsBody, policyModeBody } from "./bodies.ts";
import type { policyOperations } from "./contract.ts";

type Modules = RouteModules & { readonly policy: PolicyControl };
const { jsonRoute } = contractRoutes<typeof policyOperations, Modules>();

/** The time for which the list has refusals, unless the request says otherwise. */
const recentMs = 3_600_000;

/** Weft's own API for `weft policy`. Posting to `suggestion` applies it. */
export const policyRoutes: readonly RouteFor<Modules>[] = [
  jsonRoute("GET /weft/policy", list),
  jsonRoute("POST /weft/policy/network", labelNetwork),
  jsonRoute("GET /weft/policy/status", status),
  jsonRoute("GET /weft/policy/check", check),
  jsonRoute("POST /weft/policy/mode", setMode),
  jsonRoute("GET /weft/policy/suggestion", suggest),
  jsonRoute("POST /weft/policy/suggestion", applySuggestion),
];

async function list({ query, gone }: Call, { policy, clock }: Modules) {
  const sinceMs = query.timeMs("since") ?? clock.wall().getTime() - recentMs;
  const report = await policy.list({ name: query.text("name"), sinceMs }, gone);
  return { ...report, entries: report.entries.map((one) => ({ ...one, refusals: one.refusals.map(flowJson) })) };
}

async function labelNetwork(call: Call, { policy }: Modules) {
  return await policy.labelNetwork(decodeBody(networkLabelsBody, await call.json(), "policy request"), call.gone);
}

async function status({ gone }: Call, { policy }: Modules) {
  return { nodes: await policy.status(gone) };
}

async function check({ query }: Call, { policy }: Modules) {
  return await policy.check({ from: query.text("from"), to: query.text("to"), target: targetOf(query.text("port")) });
}

function targetOf(port: string): Target {
  try {
    const { ports } = parseRule(`any:${port}`);
    if (ports?.protocol === "icmp") return ports;
    if (ports !== undefined && ports.first === ports.last) return { protocol: ports.protocol, port: ports.first };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw invalid(`invalid port ${JSON.stringify(port)}: expected one such as 80, 53/udp or icmp`);
}

async function setMode(call: Call, { policy }: Modules) {
  const { name, isNetwork, mode } = decodeBody(policyModeBody, await call.json(), "policy request");
  if (mode !== "audit" && mode !== "enforce")
    throw invalid(`invalid mode ${JSON.stringify(mode)}: expected audit or enforce`);
  const report = await policy.setMode({ kind: isNetwork ? "network" : "stack-or-service", name }, mode, call.gone);
  return { ...report, skippedJobs: [] };
}

function suggest({ query, gone }: Call, { policy }: Modules) {
  return policy.suggest(query.text("name"), query.timeMs("since") ?? 0, gone);
}

async function applySuggestion(call: Call, modules: Modules) {
  const suggestion = await suggest(call, modules);
  return { ...suggestion, applied: { ...(await modules.policy.apply(suggestion, call.gone)), skippedJobs: [] } };
}
