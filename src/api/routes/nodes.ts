import { EngineError } from "../../base/errors.ts";
import { type Call, empty, json, type Reply, type Route } from "../call.ts";
import { invalid } from "../errors.ts";
import { Filters } from "../filters.ts";
import type { ApiModules } from "../modules.ts";
import { parseNodeSpec, parseObjectVersion } from "../parse/swarm.ts";
import { nodeJson, roleName } from "../shapes/swarm.ts";

export const nodeRoutes: readonly Route[] = [
  { method: "GET", path: "/nodes", handle: list },
  { method: "GET", path: "/nodes/{id}", handle: inspect },
  { method: "POST", path: "/nodes/{id}/update", handle: update },
  { method: "DELETE", path: "/nodes/{id}", handle: remove },
];

async function list(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), [
    "id",
    "label",
    "membership",
    "name",
    "node.label",
    "role",
  ]);
  refuseOthers(filters, "role", ["worker", "manager"]);
  refuseOthers(filters, "membership", ["accepted", "pending"]);
  await modules.swarm.checkRecords(call.gone);
  const nodes = (await modules.swarm.nodes()).filter((node) => {
    const hostname = node.description?.hostname ?? "";
    return (
      filters.prefix("id", node.id) &&
      filters.any("name", (wanted) => hostname.startsWith(wanted)) &&
      filters.exact("role", roleName(node.role)) &&
      filters.any("membership", (wanted) => wanted === "accepted") &&
      filters.labels(node.description?.engine?.labels ?? {}) &&
      filters.labels(node.spec?.annotations?.labels ?? {}, "node.label")
    );
  });
  return json(nodes.map(nodeJson));
}

async function inspect(call: Call, modules: ApiModules): Promise<Reply> {
  const term = call.params["id"] ?? "";
  const { nodeId, lostAddress, controlAvailable } = modules.swarm.info();
  // `docker swarm join-token` prints the address from this response, and the API has no warnings.
  if (controlAvailable && term === nodeId && lostAddress !== undefined) {
    throw new EngineError("unavailable", `no node can join this manager: ${lostAddress.what}: ${lostAddress.remedy}`);
  }
  await modules.swarm.checkRecords(call.gone);
  return json(nodeJson(await modules.swarm.findNode(term)));
}

async function update(call: Call, modules: ApiModules): Promise<Reply> {
  const spec = parseNodeSpec(await call.json());
  const version = parseObjectVersion("node", call.query.text("version"));
  const node = await modules.swarm.findNode(call.params["id"] ?? "");
  await modules.swarm.updateNode(node.id, version, spec);
  return empty(200);
}

async function remove(call: Call, modules: ApiModules): Promise<Reply> {
  const node = await modules.swarm.findNode(call.params["id"] ?? "");
  await modules.swarm.removeNode(node.id, call.query.flag("force"));
  return empty(200);
}

/** compat: */
function refuseOthers(filters: Filters, name: string, known: readonly string[]): void {
  for (const value of filters.get(name)) {
    if (!known.includes(value.toLowerCase())) throw invalid(`Invalid ${name} filter: '${value}'`);
  }
}
