import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type ContainerSpec,
  type ImageToRun,
  parseContainerName,
  refusePrivateDataRoot,
} from "../../../core/engine/mod.ts";
import type { Participant } from "../../../core/network/mod.ts";
import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import { isOnlyForServices, labelWarnings } from "../../../lib/base/labels/mistakes.ts";
import { publishOnLabel } from "../../../lib/base/labels/publish-on.ts";
import type { AfterCreation } from "../../../swarm/feature/mod.ts";
import type { ApiModules, Route } from "../modules.ts";
import { parseContainer } from "../parse/container.ts";
import { containerFirewallWarnings } from "./firewall-warnings.ts";
import { checkContainerLabelNames } from "./label-names.ts";
import { networkFinder } from "./network-finder.ts";
import { containerNetworkWarnings } from "./network-warnings.ts";
import { containerPortWarnings, withDefaultPublishAddress } from "./port-addresses.ts";

export const containerCreateRoutes: readonly Route[] = [{ method: "POST", path: "/containers/create", handle: create }];

async function create(call: Call, modules: ApiModules): Promise<Reply> {
  const settings = modules.settings();
  const body = checkListSizes(await call.json());
  // Each pass over a range of ports may take tens of milliseconds.
  await nextTurn();
  const { spec, warnings } = parseContainer(body, call.version, {
    ...settings.containers,
    cgroupVersion: modules.host.cgroupVersion,
    runtimes: Object.keys(settings.runtimes),
  });
  await nextTurn();
  refusePrivateDataRoot(spec, settings.dataRoot);
  const typed = call.query.text("name");
  const name = typed === "" ? undefined : parseContainerName(typed);
  const platform = call.query.text("platform");
  const image = await (platform === ""
    ? modules.images.toRun(spec.image)
    : modules.images.findFor(spec.image, platform));
  await checkContainerLabelNames(spec, image, modules);
  const complete = await withDefaultPublishAddress(await withOneNameEach(spec, modules), modules);
  const networks = await policyNetworksOf(complete, modules);
  const admitted: (AfterCreation | undefined)[] = [];
  for (const feature of modules.features) {
    admitted.push(await feature.admitContainer?.({ name, labels: spec.labels, networks }, modules));
  }
  const made = await modules.containers.create(complete, name, call.signal);
  const ofFeatures = await Promise.all(admitted.map((afterCreation) => afterCreation?.(made.id) ?? []));
  const foreign = platform === "" ? foreignWarning(image, modules) : [];
  const ofNetworks = await containerNetworkWarnings(complete, modules.networks);
  const ofLabels = containerLabelWarnings(spec);
  const ofFirewall = await containerFirewallWarnings(spec, modules, call.signal);
  const Warnings = [warnings, foreign, made.warnings, ofNetworks, ofLabels, ...ofFeatures, ofFirewall].flat();
  return json({ Id: made.id, Warnings }, 201);
}

async function policyNetworksOf({ endpoints }: ContainerSpec, modules: ApiModules): Promise<Participant["networks"]> {
  const find = await networkFinder(modules);
  const networks = endpoints.flatMap(({ network }) => find(network) ?? []);
  return networks.map(({ id, spec: { name, labels } }) => ({ id, name, labels }));
}

function containerLabelWarnings(spec: ContainerSpec): readonly string[] {
  // `weft.publish-on` needs a warning only if a port is open at every address.
  const isMisplaced = (name: string) => name.startsWith("weft.") && name !== publishOnLabel && isOnlyForServices(name);
  const misplaced = Object.keys(spec.labels).filter(isMisplaced);
  return [
    ...labelWarnings(spec.labels, "container"),
    ...misplaced.map((name) => `label ${name} has no effect on a container: it is for a swarm's services`),
    ...containerPortWarnings(spec),
  ];
}

/** compat: dockerd's warning about an image for another platform. */
function foreignWarning(image: ImageToRun, modules: ApiModules): readonly string[] {
  const foreign = modules.images.foreignPlatform(image);
  if (foreign === undefined) return [];
  return [
    `The requested image's platform (${foreign.image}) does not match the detected host platform (${foreign.host}) ` +
      "and no specific platform was requested",
  ];
}

/**
 * Merges the two entries of a network that the client has named twice, by name (`NetworkMode`) and by id
 * (`EndpointsConfig`).
 */
async function withOneNameEach(spec: ContainerSpec, modules: ApiModules): Promise<ContainerSpec> {
  const [first, ...others] = spec.endpoints;
  if (first === undefined || others.length === 0) return spec;
  const find = await networkFinder(modules);
  const firstId = find(first.network)?.id;
  const same = others.find((other) => firstId !== undefined && find(other.network)?.id === firstId);
  if (same === undefined) return spec;
  return { ...spec, endpoints: [{ ...same, network: first.network }, ...others.filter((other) => other !== same)] };
}
