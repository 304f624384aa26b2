// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { setImmediate as nextTurn } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import { ifNotFound, invalid } from "../../../lib/base/errors.ts";
import { labelWarnings } from "../../../lib/base/labels/mistakes.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { ContainerSpec_PullOptionsSchema, type ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { ServiceChange } from "../../../swarm/feature/mod.ts";
import { blueGreenWarnings, pausedUpdateWarnings, scheduleWarnings } from "../../../swarm/manager/mod.ts";
import {
  asWritten,
  containerLabelWarnings,
  serviceVolumeWarnings,
  unadoptedLabelWarnings,
} from "../../../swarm/shared/mod.ts";
import { Filters } from "../filters.ts";
import { ShapedList } from "../json-response.ts";
import type { ApiModules, Route } from "../modules.ts";
import { acceptServiceLabels, checkServiceLabelNames } from "../parse/labels.ts";
import { parseServiceSpec } from "../parse/service.ts";
import { parseObjectVersion } from "../parse/swarm.ts";
import { discardedPorts } from "../parse/unsupported.ts";
import { serviceWithLocalIds } from "../shapes/local-network-ids.ts";
import { modeName, serviceJson, serviceSpecJson } from "../shapes/service.ts";
import { withDefaults } from "../shapes/service-defaults.ts";
import { parseBoolParameter } from "./bool-parameter.ts";
import { pinLocalImage } from "./local-image.ts";
import { checkVolumesExist } from "./missing-data.ts";
import { serviceNetworkWarnings } from "./network-warnings.ts";
import { portAddressWarnings } from "./port-addresses.ts";
import { pinImage } from "./service-image.ts";

export const serviceRoutes: readonly Route[] = [
  { method: "GET", path: "/services", handle: list },
  { method: "POST", path: "/services/create", handle: createOne },
  { method: "GET", path: "/services/{id}", handle: inspect },
  { method: "POST", path: "/services/{id}/update", handle: update },
  { method: "DELETE", path: "/services/{id}", handle: remove },
];

async function list(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), ["id", "label", "mode", "name", "runtime"]);
  await modules.swarm.checkRecords(call.gone);
  const control = modules.swarm.control();
  const withStatus = parseBoolParameter(call, "status");
  const localIds = modules.networks.localIdsOfPredefined();
  const matching = (await control.services()).filter(({ id, spec }) => {
    const name = spec?.annotations?.name ?? "";
    return (
      filters.prefix("id", id) &&
      filters.any("name", (wanted) => name.startsWith(wanted)) &&
      filters.labels((spec && asWritten(spec).annotations?.labels) ?? {}) &&
      filters.exact("mode", modeName(spec)) &&
      filters.exact("runtime", "container")
    );
  });
  const services = matching.map((service) => serviceWithLocalIds(service, localIds));
  if (!withStatus) return json(new ShapedList(services, (service) => serviceJson(service)));
  const tasks = Map.groupBy(await control.tasks(), ({ serviceId }) => serviceId);
  const nodes = await modules.swarm.nodes();
  const lostNodes = new Set(nodes.filter(({ status }) => status?.state === NodeStatus_State.DOWN).map(({ id }) => id));
  return json(
    new ShapedList(services, (service) => serviceJson(service, { tasks: tasks.get(service.id) ?? [], lostNodes })),
  );
}

async function inspect(call: Call, modules: ApiModules): Promise<Reply> {
  const insertDefaults = parseBoolParameter(call, "insertDefaults");
  await modules.swarm.checkRecords(call.gone);
  const found = await modules.swarm.control().findService(call.params["id"] ?? "");
  const service = serviceWithLocalIds(found, modules.networks.localIdsOfPredefined());
  return json(serviceJson(insertDefaults ? withDefaults(service) : service));
}

async function createOne(call: Call, modules: ApiModules): Promise<Reply> {
  const body = checkListSizes(await call.json());
  // Each pass over a range of ports may take tens of milliseconds.
  await nextTurn();
  const control = modules.swarm.control();
  const accepted = acceptServiceLabels(parseServiceSpec(body));
  checkServiceLabelNames(accepted, { userAgent: call.headers["user-agent"] });
  await checkVolumesExist({ before: undefined, after: accepted }, modules, call.gone);
  const parsed = await pinLocalImage(accepted, { before: undefined, images: modules.images });
  const { spec, warnings } = await pinImage(withAuth(parsed, call), call, modules);
  // Parsing thousands of ports takes as long as storing them.
  await nextTurn();
  const service = await control.createService(spec);
  return json(
    {
      ID: service.id,
      Warnings: await withProblems(warnings, { before: undefined, after: service }, { modules, signal: call.gone }),
    },
    201,
  );
}

async function update(call: Call, modules: ApiModules): Promise<Reply> {
  const { query } = call;
  const body = await call.json();
  await nextTurn();
  const control = modules.swarm.control();
  const parsed = parseServiceSpec(body);
  const version = parseObjectVersion("service", query.text("version"));
  const options = { rollback: rollbackOf(call), registryAuthFrom: registryAuthFromOf(call) };
  const service: Service = await control.findService(call.params["id"] ?? "");
  checkListSizes(body, () => serviceSpecJson(service.spec));
  const accepted = acceptServiceLabels(parsed, service.spec);
  checkServiceLabelNames(accepted, { stored: service, userAgent: call.headers["user-agent"] });
  if (options.rollback === "") await checkVolumesExist({ before: service.spec, after: accepted }, modules, call.gone);
  await nextTurn();
  const pinned = await pinLocalImage(accepted, { before: service, images: modules.images });
  const { spec, warnings } = await pinImage(withAuth(pinned, call), call, modules);
  const updated = await control.updateService(service.id, version, spec, options);
  const change = { before: service, after: updated };
  return json({ Warnings: await withProblems(warnings, change, { modules, signal: call.gone }) });
}

/** Adds the warnings of features, and those about labels, ports and options that have no effect. */
async function withProblems(
  warnings: readonly string[] | null,
  change: ServiceChange,
  { modules, signal }: { readonly modules: ApiModules; readonly signal: AbortSignal },
) {
  const service = change.after;
  const labels = service.spec?.annotations?.labels ?? {};
  const runtime = service.spec?.task?.runtime;
  const ofContainers = runtime?.case === "container" ? runtime.value.labels : {};
  const ofFeatures = await Promise.all(
    modules.features.map((feature) => feature.serviceWarnings?.(change, modules, signal) ?? []),
  );
  const problems = [
    ...ofFeatures.flat(),
    ...pausedUpdateWarnings(service),
    ...labelWarnings(labels, "service"),
    ...labelWarnings(ofContainers, "container"),
    ...unadoptedLabelWarnings(service.spec),
    ...(await portAddressWarnings(change, modules)),
    ...(await serviceNetworkWarnings(change, modules.networks)),
    ...serviceVolumeWarnings(service.spec),
    ...containerLabelWarnings(service.spec),
    ...blueGreenWarnings(service.spec, await modules.swarm.nodes()),
    ...scheduleWarnings(change.before, service),
  ];
  if (await isPublishIneffective(service, modules)) problems.push(discardedPorts);
  return problems.length === 0 ? warnings : [...(warnings ?? []), ...new Set(problems)];
}

/**
 * Whether the service publishes ports although its tasks are on the host's network. The routing mesh needs an address
 * for each task, and these have none.
 */
async function isPublishIneffective({ spec }: Service, { networks }: ApiModules): Promise<boolean> {
  if ((spec?.endpoint?.ports ?? []).length === 0) return false;
  for (const { target } of spec?.task?.networks ?? []) {
    // Somebody may have removed the network meanwhile.
    const network = await networks.findInSwarm(target).catch(ifNotFound(undefined));
    if (network?.spec.driver === "host") return true;
  }
  return false;
}

async function remove(call: Call, modules: ApiModules): Promise<Reply> {
  const control = modules.swarm.control();
  const service = await control.findService(call.params["id"] ?? "");
  await control.removeService(service.id);
  return empty(200);
}

/**
 * Stores the registry's credentials in the specification, for the nodes that run the tasks. The header's text stays
 * unchanged.
 */
function withAuth(spec: ServiceSpec, call: Call): ServiceSpec {
  const { task } = spec;
  const auth = call.headers["x-registry-auth"];
  if (task?.runtime.case !== "container" || typeof auth !== "string" || auth === "") return spec;
  const pullOptions = create(ContainerSpec_PullOptionsSchema, { registryAuth: auth });
  const container = { ...task.runtime.value, pullOptions };
  return { ...spec, task: { ...task, runtime: { case: "container", value: container } } };
}

function rollbackOf(call: Call): "" | "previous" {
  const rollback = call.query.text("rollback");
  if (rollback === "" || rollback === "none") return "";
  if (rollback === "previous") return rollback;
  throw invalid(`unrecognized rollback option ${rollback}`);
}

function registryAuthFromOf(call: Call): "spec" | "previous-spec" {
  const from = call.query.text("registryAuthFrom");
  if (from === "" || from === "spec") return "spec";
  if (from === "previous-spec") return from;
  throw invalid("unsupported registryAuthFrom value");
}
