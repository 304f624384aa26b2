import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { Filters } from "../filters.ts";
import { ShapedList } from "../json-response.ts";
import type { ApiModules, Route } from "../modules.ts";
import { acceptLabels } from "../parse/labels.ts";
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
  return json(new ShapedList(nodes, nodeJson));
}

async function inspect(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.swarm.checkRecords(call.gone);
  const node = await modules.swarm.findNode(call.params["id"] ?? "");
  const { nodeId, lostAddress } = modules.swarm.info();
  const { status, managerStatus } = node;
  if (node.id !== nodeId || lostAddress === undefined || status === undefined || managerStatus === undefined) {
    return json(nodeJson(node));
  }
  // `docker swarm join-token` prints this address. An error would also stop `docker node update` and `docker node ps`.
  const message = `${lostAddress.what}: ${lostAddress.remedy}`;
  return json(nodeJson({ ...node, status: { ...status, message }, managerStatus: { ...managerStatus, addr: "" } }));
}

async function update(call: Call, modules: ApiModules): Promise<Reply> {
  const body = await call.json();
  const spec = parseNodeSpec(body);
  const version = parseObjectVersion("node", call.query.text("version"));
  const node = await modules.swarm.findNode(call.params["id"] ?? "");
  checkListSizes(body, () => nodeJson(node)["Spec"]);
  const accepted = acceptLabels(spec, { object: "node", stored: node.spec });
  await modules.swarm.updateNode(node.id, version, accepted);
  return empty(200);
}

async function remove(call: Call, modules: ApiModules): Promise<Reply> {
  const force = call.query.flag("force");
  const node = await modules.swarm.findNode(call.params["id"] ?? "", force ? "forced-removal" : "removal");
  await modules.swarm.removeNode(node.id, force);
  return empty(200);
}

/** compat: */
function refuseOthers(filters: Filters, name: string, known: readonly string[]): void {
  for (const value of filters.get(name)) {
    if (!known.includes(value.toLowerCase())) throw invalid(`Invalid ${name} filter: '${value}'`);
  }
}
