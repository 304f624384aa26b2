import { shell } from "../../lib/base/foreign-text.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { covers, isValidAt, servedFor } from "./certificates.ts";
import { defaultSettings, type ProxySettings } from "./haproxy/settings.ts";
import type { KnownCertificate } from "./known-certificates.ts";
import {
  type Entry,
  type FaultCode,
  hasTasks,
  isForPlain,
  type LabelProblem,
  type RoutedService,
  routeOf,
  shownEntries,
} from "./model.ts";
import { type Failure, retryTime } from "./orders/schedule.ts";
import { describeProtection, readAccess, type ServiceAccess } from "./protection/access.ts";
import {
  type Observations,
  observedFault,
  type RouteFault,
  recentRequests,
  responseFault,
  shadowedFault,
} from "./proxy-report.ts";
import { isPublicName } from "./public-names.ts";
import { type ReadService, readService, type SwarmFacts } from "./service.ts";
import { type RouteTable, routeTable } from "./table.ts";

/** One route, as users see it. */
export interface RouteReport {
  /** The route, such as `shop.example.com/api`. */
  readonly route: string;
  readonly service: string;
  /** The certificate for HTTPS, such as `automatic, 71 days`, or why there is none. */
  readonly certificate: string;
  /** The address for a browser, such as `https://shop.example.com/api`; empty if the route has no single host name. */
  readonly url: string;
  /** Whether the certificate is not valid now, or its last order has failed. */
  readonly hasCertificateFault: boolean;
  /** The number of proxies that have reported. */
  readonly checkedBy: number;
  /** Such as `password` or `sign-in by auth`; empty if everybody may use it. */
  readonly protection: string;
  /** Set if its password needs HTTPS, and it has no certificate. */
  readonly needsHttps?: true;
  /** The address to which requests are redirected; empty if they are served. */
  readonly leadsTo: string;
  /** Why the route is not served; empty if it is. */
  readonly fault: string;
  readonly faultCode: FaultCode | "";
  readonly lastMinute?: { readonly good: number; readonly failed: number };
}

/** The certificates and failed orders that the report needs. */
interface CertificateFacts {
  /** All certificates, in the order of `asServed`. */
  readonly known: readonly KnownCertificate[];
  /** Failed orders, by name; undefined if no certificates are ordered. */
  readonly failures: ReadonlyMap<string, Failure> | undefined;
  readonly nowMs: number;
}

/** Why network policy keeps the proxies of a cluster from a service's port; undefined if it does not. */
export type RouteRefusal = (
  service: Service,
  target: { readonly cluster: string; readonly network: string; readonly port: number },
) => string | undefined;

export function refusedRoutes(
  service: Service,
  { entries, cluster = "" }: RoutedService,
  refusal: RouteRefusal,
): readonly LabelProblem[] {
  return entries.filter(hasTasks).flatMap(({ hosts, path, network, port }) => {
    const reason = refusal(service, { cluster, network, port });
    return reason === undefined ? [] : hosts.map((host) => ({ route: `${host}${path}`, reason }));
  });
}

interface ReportSources {
  readonly facts: SwarmFacts;
  readonly refusal: RouteRefusal | undefined;
  readonly isRunning: (serviceId: string) => boolean;
  readonly seen: Observations;
  readonly certificates: CertificateFacts;
}

/** Every route that services request, sorted by name. Pure. */
export function reportRoutes(services: readonly Service[], sources: ReportSources): readonly RouteReport[] {
  const { facts } = sources;
  const proxies = facts.proxySets().map(({ settings }) => settings);
  const all = services.flatMap((service) => {
    const read = readService(service, facts, proxies);
    return read === undefined ? [] : { service, read };
  });
  const ofSets = Map.groupBy(
    all.map(({ read }) => read.service),
    ({ cluster = "" }) => cluster,
  );
  const tables = new Map([...ofSets].map(([cluster, routed]) => [cluster, routeTable(routed)]));
  const rows = all.flatMap(({ service, read }): readonly RouteReport[] => {
    const invalid = read.faults.map(({ route, reason, code = "invalid-labels" as const }) => ({
      route,
      service: read.service.name,
      certificate: "-",
      url: "",
      hasCertificateFault: false,
      checkedBy: 0,
      protection: "",
      leadsTo: "",
      fault: reason,
      faultCode: code,
    }));
    const table = tables.get(read.service.cluster ?? "");
    return [...validRoutes({ ...read, table, access: readAccess(service, facts) }, sources), ...invalid];
  });
  return rows.sort((a, b) => (a.route < b.route ? -1 : a.route > b.route ? 1 : 0));
}

function validRoutes(
  { service, access, table }: ReadService & { readonly access: ServiceAccess; readonly table: RouteTable | undefined },
  { facts, refusal, isRunning, seen, certificates }: ReportSources,
): readonly RouteReport[] {
  const { id: serviceId, redirects = [], cluster = "" } = service;
  const proxies = facts.proxySets().find(({ settings }) => settings.cluster === cluster)?.settings;
  const hasDefault = proxies?.defaultCertificate === "self-signed";
  const refused = refusal === undefined ? [] : refusedRoutes(access.service, service, refusal);
  const leading = new Map(redirects.map(({ host, path, to }) => [`${host}${path}`, to]));
  const entriesAt = (route: string, host: string) =>
    shownEntries(service).filter(({ hosts, path }) => `${host}${path}` === route && hosts.includes(host));
  const faultOf = (route: string, host: string): RouteFault | undefined => {
    if (cluster !== "" && proxies === undefined) {
      return {
        code: "no-proxy",
        reason: `there are no proxies ${cluster}: ${shell`weft http enable --cluster ${cluster}`}`,
      };
    }
    if (proxies === undefined && facts.proxySets().length > 0) {
      return { code: "no-proxy", reason: "only named sets of proxies are running: weft http enable" };
    }
    if (leading.has(route)) return proxies && observedFault({ serviceId, cluster, entries: [] }, seen);
    const entries = entriesAt(route, host);
    if (!hasDefault && !entries.some(isForPlain) && !certificates.known.some((one) => covers(one, host))) {
      return { code: "no-certificate", reason: withoutCertificate };
    }
    if (!isRunning(serviceId)) return { code: "no-task", reason: "no running task" };
    const { reason } = refused.find((one) => one.route === route) ?? {};
    if (reason !== undefined) return { code: "unreachable", reason };
    const isLost = table !== undefined && entries.every((entry) => isShadowed({ serviceId, host, entry }, table));
    return (
      proxies &&
      (observedFault({ serviceId, cluster, entries }, seen) ??
        (isLost ? shadowedFault : responseFault({ serviceId, route }, seen)))
    );
  };
  const named = [
    ...shownEntries(service).flatMap(({ hosts, path }) => hosts.map((host) => ({ host, path }))),
    ...redirects,
  ];
  return [...new Map(named.map(({ host, path }) => [`${host}${path}`, host]))].map(([route, host]) => {
    const fault = faultOf(route, host);
    const lastMinute = recentRequests({ route, cluster }, seen);
    const needsTls = entriesAt(route, host).some((entry) => !isForPlain(entry) || entry.options.passesTls === true);
    const isHttps = needsTls || certificates.known.some((one) => covers(one, host));
    const isPassedThrough = table?.passed.has(host) === true;
    const hidesPassword = isPublicName(host) && entriesAt(route, host).some(({ options }) => options.hidesPassword);
    return {
      route,
      service: service.name,
      certificate: isPassedThrough ? "-" : (certificateOf(host, certificates) ?? (hasDefault ? "self-signed" : "-")),
      url: urlOf(route, { host, isHttps, settings: proxies ?? defaultSettings }),
      hasCertificateFault: !isPassedThrough && hasCertificateFault(host, certificates),
      checkedBy: seen.reports.filter((one) => one.cluster === cluster).length,
      protection: describeProtection(access, route),
      ...(hidesPassword && !isHttps && { needsHttps: true }),
      leadsTo: leading.get(route) ?? "",
      fault: fault?.reason ?? "",
      faultCode: fault?.code ?? "",
      ...(lastMinute && { lastMinute }),
    };
  });
}

/** Proxies report by service and port, which hides a route that has lost its requests beside one that has not. */
function isShadowed(
  { serviceId, host, entry }: { readonly serviceId: string; readonly host: string; readonly entry: Entry },
  { routes, plainRoutes }: RouteTable,
): boolean {
  if (!hasTasks(entry) || entry.conditions !== undefined || entry.options.passesTls === true) return false;
  return [routes, plainRoutes]
    .flatMap((one) => one.get(routeOf(host, entry.path))?.targets ?? [])
    .every((target) => target.serviceId !== serviceId);
}

function urlOf(
  route: string,
  { host, isHttps, settings }: { readonly host: string; readonly isHttps: boolean; readonly settings: ProxySettings },
): string {
  if (host.startsWith("*")) return "";
  const [scheme, port, usual] = isHttps ? ["https", settings.httpsPort, 443] : ["http", settings.httpPort, 80];
  return `${scheme}://${host}${port === usual ? "" : `:${port}`}${route.slice(host.length)}`;
}

function hasCertificateFault(host: string, { known, failures, nowMs }: CertificateFacts): boolean {
  const one = servedFor(known, host, nowMs);
  return failures?.has(host) === true || (one !== undefined && !isValidAt(one, nowMs));
}

/** The status of a route that is served by HTTPS only and has no certificate. */
const withoutCertificate =
  "is for HTTPS only and has no certificate: order one with weft http enable --email ADDRESS, use --default-certificate self-signed, or serve it by HTTP with the label weft.http.plain=true";

const dayMs = 86_400_000;

function certificateOf(host: string, { known, failures, nowMs }: CertificateFacts): string | undefined {
  const one = servedFor(known, host, nowMs);
  const failure = failures?.get(host);
  const covering = known.filter((certificate) => covers(certificate, host));
  const retryNote = failure && `next try ${timeOf(retryTime(failure, covering))}: ${failure.reason}`;
  if (one === undefined) return retryNote && `none, ${retryNote}`;
  const validity = validityOf(one, nowMs);
  return `${one.isOrdered ? "automatic" : "own"}, ${validity}${retryNote === undefined ? "" : `, ${retryNote}`}`;
}

function validityOf({ names, beginsMs, endsMs }: KnownCertificate, nowMs: number): string {
  if (names.length === 0) return "has no alternative names";
  if (nowMs < beginsMs) return `not valid before ${timeOf(beginsMs)}`;
  return nowMs < endsMs ? `${Math.floor((endsMs - nowMs) / dayMs)} days` : "has ended";
}

/** Formats a time as `2027-01-31 14:05 UTC`. */
function timeOf(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}
