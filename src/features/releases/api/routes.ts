import { pipeline } from "node:stream/promises";
import { parseRegistryAuth } from "../../../core/engine/mod.ts";
import type { Call, Reply, RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { EngineError, hasCode, messageOf } from "../../../lib/base/errors.ts";
import { parseIp } from "../../../lib/base/ip.ts";
import { reachablePorts } from "../../../lib/base/socket-table.ts";
import { countedSeconds } from "../../../lib/release-rules/mod.ts";
import { DoctorCalls } from "../../../lib/wire/gen/node_doctor_pb.ts";
import { VolumeCalls } from "../../../lib/wire/gen/node_volumes_pb.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import { canTakeOverPorts, runsWeft } from "../../../swarm/shared/mod.ts";
import { probeStackPages, readServiceRequests } from "../../http-routing/mod.ts";
import type { deployOperations } from "./contract.ts";

const { jsonRoute, streamRoute } = contractRoutes<typeof deployOperations, RouteModules>();

const measureMs = 20_000;
const describeMs = 5000;
/** A client waits for a minute. */
const pullMs = 50_000;

/** The routes that `weft deploy` needs besides Docker's API. */
export const deployRoutes: readonly RouteFor<RouteModules>[] = [
  jsonRoute("GET /weft/deploy/image", lookUpImage),
  jsonRoute("POST /weft/deploy/pull", pullOnNode),
  jsonRoute("GET /weft/deploy/adoption", listAdoptingNodes),
  jsonRoute("GET /weft/deploy/capabilities", listCapabilities),
  jsonRoute("GET /weft/deploy/pages", ({ query, gone }, modules) =>
    probeStackPages(modules, query.text("stack"), gone),
  ),
  jsonRoute("GET /weft/deploy/requests", listRequests),
  jsonRoute("GET /weft/deploy/ports", listPorts),
  jsonRoute("GET /weft/deploy/volume", measureVolume),
  jsonRoute("GET /weft/deploy/path", checkHostPath),
  streamRoute("POST /weft/deploy/content", { handle: compareContent }),
];

async function lookUpImage({ query, gone }: Call, { swarm, images }: RouteModules) {
  const name = query.text("name");
  const auth = parseRegistryAuth((await swarm.control().registryAuthFor(name))?.reveal());
  const found = await images.distribution(name, auth, gone);
  const member = "member" in found.content ? found.content.member : undefined;
  const { content } =
    member === undefined ? found : await images.distribution(`${name.split("@")[0]}@${member}`, auth, gone);
  if ("member" in content) throw new EngineError("not-found", `the index of ${name} lists no image`);
  const platforms = found.platforms.map(({ os, architecture }) => ({ os, architecture }));
  return { digest: found.digest, volumes: content.volumes, variables: content.env, platforms };
}

async function pullOnNode({ query, gone }: Call, { swarm }: RouteModules) {
  const control = swarm.control();
  const image = query.text("image");
  const { id, nodeId, spec } = await control.findTask(query.text("task"));
  if (spec?.runtime.case !== "container") throw new EngineError("invalid", `task ${id} has no image`);

  const login = await control.registryAuthFor(image);
  const registryAuth = login?.reveal() ?? spec.runtime.value.pullOptions?.registryAuth;
  // With its ports, the node would report a conflict with the task that still runs.
  const runtime = { case: "container", value: { image, pullOptions: { registryAuth } } } as const;
  try {
    const task = { id, nodeId, spec: { runtime } };
    await swarm.nodeClient(VolumeCalls, nodeId).prepareTask({ task }, gone, { timeoutMs: pullMs });
    return {};
  } catch (error) {
    if (!hasCode(error, "not-found")) throw error;
    return { error: messageOf(error) };
  }
}

async function listCapabilities(_call: Call, { swarm }: RouteModules) {
  const canTakeOver = canTakeOverPorts(await swarm.nodes());
  return { capabilities: canTakeOver ? ["one-off", "port-takeover"] : ["one-off"] };
}

async function listAdoptingNodes(_call: Call, { swarm }: RouteModules) {
  return { nodeIds: (await swarm.nodes()).filter(runsWeft).map(({ id }) => id) };
}

function listRequests({ query, gone }: Call, modules: RouteModules) {
  const seconds = Number(query.text("seconds"));
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > countedSeconds) {
    throw new EngineError("invalid", `seconds must be a whole number from 1 to ${countedSeconds}`);
  }
  return readServiceRequests(modules, { service: query.text("service"), seconds }, gone);
}

async function listPorts({ query, gone }: Call, { swarm }: RouteModules) {
  const { nodeId, status } = await swarm.control().findTask(query.text("task"));
  if (status?.runtimeStatus.case !== "container") return { ports: [] };
  const term = status.runtimeStatus.value.containerId;
  const { container } = await swarm.nodeClient(DoctorCalls, nodeId).describe({ term }, gone, { timeoutMs: describeMs });
  const listeners = (container?.listeners ?? []).map(({ address, port }) => ({ address: parseIp(address), port }));
  return { ports: reachablePorts(listeners) };
}

async function measureVolume({ query, gone }: Call, { swarm }: RouteModules) {
  const client = swarm.nodeClient(VolumeCalls, (await swarm.findNode(query.text("node"))).id);
  const { bytes } = await client.measureVolume({ name: query.text("name") }, gone, { timeoutMs: measureMs });
  return { sizeBytes: bytes };
}

async function checkHostPath({ query, gone }: Call, { swarm }: RouteModules) {
  const client = swarm.nodeClient(VolumeCalls, (await swarm.findNode(query.text("node"))).id);
  const { paths } = await client.findEmptyPaths({ paths: [query.text("path")] }, gone);
  return { isEmpty: paths.length > 0 };
}

/** Both directions list all files of a folder, so they are passed on without being parsed. */
async function compareContent({ query, body, gone }: Call, { swarm }: RouteModules): Promise<Reply> {
  const client = swarm.nodeClient(VolumeCalls, (await swarm.findNode(query.text("node"))).id);
  async function* requests() {
    yield { name: query.text("name") };
    for await (const data of body) yield { data };
  }
  const responses = client.compareContent(requests(), gone)[Symbol.asyncIterator]();
  // A failure comes before any data, and becomes the status.
  const first = await responses.next();
  async function* chunks() {
    for (let next = first; !next.done; next = await responses.next()) yield next.value.data;
  }
  return { kind: "stream", contentType: "application/json", run: (out) => pipeline(chunks(), out, { end: false }) };
}
