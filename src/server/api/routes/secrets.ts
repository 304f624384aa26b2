import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import type { Config, Secret } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { recordObjectOf } from "../../../swarm/shared/mod.ts";
import { Filters } from "../filters.ts";
import { ShapedList } from "../json-response.ts";
import type { ApiModules, Route } from "../modules.ts";
import { acceptLabels } from "../parse/labels.ts";
import { parseConfigSpec, parseSecretSpec } from "../parse/secret.ts";
import { parseObjectVersion } from "../parse/swarm.ts";
import { checkUnused } from "../records.ts";
import { configJson, secretJson } from "../shapes/secret.ts";

/** The endpoints for secrets and configs, which are files for a service's tasks. */
export const secretRoutes: readonly Route[] = [
  { method: "GET", path: "/secrets", handle: listSecrets },
  { method: "POST", path: "/secrets/create", handle: createSecret },
  { method: "GET", path: "/secrets/{id}", handle: inspectSecret },
  { method: "POST", path: "/secrets/{id}/update", handle: updateSecret },
  { method: "DELETE", path: "/secrets/{id}", handle: removeSecret },
  { method: "GET", path: "/configs", handle: listConfigs },
  { method: "POST", path: "/configs/create", handle: createConfig },
  { method: "GET", path: "/configs/{id}", handle: inspectConfig },
  { method: "POST", path: "/configs/{id}/update", handle: updateConfig },
  { method: "DELETE", path: "/configs/{id}", handle: removeConfig },
];

async function listSecrets(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = filtersOf(call);
  await modules.swarm.checkRecords(call.gone);
  const secrets = await modules.swarm.control().secrets();
  const wanted = secrets.filter((secret) => isWanted(secret, filters));
  return json(new ShapedList(wanted, secretJson));
}

async function createSecret(call: Call, modules: ApiModules): Promise<Reply> {
  // Here and below the body is read before the swarm is asked, so that invalid JSON gives the same error everywhere.
  const body = checkListSizes(await call.json());
  const { id } = await modules.swarm.control().createSecret(acceptLabels(parseSecretSpec(body), { object: "secret" }));
  return json({ ID: id }, 201);
}

async function inspectSecret(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.swarm.checkRecords(call.gone);
  return json(secretJson(await modules.swarm.control().findSecret(idOf(call))));
}

async function updateSecret(call: Call, modules: ApiModules): Promise<Reply> {
  const body = await call.json();
  const control = modules.swarm.control();
  const version = parseObjectVersion("secret", call.query.text("version"));
  const spec = parseSecretSpec(body);
  const secret = await control.findSecret(idOf(call));
  checkListSizes(body, () => secretJson(secret)["Spec"]);
  await control.updateSecret(secret.id, version, acceptLabels(spec, { object: "secret", stored: secret.spec }));
  return empty(200);
}

async function removeSecret(call: Call, modules: ApiModules): Promise<Reply> {
  const control = modules.swarm.control();
  const secret = await control.findSecret(idOf(call));
  await checkUnused(modules, recordObjectOf("secret", secret), idOf(call));
  await control.removeSecret(secret.id);
  return empty();
}

async function listConfigs(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = filtersOf(call);
  await modules.swarm.checkRecords(call.gone);
  const configs = await modules.swarm.control().configs();
  const wanted = configs.filter((config) => isWanted(config, filters));
  return json(new ShapedList(wanted, configJson));
}

async function createConfig(call: Call, modules: ApiModules): Promise<Reply> {
  const body = checkListSizes(await call.json());
  const { id } = await modules.swarm.control().createConfig(acceptLabels(parseConfigSpec(body), { object: "config" }));
  return json({ ID: id }, 201);
}

async function inspectConfig(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.swarm.checkRecords(call.gone);
  return json(configJson(await modules.swarm.control().findConfig(idOf(call))));
}

async function updateConfig(call: Call, modules: ApiModules): Promise<Reply> {
  const body = await call.json();
  const control = modules.swarm.control();
  const version = parseObjectVersion("config", call.query.text("version"));
  const spec = parseConfigSpec(body);
  const config = await control.findConfig(idOf(call));
  checkListSizes(body, () => configJson(config)["Spec"]);
  await control.updateConfig(config.id, version, acceptLabels(spec, { object: "config", stored: config.spec }));
  return empty(200);
}

async function removeConfig(call: Call, modules: ApiModules): Promise<Reply> {
  const control = modules.swarm.control();
  const config = await control.findConfig(idOf(call));
  // A deployment gives both the id and the name of its lock, because the name alone could be a successor's.
  await checkUnused(modules, recordObjectOf("config", config), call.query.text("name") || idOf(call));
  await control.removeConfig(config.id);
  return empty();
}

function idOf(call: Call): string {
  return call.params["id"] ?? "";
}

function filtersOf(call: Call): Filters {
  return Filters.parse(call.query.text("filters"), ["id", "label", "name", "names"]);
}

function isWanted({ id, spec }: Secret | Config, filters: Filters): boolean {
  const name = spec?.annotations?.name ?? "";
  return (
    filters.prefix("id", id) &&
    filters.any("name", (wanted) => name.startsWith(wanted)) &&
    // compat: this filter only matches whole names.
    filters.exact("names", name) &&
    filters.labels(spec?.annotations?.labels ?? {})
  );
}
