import * as z from "zod";
import type { ContainerRecord } from "../../../core/engine/mod.ts";
import { checkWeftNames, hasMulticast, type Network, predefinedNames } from "../../../core/network/mod.ts";
import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { decodeBody, flag, text } from "../../../lib/api/go-json.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import { EngineError, hasCode, invalid } from "../../../lib/base/errors.ts";
import { unsupportedNodesWarning } from "../../../swarm/shared/mod.ts";
import { Filters } from "../filters.ts";
import { ShapedList } from "../json-response.ts";
import type { ApiModules, Route } from "../modules.ts";
import { endpointBody, parseEndpoint } from "../parse/endpoints.ts";
import { parseNetwork } from "../parse/network.ts";
import { pruneBoundary } from "../parse/until.ts";
import { networkEncryption } from "../shapes/encryption.ts";
import { type NetworkView, networkJson } from "../shapes/network.ts";
import { parseBoolParameter } from "./bool-parameter.ts";
import { publishPrune } from "./container-event.ts";
import { networkStatus } from "./network-status.ts";

export const networkRoutes: readonly Route[] = [
  { method: "GET", path: "/networks", handle: list },
  { method: "GET", path: "/networks/", handle: list },
  { method: "POST", path: "/networks/create", handle: create },
  { method: "POST", path: "/networks/prune", handle: prune },
  { method: "GET", path: "/networks/{id}", handle: inspect },
  { method: "POST", path: "/networks/{id}/connect", handle: connect },
  { method: "POST", path: "/networks/{id}/disconnect", handle: disconnect },
  { method: "DELETE", path: "/networks/{id}", handle: remove },
];

const connectBody = z.object({ Container: text, EndpointConfig: endpointBody });
const disconnectBody = z.object({ Container: text, Force: flag });

async function list(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), [
    "dangling",
    "driver",
    "id",
    "label",
    "label!",
    "name",
    "scope",
    "type",
  ]);
  const dangling = filters.truth("dangling");
  for (const type of filters.get("type")) {
    if (type !== "custom" && type !== "builtin") throw invalid(`invalid filter: 'type'='${type}'`);
  }
  // Compose looks for an external network with a filter. The whole list has only those in use here, as on Docker.
  const isLookup = filters.get("name").length > 0 || filters.get("id").length > 0;
  const known = [...(await modules.networks.list()), ...(isLookup ? modules.networks.attachableElsewhere() : [])];
  const networks = known.filter(
    (network) =>
      filters.match("id", network.id) &&
      filters.match("name", network.spec.name) &&
      filters.exact("driver", network.spec.driver) &&
      filters.exact("scope", network.scope) &&
      filters.labels(network.spec.labels) &&
      filters.exact("type", isBuiltin(network) ? "builtin" : "custom") &&
      (dangling === undefined || dangling === isDangling(network, modules)),
  );
  // compat: since 1.28 the members are only shown when a single network is inspected.
  const hasMembers = call.version < 28;
  return json(
    new ShapedList(networks, (network) => networkJson(network, hasMembers ? viewOf(network, modules) : undefined)),
  );
}

async function inspect(call: Call, modules: ApiModules): Promise<Reply> {
  const term = call.params["id"] ?? "";
  const scope = call.query.text("scope");
  // compat: the CLI uses this scope to find a service's networks.
  const network = await (scope === "swarm" ? modules.networks.findInSwarm(term) : modules.networks.find(term));
  if (scope !== "" && network.scope !== scope) throw new EngineError("not-found", `network ${term} not found`);
  const isVerbose = parseBoolParameter(call, "verbose");
  return json(
    networkJson(
      network,
      {
        ...viewOf(network, modules),
        encryption: await encryptionOf(network, modules),
        status: call.version < 52 ? undefined : await networkStatus(network, modules),
        ...(isVerbose ? { serviceTasks: modules.networks.serviceTasks(network.id) } : {}),
      },
      call.version,
    ),
  );
}

function viewOf({ id }: Network, { networks }: ApiModules): NetworkView {
  return { members: networks.endpoints(id), peers: networks.peers(id) };
}

/**
 * Reads the state of the encryption. It is only called for networks that may be encrypted, because it asks the kernel.
 */
async function encryptionOf(network: Network, modules: ApiModules): Promise<NetworkView["encryption"]> {
  if (network.spec.driver !== "overlay" || network.spec.options["encrypted"] === undefined) return undefined;
  return networkEncryption(await modules.networks.encryption(), network.id);
}

async function create(call: Call, modules: ApiModules): Promise<Reply> {
  const spec = parseNetwork(checkListSizes(await call.json()), call.version);
  checkWeftNames(spec);
  const made = await modules.networks.create(spec, call.signal);
  const nodes =
    hasMulticast(made.network.spec) && modules.swarm.info().controlAvailable ? await modules.swarm.nodes() : [];
  const warning = unsupportedNodesWarning(nodes, "multicast and broadcast from containers there stay on their host");
  return json({ Id: made.network.id, Warning: [made.warning, warning ?? ""].join("\n").trim() }, 201);
}

async function remove(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.networks.remove(call.params["id"] ?? "", call.signal);
  return empty();
}

async function connect(call: Call, modules: ApiModules): Promise<Reply> {
  const body = decodeBody(connectBody, checkListSizes(await call.json()));
  const term = await networkTerm(call.params["id"] ?? "", modules);
  const request = parseEndpoint(term, body.EndpointConfig);
  await modules.containers.connect(findContainer(body.Container, modules).id, request, call.signal);
  return empty(200);
}

async function disconnect(call: Call, modules: ApiModules): Promise<Reply> {
  const body = decodeBody(disconnectBody, await call.json());
  const typed = call.params["id"] ?? "";
  try {
    const member = await findMember(body, typed, modules);
    await modules.containers.disconnect(member.id, typed, body.Force, call.signal);
  } catch (error) {
    if (!body.Force || !(await disconnectEndpoint(body.Container, { typed, modules }, call.signal))) throw error;
  }
  return empty(200);
}

/**
 * compat: before Ansible removes a network, it disconnects by force every name that `inspect` has listed. A task may
 * have gone since. The node's own endpoints and those of gateways go with the network, and are needed until then.
 * @returns false if the name is a container's, or unknown.
 */
async function disconnectEndpoint(
  name: string,
  { typed, modules }: { readonly typed: string; readonly modules: ApiModules },
  signal: AbortSignal,
): Promise<boolean> {
  const { networks } = modules;
  const network = await networks.find(typed).catch(() => undefined);
  if (network === undefined) return false;
  if (await networks.disconnectGateway(network, name, signal)) return true;

  const member = networks.endpoints(network.id).find((one) => one.name === name);
  if (member === undefined) return networks.hasLeft(network.id, name);
  // With a cluster store, the containers of other hosts are listed too.
  return network.scope !== "global" && !modules.containers.list().some(({ id }) => id === member.key);
}

async function prune(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), ["label", "label!", "until"]);
  const until = pruneBoundary(filters, modules.clock.wall(), call.version).getTime();
  const names = await modules.networks.prune(
    (network) => filters.labels(network.spec.labels) && Date.parse(network.createdAt) <= until,
    call.signal,
  );
  publishPrune(modules, "network", 0);
  return json({ NetworksDeleted: names.length === 0 ? null : names });
}

/** Returns the network's name, so that a container's record has no abbreviated id. */
async function networkTerm(term: string, modules: ApiModules): Promise<string> {
  try {
    return (await modules.networks.find(term)).spec.name;
  } catch (error) {
    // A worker only learns of an attachable swarm network when it asks the manager for an attachment.
    if (hasCode(error, "not-found") && modules.swarm.info().state === "active") return term;
    throw error;
  }
}

function findContainer(term: string, modules: ApiModules): ContainerRecord {
  if (term === "") throw invalid('invalid name or ID supplied: ""');
  return modules.containers.find(term);
}

/** compat: with `force` the error names an unknown network, or else an endpoint, instead of the container. */
async function findMember(
  { Container: term, Force: force }: z.output<typeof disconnectBody>,
  network: string,
  modules: ApiModules,
): Promise<ContainerRecord> {
  try {
    return findContainer(term, modules);
  } catch (error) {
    if (!force || !hasCode(error, "not-found")) throw error;
    await networkTerm(network, modules);
    throw new EngineError("not-found", `endpoint ${term} not found`, { cause: error });
  }
}

function isBuiltin(network: Network): boolean {
  return predefinedNames.has(network.spec.name);
}

function isDangling(network: Network, modules: ApiModules): boolean {
  return !isBuiltin(network) && modules.networks.endpoints(network.id).length === 0;
}
