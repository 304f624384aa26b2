// Records what the proxies of early releases have served, so that no other code needs to know how those read labels. Pure.
//
// Up to 0.2.0 Traefik's settings were not read, and only plain routers were served. Any other may be one that Traefik keeps
// closed, so it stays closed until those settings are read. Proxies of 0.1.0 did not know the names of their entry points.
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { SwarmMigration } from "../../../swarm/shared/mod.ts";
import { isStandardEntryPoint } from "../labels/entry-points.ts";
import { mayBeClosed } from "../labels/traefik.ts";
import { type Labels, namesFrom, type Router, SharedNames, traefikLabels } from "../labels/traefik-names.ts";
import { refuseOthers, serviceOf } from "../labels/traefik-service.ts";
import { LabelError, parseHost, parsePath, truths, unlessInvalid } from "../labels/values.ts";
import { proxySetOf, type Served, withServed } from "../proxy-sets.ts";

export const servedRoutersMigration: SwarmMigration = {
  name: "served-traefik-routers",
  plan: (view) => {
    const services = view.list("service");
    return services.flatMap((service) => {
      const served = servedBy(service, services);
      if (served === undefined || service.spec === undefined) return [];
      return { kind: "service", object: { ...service, spec: withServed(service.spec, served) } };
    });
  },
};

/** Undefined unless the service is a set of proxies that needs the record. */
function servedBy(service: Service, services: readonly Service[]): Served | undefined {
  const { settings, rules } = proxySetOf(service) ?? {};
  if (settings === undefined) return undefined;

  const labelled = services.flatMap(({ spec }) => spec?.annotations ?? []);
  const entryPoint = settings.entryPoints === undefined ? onlyEntryPointOf(labelled) : undefined;
  const routers = settings.readsTraefik && rules?.traefik === undefined ? plainRoutersOf(labelled) : undefined;
  if (entryPoint === undefined && routers === undefined) return undefined;
  return { ...(entryPoint && { entryPoint }), ...(routers && { routers }) };
}

type Labelled = readonly { readonly name: string; readonly labels: Readonly<Record<string, string>> }[];

/** If all routers name the same entry point, it is the one that was served. Of several, some may be meant to be private. */
function onlyEntryPointOf(services: Labelled): string | undefined {
  const enabled = services
    .map(({ labels }) => traefikLabels(labels))
    .filter((own) => truths.get(own.get("enable") ?? "true"));
  const named = enabled.flatMap((labels) =>
    [...labels].flatMap(([label, value]) => {
      const [, router, protocol] = /^((http|tcp)\.routers\.[^.]+)\.entrypoints$/.exec(label) ?? [];
      return protocol === "http" || labels.has(`${router}.tls.passthrough`) ? namesFrom(value) : [];
    }),
  );
  const [name, other] = new Set(named);
  return name === undefined || other !== undefined || isStandardEntryPoint(name) ? undefined : name;
}

/** Each as `SERVICE/ROUTER`, with the service that has the router's labels. */
function plainRoutersOf(services: Labelled): readonly string[] {
  const records = services.map(({ labels }) => labels);
  const names = new SharedNames(() => records);
  const served = new Set<string>();
  const closed = new Set<string>();
  for (const { labels } of services) {
    const routers = names.routersOf(labels, "http");
    const protectedOnes = routers.filter((router) => mayBeClosed(router.labels, router.name));
    for (const router of routers) {
      const isServed = isPlain(router) && !protectedOnes.some((other) => maySharePaths(router, other));
      (isServed ? served : closed).add(keyOf(router.name, ruleOf(router)));
    }
  }
  return services.flatMap(({ name: service, labels }) =>
    [...traefikLabels(labels)].flatMap(([label, rule]) => {
      const router = /^http\.routers\.([^.]+)\.rule$/.exec(label)?.[1] ?? "";
      return served.has(keyOf(router, rule)) && !closed.has(keyOf(router, rule)) ? `${service}/${router}` : [];
    }),
  );
}

/** Several services may have a router of one name, and a router may lead to another service than its own. */
function keyOf(router: string, rule: string): string {
  return `${router} ${rule}`;
}

function ruleOf({ name, labels }: Router): string {
  return labels.get(`http.routers.${name}.rule`) ?? "";
}

/** The labels of a router and of its service that are followed today, and were not by 0.2.0. */
const laterLabels = {
  router: /^(priority|rulesyntax|tls\.only13|observability\..+)$/,
  service: /^loadbalancer\.(healthcheck\..+|responseforwarding\.flushinterval|sticky|sticky\.cookie\.(maxage|path))$/,
};

function hasLaterLabel({ name, labels }: Router, service: string): boolean {
  const has = (prefix: string, pattern: RegExp) =>
    labels.keys().some((label) => label.startsWith(prefix) && pattern.test(label.slice(prefix.length)));
  return has(`http.routers.${name}.`, laterLabels.router) || has(`http.services.${service}.`, laterLabels.service);
}

/** Whether it has only hosts and a path, and no middleware but one that leads to HTTPS or takes that path off. */
function isPlain(router: Router): boolean {
  const { name, labels } = router;
  try {
    const { path } = matchOf(router);
    const service = serviceOf(labels, name);
    refuseOthers(labels, name, service);
    if (hasLaterLabel(router, service)) return false;
    return namesFrom(labels.get(`http.routers.${name}.middlewares`)).every((one) => isHarmless(labels, one, path));
  } catch (error) {
    if (error instanceof TypeError) throw error;
    return false;
  }
}

function isHarmless(labels: Labels, middleware: string, path: string): boolean {
  const prefix = `http.middlewares.${middleware}.`;
  const own = [...labels.keys()].filter((label) => label.startsWith(prefix));
  if (labels.get(`${prefix}redirectscheme.scheme`) === "https")
    return own.every((label) => /\.redirectscheme\.(?:scheme|permanent|port)$/.test(label));

  const stripped = labels.get(`${prefix}stripprefix.prefixes`);
  return own.length === 1 && stripped !== undefined && parsePath(prefix, stripped) === path;
}

/** Whether a plain router would answer requests of another one that is closed. */
function maySharePaths(router: Router, closed: Router): boolean {
  const [own, other] = [matchOf(router), unlessInvalid(() => matchOf(closed))];
  if (other === undefined) return true;

  const isWithin = (name: string, wider: string) => name === wider || name.replace(/^[^.]+/, "*") === wider;
  const sharesHost = own.hosts.some((a) => other.hosts.some((b) => isWithin(a, b) || isWithin(b, a)));
  return sharesHost && other.path.startsWith(own.path);
}

const hostCall = "Host\\((?:`[^`]+`,?)+\\)";
const hostCalls = `${hostCall}(?:\\|\\|${hostCall})*`;
const hostGroup = `(?:${hostCall}|\\(${hostCalls}\\))`;
const prefixCall = "PathPrefix\\(`[^`]+`\\)";
const plainRule = new RegExp(`^(?:${hostCalls}|${hostGroup}(?:&&${prefixCall})?|${prefixCall}&&${hostGroup})$`);

/** @throws {LabelError} for a rule that has more than hosts and one path. */
function matchOf(router: Router): { readonly hosts: readonly string[]; readonly path: string } {
  const rule = ruleOf(router).replace(/\s+/g, "");
  if (!plainRule.test(rule)) throw new LabelError(router.name, "is not plain");

  const names = [...rule.matchAll(/Host\(([^)]*)\)/g)].flatMap(([, list = ""]) => list.replaceAll("`", "").split(","));
  return {
    hosts: names.filter((name) => name !== "").map((name) => parseHost(router.name, name)),
    path: parsePath(router.name, /PathPrefix\(`([^`]+)`\)/.exec(rule)?.[1]),
  };
}
