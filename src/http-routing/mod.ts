/**
 * HTTP routing: many services behind two ports of every node. This module decides what services' labels mean, and makes
 * HAProxy on this node follow the labels and the tasks. Managers send the services to the nodes, and the swarm runs the
 * proxies as a service of its own.
 */

export { covers, servedFor } from "./certificates.ts";
export { haproxyProblem } from "./haproxy/program.ts";
export { defaultSettings, type ProxySettings, settingsFields } from "./haproxy/settings.ts";
export { readKnownCertificates, type UnusableCertificate } from "./known-certificates.ts";
export type { RoutedService } from "./model.ts";
export * from "./orders/account.ts";
export { newAccountKey, thumbprintOf } from "./orders/account-key.ts";
export { orderCertificate } from "./orders/authority.ts";
export { resolveAddresses } from "./orders/dns-changes.ts";
export { parseDnsCredentials } from "./orders/dns-credentials.ts";
export { checkProvider } from "./orders/lego.ts";
export { type OrdersOptions, type OrdersSwarm, runOrders } from "./orders/orders.ts";
export { readRenewalWindows } from "./orders/renewal-info.ts";
export { type AccessChange, type Owner, ownerOf, type RoutingState, readAccess } from "./protection/access.ts";
export { preloadAccess, readAllAccess } from "./protection/access-cache.ts";
export { closedRoutes } from "./protection/closed-routes.ts";
export { ignoredRouters, misspeltSignIns } from "./protection/ineffective-labels.ts";
export {
  isRestricted,
  isSuspended,
  lockedRouteSchema,
  lockedServiceOf,
  lockedServiceSchema,
  lockNameOf,
  type RouteLock,
  withGivenUpRoutes,
} from "./protection/locked-routes.ts";
export {
  describeRouteOpening,
  findOpenings,
  type Opening,
} from "./protection/openings.ts";
export { foreignAliasWarnings, withBoundAliases } from "./protection/sign-in-aliases.ts";
export { HttpProxy } from "./proxy.ts";
export { supervisorVersion, withSupervisor } from "./proxy-container.ts";
export { withProxyImage } from "./proxy-image.ts";
export { type NodeProxyReport, type Observations, proxyReportSchema } from "./proxy-report.ts";
export {
  ableLabel,
  isProxyTask,
  needsTrust,
  proxyService,
  proxyServiceName,
  settingsOfProxy,
} from "./proxy-service.ts";
export { decodeRules, encodeRules, type LabelRules, proxySetOf, withRules } from "./proxy-sets.ts";
export { ReceivedRoutes } from "./received-routes.ts";
export { type RouteRefusal, type RouteReport, refusedRoutes, reportRoutes } from "./report.ts";
export { httpsOnlyHosts, type RouteEffect, routeEffects } from "./route-changes.ts";
export { forecastRoutes } from "./route-forecast.ts";
export { type RouteChange, RoutePublisher, type SwarmObjects, type Touched, touchedBy } from "./route-publisher.ts";
export { countsOf, type RouteTraffic, statusClasses, sumTraffic } from "./route-traffic.ts";
export { isRouted, namesSecrets, readService, type SwarmFacts } from "./service.ts";
export { affectsRoutes } from "./service-links.ts";
export { swarmFacts } from "./swarm-facts.ts";
export { routeTable } from "./table.ts";
export { runsTraefik } from "./traefik-settings/container.ts";
export { defaultTraefik, SettingsError, type TraefikSettings } from "./traefik-settings/model.ts";
export type { SettingsFile } from "./traefik-settings/options.ts";
export { portsOf, type ReadSettings, readTraefikSettings } from "./traefik-settings/read.ts";
