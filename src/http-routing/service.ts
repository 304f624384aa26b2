import { timestampMs } from "@bufbuild/protobuf/wkt";
import { messageOf } from "../base/errors.ts";
import { internalErrorPrefix } from "../base/isolate.ts";
import type { Service } from "../wire/gen/swarm_objects_pb.ts";
import { PortConfig_Protocol } from "../wire/gen/swarm_types_pb.ts";
import type { ProxySettings } from "./haproxy/settings.ts";
import { withClients } from "./labels/clients.ts";
import { hasDockerLb, namesCertificate, readDockerLb } from "./labels/docker-lb.ts";
import { hasHrm, readHrm } from "./labels/hrm.ts";
import type { ServiceFacts } from "./labels/target.ts";
import { hasTraefik, readTraefik } from "./labels/traefik.ts";
import { type SharedNames, traefikLabels, traefikLinks } from "./labels/traefik-names.ts";
import { parseCluster } from "./labels/values.ts";
import { readDrainMs, readWeftLabels } from "./labels/weft.ts";
import type { Entry, EntryOptions, LabelProblem, Reading, RoutedService } from "./model.ts";
import { certificateLabel } from "./node-messages.ts";

export interface ReadService {
  /** The service for the proxies. It has no entries if its labels cannot be followed. */
  readonly service: RoutedService;
  readonly faults: readonly LabelProblem[];
}

export interface NetworkFacts {
  readonly name: string;
  readonly driver: string;
}

/** The objects of the swarm that labels can name. */
export interface SwarmFacts {
  /** A swarm network by its id. */
  readonly networkOf: (id: string) => NetworkFacts | undefined;
  /** A secret by its name. */
  readonly secretOf: (name: string) => NamedSecret | undefined;
  /** The names in all services' Traefik labels. */
  readonly traefikNames: () => SharedNames;
}

export interface NamedSecret {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
}

/**
 * Whether the service's labels request a route. Cheap.
 * @param proxies the settings of all sets of proxies. Without them, labels that only some sets read count as well.
 */
export function isRouted(service: Service, proxies?: readonly ProxySettings[]): boolean {
  const labels = service.spec?.annotations?.labels ?? {};
  const readsTraefik = proxies === undefined || proxies.some((one) => one.readsTraefik);
  return hasDockerLb(labels) || hasHrm(labels) || (readsTraefik && hasTraefik(labels));
}

/** Whether the service's labels name secrets, so that the service has to be read again when secrets change. Cheap. */
export function namesSecrets(service: Service): boolean {
  return namesCertificate(service.spec?.annotations?.labels ?? {});
}

/** The names by which other services' labels may affect this service. Cheap. */
export function namesConsumed(service: Service): readonly string[] {
  return traefikLinks(service.spec?.annotations?.labels ?? {}).consumed;
}

/** The names by which a change of one service's labels may affect other services. Cheap. */
export function namesProvided(before: Service | undefined, after: Service | undefined): readonly string[] {
  const labelsOf = (service: Service | undefined) => service?.spec?.annotations?.labels ?? {};
  const [old, next] = [labelsOf(before), labelsOf(after)];
  const isSame = JSON.stringify([...traefikLabels(old)]) === JSON.stringify([...traefikLabels(next)]);
  return isSame ? [] : [...traefikLinks(old).provided, ...traefikLinks(next).provided];
}

/**
 * The facts about a service that the proxies need; undefined if its labels request no route. Pure.
 * @param proxies the settings of all sets of proxies.
 */
export function readService(
  service: Service,
  swarm: SwarmFacts,
  proxies: readonly ProxySettings[],
): ReadService | undefined {
  if (!isRouted(service, proxies)) return undefined;
  const { createdAt } = service.meta ?? {};
  const createdMs = createdAt === undefined ? 0 : timestampMs(createdAt);
  const name = service.spec?.annotations?.name ?? "";
  try {
    const { faults: problems, ...read } = readLabels(factsOf(service, swarm), proxies, swarm.traefikNames);
    const entries = read.entries.map((entry) => withClients(entry, service.spec?.annotations?.labels ?? {}));
    return { service: { id: service.id, name, createdMs, ...read, entries }, faults: problems };
  } catch (error) {
    // The callers read all services in one loop.
    const fault = { route: name, reason: `${internalErrorPrefix}${messageOf(error)}` };
    return { service: { id: service.id, name, createdMs, entries: [] }, faults: [fault] };
  }
}

type ReadLabels = Omit<RoutedService, "id" | "name" | "createdMs"> & Pick<Reading, "faults">;

/** Reads the labels of all kinds. Docker's labels win over Traefik's, which may be left from an earlier proxy. */
function readLabels(
  facts: ServiceFacts,
  proxies: readonly ProxySettings[],
  traefikNames: SwarmFacts["traefikNames"],
): ReadLabels {
  const { labels } = facts;
  const serving = proxies.find(({ cluster }) => cluster === (labels[clusterLabel] ?? ""));
  const isDocker = hasDockerLb(labels) || hasHrm(labels);
  const readings = isDocker ? [readDockerLb(facts), readHrm(facts)] : [readTraefik(facts, serving, traefikNames())];
  const problems = readings.flatMap((reading) => reading.faults);
  const requested = readings.flatMap((reading) => reading.entries);
  try {
    const own = readWeftLabels(labels);
    const drainMs = readDrainMs(labels);
    const cluster = parseCluster(clusterLabel, labels[clusterLabel] ?? "");
    const { hasNoTls } = own;
    const requesting = readings.flatMap((reading) => reading.redirects ?? []);
    const redirects = hasNoTls === true ? requesting.map((one) => ({ ...one, hasNoTls })) : requesting;
    const checked = requested.map((entry) => checkedEntry({ ...entry, options: { ...entry.options, ...own } }));
    problems.push(...checked.flatMap(({ fault: problem }) => problem ?? []));
    return {
      entries: checked.flatMap(({ entry }) => entry ?? []),
      ...(redirects.length > 0 && { redirects }),
      ...(cluster !== "" && { cluster }),
      ...(!isDocker && { isTraefik: true }),
      ...(drainMs !== undefined && { drainMs }),
      faults: problems,
    };
  } catch (error) {
    return { entries: [], faults: [...problems, ...requested.map((entry) => problemOf(entry, messageOf(error)))] };
  }
}

const clusterLabel = "com.docker.lb.service_cluster";

function problemOf({ hosts, path }: Entry, reason: string): LabelProblem {
  return { route: `${hosts.join()}${path}`, reason };
}

/** The entry without options that have no effect on it, or why it cannot be served. */
function checkedEntry(entry: Entry): { readonly entry?: Entry; readonly fault?: LabelProblem } {
  const { options, path, certificate } = entry;
  if (options.passesTls !== true) return { entry };
  const { sticky, isByVirtualIp, outage } = options;
  // These options would need the content of the connections, which only the tasks can read.
  const requested = [
    path !== "/" && `the path ${path}`,
    sticky !== undefined && sticky.kind !== "address" && "sticky clients by cookie or header",
    certificate !== undefined && "a certificate in the proxies",
  ].find((one) => one !== false);
  if (requested !== undefined) {
    return { fault: problemOf(entry, `TLS ends at the tasks, so this is not possible: ${requested}`) };
  }
  const kept: EntryOptions = {
    passesTls: true,
    hasNoTls: true,
    ...(sticky !== undefined && { sticky }),
    ...(isByVirtualIp === true && { isByVirtualIp }),
    ...(outage !== undefined && { outage }),
  };
  const { needsTls: _always, ...rest } = entry;
  return { entry: { ...rest, options: kept } };
}

function factsOf({ spec, endpoint }: Service, { networkOf, secretOf }: SwarmFacts): ServiceFacts {
  const ofTask = spec?.task?.networks ?? [];
  const configs = ofTask.length > 0 ? ofTask : (spec?.networks ?? []);
  const networks = configs.flatMap(({ target }) => {
    const network = networkOf(target);
    return network?.driver === "overlay" ? [{ id: target, name: network.name }] : [];
  });
  const ports = spec?.endpoint?.ports ?? endpoint?.ports ?? [];
  const labels = spec?.annotations?.labels ?? {};
  const runtime = spec?.task?.runtime;
  const attached = new Set(runtime?.case === "container" ? runtime.value.secrets.map(({ secretId }) => secretId) : []);
  return {
    labels,
    publishedPorts: ports.filter(({ protocol }) => protocol === PortConfig_Protocol.TCP).map((port) => port.targetPort),
    networks,
    secretOf: (name) => {
      const secret = secretOf(name);
      if (secret === undefined) return undefined;
      const stack = labels[stackLabel];
      const isOfStack = stack !== undefined && secret.labels[stackLabel] === stack;
      const isOpen = isOfStack || attached.has(secret.id) || secret.labels[certificateLabel] !== undefined;
      return { id: secret.id, isOpen };
    },
  };
}

const stackLabel = "com.docker.stack.namespace";
