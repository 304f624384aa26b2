import { shell } from "../base/foreign-text.ts";
import type { Service } from "../wire/gen/swarm_objects_pb.ts";
import { covers } from "./certificates.ts";
import type { ProxySettings } from "./haproxy/settings.ts";
import type { KnownCertificate } from "./known-certificates.ts";
import { type FaultCode, hasTasks, isForPlain, type LabelProblem, type RoutedService, shownEntries } from "./model.ts";
import { type Failure, retryTime } from "./orders/schedule.ts";
import { describeProtection, readAccess } from "./protection/access.ts";
import { readService, type SwarmFacts } from "./service.ts";

/** One route, as users see it. */
export interface RouteReport {
  /** The route, such as `shop.example.com/api`. */
  readonly route: string;
  readonly service: string;
  readonly running: number;
  readonly wanted: number;
  /** The certificate for HTTPS, such as `automatic, 71 days`, or why there is none. */
  readonly certificate: string;
  /** Such as `password` or `sign-in by auth`; empty if everybody may use it. */
  readonly protection: string;
  /** The address to which requests are redirected; empty if they are served. */
  readonly leadsTo: string;
  /** Why the route is not served; empty if it is. */
  readonly fault: string;
  readonly faultCode: FaultCode | "";
}

/** The certificates and failed orders that the report needs. */
export interface CertificateFacts {
  /** All certificates. Of several for one host, the first is served. */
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

export interface CountedService {
  readonly service: Service;
  readonly running: number;
  readonly wanted: number;
}

/** Every route that services request, sorted by name. Pure. */
export function reportRoutes(
  services: readonly CountedService[],
  swarm: SwarmFacts & { readonly refusal?: RouteRefusal },
  /** The settings of all sets of proxies. */
  proxies: readonly ProxySettings[],
  certificates: CertificateFacts,
): readonly RouteReport[] {
  const state = { services: services.map(({ service }) => service), facts: swarm };
  const rows = services.flatMap(({ service, running, wanted }): readonly RouteReport[] => {
    const read = readService(service, swarm, proxies);
    if (read === undefined) return [];
    const { redirects = [], cluster = "", name } = read.service;
    const entries = shownEntries(read.service);
    const row = { service: name, running, wanted, leadsTo: "", protection: "" };
    const access = readAccess(service, state);
    const isMissing = cluster !== "" && !proxies.some((one) => one.cluster === cluster);
    const missing = isMissing ? `there are no proxies ${cluster}: ${shell`weft http enable --cluster ${cluster}`}` : "";
    const hasDefault = proxies.some((one) => one.cluster === cluster && one.defaultCertificate === "self-signed");
    const leading = new Map(redirects.map(({ host, path, to }) => [`${host}${path}`, to]));
    const routes = new Map(
      [...entries, ...redirects.map(({ host, path }) => ({ hosts: [host], path }))].flatMap(({ hosts, path }) =>
        hosts.map((host) => [`${host}${path}`, host] as const),
      ),
    );
    const plain = new Set(
      entries.filter(isForPlain).flatMap(({ hosts, path }) => hosts.map((host) => `${host}${path}`)),
    );
    const blocked = swarm.refusal === undefined ? [] : refusedRoutes(service, read.service, swarm.refusal);
    const served = [...routes].map(([route, host]): RouteReport => {
      const leadsTo = leading.get(route) ?? "";
      const isShut = !hasDefault && !plain.has(route) && !certificates.known.some((one) => covers(one, host));
      const own = isShut ? withoutCertificate : running === 0 ? "no running task" : "";
      const problem =
        missing || (leadsTo === "" ? own || (blocked.find((one) => one.route === route)?.reason ?? "") : "");
      const protection = describeProtection(access, route);
      return {
        ...row,
        route,
        protection,
        certificate: certificateOf(host, certificates) ?? (hasDefault ? "self-signed" : "-"),
        leadsTo,
        fault: problem,
        faultCode: "",
      };
    });
    const refused = read.faults.map(
      ({ route, reason, code }): RouteReport => ({
        ...row,
        route,
        certificate: "-",
        fault: reason,
        faultCode: code ?? "",
      }),
    );
    return [...served, ...refused];
  });
  return rows.sort((a, b) => (a.route < b.route ? -1 : a.route > b.route ? 1 : 0));
}

/** The status of a route that is served by HTTPS only and has no certificate. */
const withoutCertificate =
  "is for HTTPS only and has no certificate: order one with weft http enable --email ADDRESS, use --default-certificate self-signed, or serve it by HTTP with the label weft.http.plain=true";

const dayMs = 86_400_000;

function certificateOf(host: string, { known, failures, nowMs }: CertificateFacts): string | undefined {
  const one = known.find((certificate) => covers(certificate, host));
  const failure = failures?.get(host);
  const retryNote = failure && `next try ${timeOf(retryTime(failure))}: ${failure.reason}`;
  if (one === undefined) return retryNote && `none, ${retryNote}`;
  const days = Math.floor((one.endsMs - nowMs) / dayMs);
  const left = days < 0 ? "has ended" : `${days} days`;
  return `${one.isOrdered ? "automatic" : "own"}, ${left}${retryNote === undefined ? "" : `, ${retryNote}`}`;
}

/** Formats a time as `2027-01-31 14:05 UTC`. */
function timeOf(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}
