import * as z from "zod";
import { parseRule, type Target } from "../../network/mod.ts";
import { type Call, type Handler, json, type Reply, type Route } from "../call.ts";
import { invalid } from "../errors.ts";
import type { ApiModules } from "../modules.ts";
import { decodeBody } from "../parse/go-json.ts";
import { flowJson } from "../shapes/flow.ts";

const modeBody = z.object({ name: z.string(), isNetwork: z.boolean(), mode: z.string() });
const nameBody = z.object({ name: z.string() });
const networkBody = nameBody.extend({
  add: z.record(z.string(), z.string()).default({}),
  remove: z.array(z.string()).default([]),
});

/** The time for which the list has refusals, unless the request says otherwise. */
const recentMs = 3_600_000;

/** Weft's own API for `weft policy`. Posting to `suggestion` applies it. */
export const weftPolicyRoutes: readonly Route[] = [
  { method: "GET", path: "/weft/policy", handle: list },
  { method: "POST", path: "/weft/policy/network", handle: labelNetwork },
  { method: "POST", path: "/weft/policy/lock", handle: lockHandler({ isLocked: true }) },
  { method: "POST", path: "/weft/policy/unlock", handle: lockHandler({ isLocked: false }) },
  { method: "GET", path: "/weft/policy/status", handle: status },
  { method: "GET", path: "/weft/policy/check", handle: check },
  { method: "POST", path: "/weft/policy/mode", handle: setMode },
  {
    method: "GET",
    path: "/weft/policy/suggestion",
    handle: async (call, modules) => json(await suggest(call, modules)),
  },
  { method: "POST", path: "/weft/policy/suggestion", handle: applySuggestion },
];

async function list({ query, gone }: Call, { policy, clock }: ApiModules): Promise<Reply> {
  const sinceMs = query.timeMs("since") ?? clock.wall().getTime() - recentMs;
  const report = await policy.list({ name: query.text("name"), sinceMs }, gone);
  return json({ ...report, entries: report.entries.map((one) => ({ ...one, refusals: one.refusals.map(flowJson) })) });
}

async function labelNetwork(call: Call, { policy }: ApiModules): Promise<Reply> {
  return json(await policy.labelNetwork(decodeBody(networkBody, await call.json(), "policy request"), call.gone));
}

function lockHandler({ isLocked }: { readonly isLocked: boolean }): Handler {
  return async (call, { policy }) => {
    const { name } = decodeBody(nameBody, await call.json(), "policy request");
    return json(await policy.setLock({ name, isLocked }));
  };
}

async function status({ gone }: Call, { policy }: ApiModules): Promise<Reply> {
  return json({ nodes: await policy.status(gone) });
}

async function check({ query }: Call, { policy }: ApiModules): Promise<Reply> {
  return json(
    await policy.check({ from: query.text("from"), to: query.text("to"), target: targetOf(query.text("port")) }),
  );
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

async function setMode(call: Call, { policy }: ApiModules): Promise<Reply> {
  const { name, isNetwork, mode } = decodeBody(modeBody, await call.json(), "policy request");
  if (mode !== "audit" && mode !== "enforce")
    throw invalid(`invalid mode ${JSON.stringify(mode)}: expected audit or enforce`);
  return json(await policy.setMode({ kind: isNetwork ? "network" : "stack-or-service", name }, mode, call.gone));
}

function suggest({ query, gone }: Call, { policy }: ApiModules) {
  return policy.suggest(query.text("name"), query.timeMs("since") ?? 0, gone);
}

async function applySuggestion(call: Call, modules: ApiModules): Promise<Reply> {
  const suggestion = await suggest(call, modules);
  return json({ ...suggestion, applied: await modules.policy.apply(suggestion, call.gone) });
}
