import { isOnlyForContainers } from "../../../lib/base/labels/mistakes.ts";
import { isFeatureLabel, readLabel } from "../../../lib/base/labels/read.ts";
import { routePortOf } from "../../../lib/base/labels/route-port.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { timeZoneFiles } from "../../../lib/base/system-paths.ts";
import type { ComposeService, Project } from "../compose/model.ts";
import { translateContainer, umaskLabels, withOwnName } from "./container.ts";
import { defaultLabelsOf } from "./defaults.ts";
import { translateFiles } from "./files.ts";
import { hostAccessKeysOf, translateHostAccess } from "./host-access.ts";
import {
  imageLabel,
  isJob,
  isSharedVolume,
  type Stack,
  type StackFile,
  type StackService,
  swarmName,
  type Translation,
} from "./model.ts";
import { translateMounts } from "./mounts.ts";
import { translateAttachments, translateNetwork } from "./networks.ts";
import { translatePorts } from "./ports.ts";
import { modeIn, placementOf, resourcesOf, restartPolicyOf, updateConfigOf } from "./scheduling.ts";
import { localMountsOf, translateVolumeUse } from "./volume-use.ts";

/** Makes the stack that means the same as the project. It may only be deployed if it has no refusals. */
export function translateProject(
  project: Project,
  {
    allServices,
    ...context
  }: Pick<Translation, "readPath" | "knownVolumes" | "hasProxies"> & { readonly allServices: readonly string[] },
): Stack {
  const notes = [...project.notes];
  const refusals = [...project.refusals];
  const files = new Map<string, StackFile>();
  const translationFor = (owner: string): Translation => ({
    project,
    ...context,
    files,
    refuse: (key, text) => refusals.push({ owner, key, text }),
    note: (key, text) => notes.push({ owner, key, text }),
  });
  const services = [...project.services].map(([name, service]) =>
    translateService({ name, service }, translationFor(`service ${name}`)),
  );
  const networks = [...project.networks].flatMap(([name, network]) =>
    network.external === true ? [] : translateNetwork(network, translationFor(`network ${name}`)),
  );
  const declared = [
    ["network", project.networks],
    ["secret", project.secrets],
    ["config", project.configs],
  ] as const;
  const externals = declared.flatMap(([kind, all]) =>
    [...all.values()].flatMap(({ name = "", external }) => (external === true ? { kind, name } : [])),
  );
  const inactive = allServices
    .filter((name) => !project.services.has(name))
    .map((name) => swarmName(project.name, name));
  return { name: project.name, services, inactive, networks, files: [...files.values()], externals, notes, refusals };
}

function translateService(
  named: { readonly name: string; readonly service: ComposeService },
  translation: Translation,
): StackService {
  const { name, service } = named;
  const { project, refuse } = translation;
  const { deploy = {}, logging } = service;
  const serviceName = swarmName(project.name, name);
  if (!/^[a-zA-Z0-9](?:[\w-]{0,61}[a-zA-Z0-9])?$/.test(serviceName)) {
    refuse("name", `${serviceName} is not a valid name in a swarm: use letters, digits, - and _`);
  }
  const { Mode, isAwaited, hasSchedule } = modeIn(project, named);
  if (hasSchedule && isAwaited) {
    refuse("weft.schedule", "a deployment does not run it, so no service can wait for it: remove it from depends_on");
  }
  const { mounts, secrets, configs, projectMounts } = translateMounts(named, translation);
  const { attachments, labels: addressLabels } = translateAttachments(named, translation);
  // Compose has these labels on containers. In a swarm they only work on services.
  const { moved = [], kept = [] } = Object.groupBy(Object.entries(service.labels ?? {}), ([key]) =>
    isFeatureLabel(key) && !isOnlyForContainers(key) ? "moved" : "kept",
  );
  const given = { ...addressLabels, ...Object.fromEntries(moved), ...deploy.labels };
  const { ports: Ports, labels } = translatePorts({ serviceName, service, labels: given }, translation);
  const image = imageOf(named, project);
  const volumes = translateVolumeUse({ service, mounts, isJob: isJob({ Mode }) }, translation);
  const published = Ports.flatMap(({ Protocol, TargetPort }) => (Protocol === "tcp" ? TargetPort : []));
  const routePort = isJob({ Mode }) ? undefined : routePortOf(labels, published);
  const isRouted = routePort !== undefined;
  // Two tasks must not have the same data, device, port, name, address or place at once. Others are replaced without a gap.
  const isExclusive =
    mounts.some(
      (mount) => mount.Type !== "tmpfs" && mount.ReadOnly !== true && !isSharedVolume(mount, volumes.labels),
    ) ||
    Ports.some(({ PublishMode }) => PublishMode === "host") ||
    (service.devices ?? []).length > 0 ||
    service.network_mode === "host" ||
    // Many files name every container for convenience, which is no reason for a gap in a route.
    (service.container_name !== undefined && !isRouted) ||
    Object.keys(labels).some((label) => label.startsWith("weft.slot-ip.")) ||
    deploy.placement?.max_replicas_per_node !== undefined;
  const order = isExclusive ? "stop-first" : "start-first";
  const enforced = volumes.hasOneWriter && { Order: "stop-first" };
  const updates = !isJob({ Mode }) && {
    UpdateConfig: { ...updateConfigOf(deploy.update_config, order), ...enforced },
    RollbackConfig: { ...updateConfigOf(deploy.rollback_config, order), ...enforced },
  };
  const defaults = defaultLabelsOf({
    project,
    service,
    labels: { ...volumes.labels, ...labels },
    isJob: isJob({ Mode }),
    isAwaited,
    isRouted,
    servedPort: translation.hasProxies ? routePort : undefined,
  });
  const spec = {
    Name: serviceName,
    Labels: {
      ...defaults,
      ...volumes.labels,
      ...labels,
      [stackLabel]: project.name,
      [imageLabel]: image.name,
    },
    Mode,
    ...updates,
    EndpointSpec: { Mode: deploy.endpoint_mode ?? "vip", Ports },
    TaskTemplate: {
      ContainerSpec: {
        ...translateContainer(withOwnName(named), translation),
        Labels: {
          ...Object.fromEntries(kept),
          ...translateHostAccess(service, translation),
          ...umaskLabels(service),
          [stackLabel]: project.name,
        },
        Mounts: mounts,
      },
      Networks: attachments,
      Resources: resourcesOf(service),
      RestartPolicy: restartPolicyOf(service, { isJob: isJob({ Mode }) }),
      Placement: placementOf(service),
      LogDriver: logging && { Name: logging.driver, Options: logging.options },
    },
  };
  const hasHostPaths = mounts.some((mount) => mount.Type === "bind" && !timeZoneFiles.has(mount.Source ?? ""));
  const isPlaced = deploy.mode?.startsWith("global") === true || deploy.placement?.constraints !== undefined;
  const isBoundToHost = (hasHostPaths || service.network_mode === "host") && !isPlaced;
  if (isBoundToHost) {
    const first =
      hostAccessKeysOf(spec).length > 0 ? "one that allows its host access" : "the manager of its first deployment";
    const text = `it uses its host, so it stays on one node: where its data is, or else on ${first}; deploy.placement.constraints chooses another node`;
    translation.note(hasHostPaths ? "volumes" : "network_mode", text);
  }
  // Compose also prints `restart: true` for each link, which the user has not asked for.
  const linked = new Set(service.links?.map((link) => link.split(":")[0]));
  const isLinked = (other: string) => linked.has(other);
  const sources = new Set(mounts.map(({ Source }) => Source));
  const dependencies = Object.entries(service.depends_on ?? {}).filter(([other]) => project.services.has(other));
  return {
    name,
    spec,
    defaults: { common: defaults },
    secrets: [...translateFiles("secret", service, translation), ...secrets],
    configs: [...translateFiles("config", service, translation), ...configs],
    localVolumes:
      readLabel(spec.Labels, "weft.volumes") === "ignore"
        ? []
        : localMountsOf(mounts, project).flatMap(({ Source = "" }) => (Source.includes("{{") ? [] : Source)),
    externalVolumes: [...project.volumes.values()].flatMap(({ name = "", external }) =>
      external === true && sources.has(name) ? name : [],
    ),
    projectMounts,
    hasNoEntrypoint: service.entrypoint?.length === 0,
    image,
    dependencies: dependencies.map(([other]) => other),
    strictDependencies: dependencies.flatMap(([other, { condition, required }]) =>
      condition === "service_started" || required === false ? [] : other,
    ),
    restartsWith: dependencies.flatMap(([other, { restart }]) =>
      restart === true && !isLinked(other) && !hasSchedule ? other : [],
    ),
    isBoundToHost,
  };
}

function imageOf({ name, service }: Parameters<typeof translateService>[0], project: Project): StackService["image"] {
  const { image = `${project.name}-${name}`, build, pull_policy: policy } = service;
  if (policy === "always" && service.image !== undefined) return { name: image, source: "registry" };
  if (build !== undefined) return { name: image, source: "build" };
  return { name: image, source: policy === "never" ? "manager" : "any" };
}
