import { create } from "@bufbuild/protobuf";
import type { Networks } from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { type Secret, type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceRecords } from "../../../swarm/shared/mod.ts";
import { defaultSettings, type ProxySettings } from "../haproxy/settings.ts";
import { describeRouteOpening } from "../protection/openings.ts";
import { RouteIndex } from "../protection/route-index.ts";
import { routeImpact } from "../protection/route-openings.ts";
import { proxyService, proxyServiceName } from "../proxy-service.ts";
import { encodeRules, type LabelRules, proxySetOf, withRules } from "../proxy-sets.ts";
import { httpsOnlyHosts, type RouteEffect, routeEffects } from "../route-changes.ts";
import type { SwarmFacts } from "../service.ts";
import { swarmFacts } from "../swarm-facts.ts";
import { runsTraefik } from "../traefik-settings/container.ts";
import { portsOf } from "../traefik-settings/read.ts";
import { chooseTraefik, isFromTraefik, savedRules, type TraefikObjects, type TraefikRequest } from "./label-rules.ts";

/** The objects of the swarm that decide its routes. */
export interface RoutingObjects extends TraefikObjects {
  readonly secrets: readonly Secret[];
}

export async function readRoutingObjects(
  control: Pick<ServiceRecords, "services" | "configs" | "secrets">,
  networks: Pick<Networks, "list" | "localIdsOfPredefined">,
): Promise<RoutingObjects> {
  const known = new Map((await networks.list()).map(({ id, spec }) => [id, spec]));
  const localIds = networks.localIdsOfPredefined();
  const [services, configs, secrets] = await Promise.all([control.services(), control.configs(), control.secrets()]);
  return { services, configs, secrets, networkOf: (id) => known.get(localIds.get(id) ?? id) };
}

/** The settings that the user has given. All others stay. */
export type ProxiesRequest = TraefikRequest &
  Pick<ProxySettings, "cluster"> &
  Partial<Omit<ProxySettings, "thumbprint" | "followsTraefik">>;

export interface ProxiesPlan {
  /** The service of this set of proxies, if it exists. */
  readonly before: Service | undefined;
  readonly settings: Omit<ProxySettings, "thumbprint">;
  readonly rules: LabelRules;
  readonly notes: readonly string[];
  readonly routes: readonly RouteEffect[];
  /** The names whose routes do not work without a certificate of their own. */
  readonly httpsOnly: readonly string[];
  /** The remedy if the ports are refused because Traefik has them. */
  readonly portHint: string | undefined;
}

/** The rules are copied into each task of the proxies. */
const maxRulesLength = 256 * 1024;

/** Decides the next settings of a set of proxies, and what they do to each route. Pure. @throws {EngineError} */
export function planProxies(swarm: RoutingObjects, request: ProxiesRequest): ProxiesPlan {
  const { traefikService, traefikFiles, ...given } = request;
  const { cluster } = given;
  const name = proxyServiceName(cluster);
  const before = swarm.services.find(({ spec }) => spec?.annotations?.name === name);
  const set = before && proxySetOf(before);
  if (before !== undefined && set === undefined) {
    const reason = `there is already another service named ${name}; remove or rename it`;
    throw new EngineError("conflict", `cannot enable HTTP routing: ${reason}`);
  }
  const { thumbprint: _account, followsTraefik: _follows, ...kept } = set?.settings ?? defaultSettings;
  const earlier = (set === undefined ? savedRules(swarm.configs, cluster) : set.rules)?.traefik;
  const isReading = given.readsTraefik ?? (traefikService ?? traefikFiles) !== undefined;
  const { settings: traefik, notes } = isReading
    ? chooseTraefik(swarm, { ...request, before: earlier, isServing: kept.readsTraefik })
    : { settings: earlier, notes: [] };
  const rules = traefik === undefined ? {} : { traefik };
  if (encodeRules(rules).length > maxRulesLength) {
    throw new EngineError(
      "invalid",
      `cannot keep Traefik's settings: they are larger than ${maxRulesLength / 1024} KiB`,
    );
  }
  const readsTraefik = isReading || (given.readsTraefik ?? kept.readsTraefik);
  const follows = readsTraefik && isFromTraefik(traefik);
  const settings = { ...kept, ...given, readsTraefik, ...(follows && { followsTraefik: true as const }) };
  const others = swarm.services.filter((one) => one !== before);
  const after = create(ServiceSchema, {
    id: before?.id ?? name,
    spec: withRules(proxyService(settings), rules, before),
  });
  const next = routingFacts({ ...swarm, services: [...others, after] });
  const routes = routeEffects(others, routingFacts(swarm), next);
  const httpsOnly =
    settings.defaultCertificate === "self-signed" ? [] : httpsOnlyHosts(others, { swarm: next, cluster });
  const objects = { ...routingFacts(swarm), routes: new RouteIndex(swarm.services) };
  const { openings } = routeImpact(objects, [{ before, after }]);
  const warnings = openings.map((one) => `Warning: ${describeRouteOpening(one)}`);
  return {
    before,
    settings,
    rules,
    notes: [...notes, ...warnings],
    routes,
    httpsOnly,
    portHint: portHintOf(others, settings),
  };
}

export function routingFacts({ networkOf, secrets, services }: RoutingObjects): SwarmFacts {
  return swarmFacts(
    networkOf,
    () => secrets,
    () => services,
  );
}

function portHintOf(
  services: readonly Service[],
  { httpPort, httpsPort }: Pick<ProxySettings, "httpPort" | "httpsPort">,
) {
  const holder = services
    .filter(runsTraefik)
    .find((one) => portsOf(one).some(({ publishedPort }) => [httpPort, httpsPort].includes(publishedPort)));
  if (holder === undefined) return undefined;
  return `${holder.spec?.annotations?.name} has these ports. Before you remove it, let Weft keep its settings: start the proxies on other ports, with --traefik-labels --http 8081 --https 8444`;
}
