import { timestampMs } from "@bufbuild/protobuf/wkt";
import { messageOf } from "../../lib/base/errors.ts";
import { internalErrorPrefix } from "../../lib/base/isolate.ts";
import { readLabel } from "../../lib/base/labels/read.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { PortConfig_Protocol } from "../../lib/wire/gen/swarm_types_pb.ts";
import { routePortIn } from "../../swarm/shared/mod.ts";
import type { ProxySettings } from "./haproxy/settings.ts";
import type { Caller } from "./labels/callees.ts";
import { withClients } from "./labels/clients.ts";
import { namesCertificate, readDockerLb } from "./labels/docker-lb.ts";
import { readHrm } from "./labels/hrm.ts";
import { type ServiceFacts, stackOf } from "./labels/target.ts";
import { hasTraefik } from "./labels/traefik.ts";
import { parseCluster, parseLabel, unlessInvalid } from "./labels/values.ts";
import { readWeftLabels } from "./labels/weft.ts";
import { closedWithOwnLabels, withOwnLabels } from "./labels/weft-entries.ts";
import { hasSignIn } from "./labels/weft-middlewares.ts";
import {
  anyHost,
  type Entry,
  type EntryOptions,
  type LabelProblem,
  type Match,
  type Reading,
  type RoutedService,
} from "./model.ts";
import { certificateLabel } from "./node-messages.ts";
import { networksOf, peersOf } from "./peers.ts";
import { isPublicName } from "./public-names.ts";
import {
  clusterLabel,
  hasDockerLabels,
  networkRuleOf,
  readTraefikAs,
  type Serving,
  type ServingFacts,
  servingOf,
} from "./serving.ts";

export interface ReadService {
  /** The service for the proxies. It has no entries if its labels cannot be followed. */
  readonly service: RoutedService;
  readonly faults: readonly LabelProblem[];
  /** The names that its middlewares looked up, in addition to `namesConsumed`. */
  readonly consumed: ReadonlySet<string>;
}

/** The objects of the swarm that labels can name. */
export interface SwarmFacts extends ServingFacts {
  /** A secret by its name. */
  readonly secretOf: (name: string) => NamedSecret | undefined;
  readonly serviceOf: (id: string) => Service | undefined;
  /** The services that middlewares find under this name. */
  readonly servicesLinked: (link: string) => readonly Service[];
}

export interface NamedSecret {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** Objects never change, and each is asked about many times. */
const serviceDialects = new WeakMap<Service, { readonly hasDocker: boolean; readonly hasTraefik: boolean }>();

/**
 * Whether the service's labels request a route. Cheap.
 * @param proxies the settings of all sets of proxies. Without them, labels that only some sets read count as well.
 */
export function isRouted(service: Service, proxies?: readonly ProxySettings[]): boolean {
  const dialects = serviceDialects.getOrInsertComputed(service, () => {
    const labels = service.spec?.annotations?.labels ?? {};
    return { hasDocker: hasDockerLabels(labels), hasTraefik: hasTraefik(labels) };
  });
  const readsTraefik = proxies === undefined || proxies.some((one) => one.readsTraefik);
  return dialects.hasDocker || (readsTraefik && dialects.hasTraefik);
}

/** Whether the service's labels name secrets. Cheap. */
export function namesSecrets(service: Service): boolean {
  return namesCertificate(service.spec?.annotations?.labels ?? {});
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
  const consumed = new Set<string>();
  const peers = peersOf(swarm.servicesLinked, (other) => factsOf(other, swarm), consumed);
  try {
    const { faults: problems, ...read } = readLabels(
      { facts: factsOf(service, swarm), peers },
      servingOf(service, swarm, proxies),
    );
    const entries = read.entries
      .map((entry) => withClients(entry, service.spec?.annotations?.labels ?? {}))
      .map((entry) => withFormerPort(entry, service))
      .map((entry) => (service.weftAsksInPlain ? entry : withHiddenPassword(entry)));
    return { service: { id: service.id, name, createdMs, ...read, entries }, faults: problems, consumed };
  } catch (error) {
    // The callers read all services in one loop.
    const fault = { route: name, reason: `${internalErrorPrefix}${messageOf(error)}` };
    return { service: { id: service.id, name, createdMs, entries: [] }, faults: [fault], consumed };
  }
}

/** No task listens on the port of the labels yet, because an update moves it. */
function withFormerPort(entry: Entry, { spec, weftFormerRoutePort: port }: Service): Entry {
  return port !== 0 && spec !== undefined && entry.port === routePortIn(spec) ? { ...entry, port } : entry;
}

/** Only `weft.http.plain` lets a password cross the internet unencrypted. */
function withHiddenPassword(entry: Entry): Entry {
  const { middlewares = [], options, hosts } = entry;
  const mayBePublic = hosts.some((host) => host === anyHost || isPublicName(host));
  const isExposed = mayBePublic && options.isPlain !== true && middlewares.some(({ kind }) => kind === "passwords");
  return isExposed ? { ...entry, options: { ...options, hidesPassword: true } } : entry;
}

type ReadLabels = Omit<RoutedService, "id" | "name" | "createdMs"> & Pick<Reading, "faults">;

/** Reads the labels of all kinds. Docker's labels win over Traefik's, which may be left from an earlier proxy. */
function readLabels({ facts, peers }: Caller, serving: Serving): ReadLabels {
  const { labels } = facts;
  const isDocker = serving.traefik === undefined;
  const readings =
    serving.traefik === undefined
      ? [readDockerLb(facts), readHrm(facts)]
      : [readTraefikAs({ facts, peers }, serving.traefik)];
  const problems = readings.flatMap((reading) => reading.faults);
  const requested = readings.flatMap((reading) => reading.entries);
  const refused = readings.flatMap((reading) => reading.closed ?? []);
  try {
    const own = readWeftLabels(labels);
    const drainMs = parseLabel(labels, "weft.http.drain");
    const cluster = parseCluster(clusterLabel, serving.cluster);
    const { hasNoTls } = own;
    const requesting = readings.flatMap((reading) => reading.redirects ?? []);
    const redirects = hasNoTls === true ? requesting.map((one) => ({ ...one, hasNoTls })) : requesting;
    const checked = withOwnLabels(requested, { facts, peers }).map(checkedEntry);
    const closed = [...closedWithOwnLabels(refused, labels), ...checked.flatMap((one) => one.closed ?? [])];
    problems.push(...checked.flatMap(({ fault: problem }) => problem ?? []));
    return {
      entries: checked.flatMap(({ entry }) => entry ?? []),
      ...(closed.length > 0 && { closed }),
      ...(redirects.length > 0 && { redirects }),
      ...(cluster !== "" && { cluster }),
      ...(!isDocker && { isTraefik: true }),
      ...(drainMs !== undefined && { drainMs }),
      faults: problems,
    };
  } catch (error) {
    // Otherwise the paths of a protected route would go to an open route of the same host name.
    const guarded = requested.filter(({ middlewares }) => hasSignIn(labels) || middlewares !== undefined).map(matchOf);
    const closed = closedWithOwnLabels([...guarded, ...refused], labels);
    const faults = [...problems, ...requested.map((entry) => problemOf(entry, messageOf(error)))];
    const cluster = unlessInvalid(() => parseCluster(clusterLabel, serving.cluster)) ?? "";
    return { entries: [], ...(closed.length > 0 && { closed, ...(cluster !== "" && { cluster }) }), faults };
  }
}

function matchOf({ hosts, path, isPartial, conditions, priority, needsTls, byTls }: Entry): Match {
  return {
    hosts,
    path,
    ...(isPartial && { isPartial }),
    ...(conditions && { conditions }),
    ...(priority !== undefined && { priority }),
    ...(needsTls && { needsTls }),
    ...(byTls && { byTls }),
  };
}

function problemOf({ hosts, path }: Entry, reason: string): LabelProblem {
  return { route: `${hosts.join()}${path}`, reason };
}

/** The entry without options that have no effect on it, or why it cannot be served. */
function checkedEntry(entry: Entry): {
  readonly entry?: Entry;
  readonly fault?: LabelProblem;
  readonly closed?: Match;
} {
  const { options, path, certificate } = entry;
  if (options.passesTls !== true) return { entry };
  const { sticky, isByVirtualIp, outage, holdMs, affinity } = options;
  // These options would need the content of the connections, which only the tasks can read.
  const requested = [
    path !== "/" && `the path ${path}`,
    sticky !== undefined && sticky.kind !== "address" && "sticky clients by cookie or header",
    entry.middlewares !== undefined && "a sign-in, or anything else that reads requests",
    (entry.conditions !== undefined || options.healthCheck !== undefined) && "a rule or a health check",
    certificate !== undefined && "a certificate in the proxies",
  ].find((one) => one !== false);
  if (requested !== undefined) {
    const fault = problemOf(entry, `TLS ends at the tasks, so this is not possible: ${requested}`);
    const { needsTls: _both, ...closed } = matchOf(entry);
    return { fault, ...(entry.middlewares !== undefined && { closed }) };
  }
  const kept: EntryOptions = {
    passesTls: true,
    hasNoTls: true,
    ...(sticky !== undefined && { sticky }),
    ...(isByVirtualIp === true && { isByVirtualIp }),
    ...(outage !== undefined && { outage }),
    ...(holdMs !== undefined && { holdMs }),
    ...(affinity !== undefined && { affinity }),
  };
  const { needsTls: _always, ...rest } = entry;
  return { entry: { ...rest, options: kept } };
}

function factsOf(service: Service, swarm: SwarmFacts): ServiceFacts {
  const { spec, endpoint } = service;
  const { networkOf, secretOf } = swarm;
  const networks = networksOf(service).flatMap((target) => {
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
    aliasStacks: service.weftAliasStacks,
    ...((networks.length > 1 || !hasDockerLabels(labels)) && { networkRule: () => networkRuleOf(service, swarm) }),
    secretOf: (name) => {
      const secret = secretOf(name);
      if (secret === undefined) return undefined;
      const stack = stackOf(labels);
      const isOfStack = stack !== "" && stackOf(secret.labels) === stack;
      const isOpen = isOfStack || attached.has(secret.id) || readLabel(secret.labels, certificateLabel) === true;
      return { id: secret.id, isOpen };
    },
  };
}
