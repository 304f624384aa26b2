// Reads who may use the routes of each service.
import type { Labels } from "../../../lib/base/labels/model.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { stackOf } from "../labels/target.ts";
import type { ForwardAuth } from "../middlewares.ts";
import { type Entry, hasTasks, type Redirect, routesOf } from "../model.ts";
import { type ReadService, readService, type SwarmFacts } from "../service.ts";
import { servingOf } from "../serving.ts";
import { entriesOf } from "../table.ts";
import { type Guard, guardsOf, liftedGuards, requestedGuards } from "./guards.ts";

export interface Owner {
  readonly name: string;
  /** Empty for a service that is in no stack. */
  readonly stack: string;
}

/** The openings to which a service's labels agree. */
export interface Consent {
  /** The guards that it does without. */
  readonly lifted: readonly Guard[];
  /** The stacks and services with which it shares visitors. */
  readonly partners: readonly string[];
}

export interface RouteAccess {
  /** The same for a route that has not changed. */
  readonly key: string;
  readonly owner: Owner;
  /** Those of its service. */
  readonly id: string;
  readonly createdMs: number;
  readonly cluster: string;
  readonly entry: Entry;
  /** Whether requests can reach tasks. Other routes are closed, or only redirect. */
  readonly isServed: boolean;
  readonly guards: readonly Guard[];
  readonly signIns: readonly SignIn[];
  readonly consent: Consent;
}

/** The service that decides who gets in, or a host outside the swarm. */
interface SignIn extends Owner {
  /** The name or alias in the label. */
  readonly calledAs: string;
  /** Whether the route's own service has its full name in a label. */
  readonly isStated: boolean;
}

/** The guards that labels request for one of Traefik's routers. Other labels have one router with an empty name. */
export interface RequestedGuards {
  readonly router: string;
  readonly guards: readonly Guard[];
}

export interface ServiceAccess {
  readonly service: Service;
  readonly owner: Owner;
  readonly cluster: string;
  readonly routes: readonly RouteAccess[];
  readonly redirects: readonly Redirect[];
  /** The routes that are not served because of their labels. */
  readonly faulty: readonly string[];
  readonly requested: readonly RequestedGuards[];
  readonly consent: Consent;
}

/** A removed service has no `next`. */
export interface AccessChange {
  readonly old: ServiceAccess;
  readonly next: ServiceAccess | undefined;
}

export function servedRoutes(access: ServiceAccess | undefined): readonly RouteAccess[] {
  return access?.routes.filter(({ isServed }) => isServed) ?? [];
}

export function coversPath(entry: Entry, path: string): boolean {
  return routesOf("", entry).some((prefix) => `${path}/`.startsWith(prefix));
}

export function ownerOf({ spec }: Service): Owner {
  return { name: spec?.annotations?.name ?? "", stack: stackOf(spec?.annotations?.labels ?? {}) };
}

export function isSameStack(one: Owner, other: Owner): boolean {
  return one.stack !== "" && one.stack === other.stack;
}

const sharingLabel = "weft.http.shares-with";

type Party = Pick<RouteAccess, "owner" | "consent">;

/** The label that `taker` lacks to get the visitors of `from`. It names one of them, so a copy of the file lacks it too. */
export function missingPartner(from: Party, taker: Party): readonly string[] {
  const names = ({ consent }: Party, { owner }: Party) =>
    consent.partners.some((name) => name === owner.name || name === owner.stack);
  return names(from, taker) || names(taker, from) ? [] : [`${sharingLabel}=${from.owner.stack || from.owner.name}`];
}

/** @param consumed gets the names that were looked up in other services. */
export function readAccess(service: Service, facts: SwarmFacts, consumed = new Set<string>()): ServiceAccess {
  const labels = service.spec?.annotations?.labels ?? {};
  const proxies = facts.proxySets().map(({ settings }) => settings);
  const read = readService(service, facts, proxies);
  for (const name of read?.consumed ?? []) consumed.add(name);
  const traefik = read && servingOf(service, facts, proxies).traefik;
  const definitionOf = (name: string) => {
    consumed.add(name);
    return traefik?.names.definitionOf(name) ?? [];
  };
  const ofRouters = (traefik?.names.routersOf(traefik.labels, "http") ?? []).map((router) => ({
    router: router.name,
    guards: requestedGuards(labels, { ...router, names: { definitionOf } }),
  }));
  const requested = ofRouters.length > 0 ? ofRouters : [{ router: "", guards: requestedGuards(labels) }];
  const owner = ownerOf(service);
  const consent = { lifted: liftedGuards(labels), partners: readLabel(labels, sharingLabel) ?? [] };
  return {
    service,
    consent,
    owner,
    cluster: read?.service.cluster ?? "",
    redirects: read?.service.redirects ?? [],
    routes: read === undefined ? [] : accessOfRoutes(read, { owner, requested, consent, facts, labels }),
    faulty: read?.faults.map(({ route }) => route) ?? [],
    requested,
  };
}

function accessOfRoutes(
  { service }: ReadService,
  context: Pick<ServiceAccess, "requested" | "consent"> & {
    readonly owner: Owner;
    readonly facts: SwarmFacts;
    readonly labels: Labels;
  },
): readonly RouteAccess[] {
  const { owner, requested, consent, facts, labels } = context;
  const { id, cluster = "", createdMs } = service;
  const whenClosed = [...new Set(requested.flatMap(({ guards }) => guards))];
  return entriesOf(service).map((entry) => {
    const middlewares = entry.middlewares ?? [];
    const route = {
      owner,
      id,
      createdMs,
      cluster,
      entry,
      isServed: hasTasks(entry) && entry.byTls !== "never",
      guards: middlewares[0]?.kind === "closed" ? whenClosed : guardsOf(entry),
      signIns: middlewares.flatMap((one) => (one.kind === "forward-auth" ? signInOf(one, facts, labels) : [])),
    };
    return { ...route, consent, key: JSON.stringify(route) };
  });
}

function signInOf({ callee, origin }: ForwardAuth, facts: SwarmFacts, labels: Labels): SignIn {
  const calledAs = new URL(origin).hostname.replace(/^tasks\./, "");
  const service = callee.target && facts.serviceOf(callee.target.serviceId);
  const owner = service === undefined ? { name: calledAs, stack: "" } : ownerOf(service);
  const namesIt = ([label, url]: readonly [string, string]) =>
    /^weft\.http\.auth$|\.forwardauth\.address$/i.test(label) && URL.parse(url)?.origin === new URL(origin).origin;
  return {
    ...owner,
    calledAs,
    isStated: owner.name.toLowerCase() === calledAs && Object.entries(labels).some(namesIt),
  };
}

/** Describes what protects a host and path of a service, such as `password and address list`. Empty if nothing does. */
export function describeProtection({ routes }: ServiceAccess, route: string): string {
  const texts = routes
    .filter(({ isServed, entry }) => isServed && entry.hosts.some((host) => `${host}${entry.path}` === route))
    .map(({ guards, signIns, entry }) =>
      [...new Set([...guards, ...(entry.clients === undefined ? [] : ["address list"])])]
        .map((guard) => (guard === "sign-in" ? `sign-in by ${signIns.map(({ name }) => name).join(", ")}` : guard))
        .join(" and "),
    );
  const protecting = [...new Set(texts)].filter((text) => text !== "").join(" or ");
  return protecting !== "" && texts.includes("") ? `partly: ${protecting}` : protecting;
}
