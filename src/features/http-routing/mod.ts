/**
 * HTTP routing: many services behind two ports of every node. This module decides what services' labels mean, and makes
 * HAProxy on this node follow the labels and the tasks. Managers send the services to the nodes, and the swarm runs the
 * proxies as a service of its own.
 */

export { covers } from "./certificates.ts";
export { defaultSettings, settingsFields } from "./haproxy/settings.ts";
export { readKnownCertificates, type UnusableCertificate } from "./known-certificates.ts";
export * from "./orders/account.ts";
export { ownerOf, readAccess } from "./protection/access.ts";
export { closedRoutes } from "./protection/closed-routes.ts";
export { formerRoutesIn, formerRoutesKind, formerRoutesOf } from "./protection/former-records.ts";
export { type FormerRoutes, formerRouteSchema, formerServiceSchema, groupOf } from "./protection/former-routes.ts";
export { ignoredRouters, misspeltSignIns } from "./protection/ineffective-labels.ts";
export { portsAroundGuards } from "./protection/open-ports.ts";
export { describeRefusal, describeRouteOpening, findOpenings } from "./protection/openings.ts";
export {
  routeImpact,
  versionsAt,
} from "./protection/route-openings.ts";
export { factsOf, type Routing, routingIn } from "./protection/routing.ts";
export { foreignAliasWarnings } from "./protection/sign-in-aliases.ts";
export { readDnsProgram } from "./proxies/account.ts";
export { awaitProxies } from "./proxies/await-proxies.ts";
export {
  disableProxies,
  enableProxies,
  findService,
  isProxyService,
  proxySettingsOf,
  restoreProxies,
} from "./proxies/enable.ts";
export { checkLoopbackSources } from "./proxies/loopback-sources.ts";
export { servedRoutersMigration } from "./proxies/migration.ts";
export { isOutdatedProxy } from "./proxies/outdated.ts";
export { planProxies, readRoutingObjects, routingFacts } from "./proxies/plan.ts";
export {
  awaitRouteTasks,
  compareReleasePages,
  countServiceRequests,
  probeStackPages,
  readRouteTraffic,
  readServiceRequests,
} from "./proxies/proxy-calls.ts";
export { readClosedPorts, readRouteStatus } from "./proxies/status.ts";
export { ableLabel, isProxyTask, proxyService, proxyServiceName, settingsOfProxy } from "./proxy-service.ts";
export { decodeRules, encodeRules, proxySetOf, withRules } from "./proxy-sets.ts";
export { type RouteRefusal, type RouteReport, refusedRoutes } from "./report.ts";
export { forecastRoutes } from "./route-forecast.ts";
export { isRouted, readService } from "./service.ts";
export { affectsRoutes } from "./service-links.ts";
export { swarmFacts } from "./swarm-facts.ts";
export { routeTable } from "./table.ts";
export { defaultTraefik, SettingsError } from "./traefik-settings/model.ts";
export { readTraefikSettings } from "./traefik-settings/read.ts";
