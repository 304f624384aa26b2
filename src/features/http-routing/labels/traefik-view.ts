import { messageOf } from "../../../lib/base/errors.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { LabelProblem } from "../model.ts";
import { whyIgnored } from "../traefik-settings/constraints.ts";
import type { TlsDemand, TraefikEntryPoint, TraefikSettings } from "../traefik-settings/model.ts";
import { defaultRuleOf, normalized } from "../traefik-settings/templates.ts";
import { type Listening, type PlacedEntryPoint, placeEntryPoints } from "./entry-points.ts";
import { type Labels, namesOf, type Protocol, SharedNames, traefikLabels, traefikLinks } from "./traefik-names.ts";
import { hasTls } from "./traefik-service.ts";
import { truths } from "./values.ts";

type LabelRecord = Readonly<Record<string, string>>;

/** A service's name and labels. */
export interface Labelled {
  readonly name: string;
  readonly labels: LabelRecord;
}

/** The labels of a service with Traefik's settings applied. */
export interface AppliedLabels {
  readonly labels: LabelRecord;
  /** The routers that were taken out. */
  readonly faults: readonly LabelProblem[];
}

/** The labels of a router, without its name: `rule`, `tls.options`. */
type RouterLabels = ReadonlyMap<string, string>;

/**
 * The labels of services as one Traefik sees them. Like Traefik, it leaves out services and routers that its settings
 * exclude, fills in the default rule, and copies the middlewares and TLS of each entry point into its routers. So the
 * reader of labels needs to know none of these settings. Pure.
 */
export class TraefikView {
  /** The proxies against which the applied labels are read. */
  readonly listening: Listening;
  readonly #traefik: TraefikSettings;
  /** Undefined if Traefik's entry points are unknown. */
  readonly #entryPoints: ReadonlyMap<string, PlacedEntryPoint> | undefined;
  /** The labels of a service never change in place. */
  readonly #applied = new WeakMap<LabelRecord, AppliedLabels>();
  readonly #onlyRouters: ReadonlySet<string> | undefined;
  #fromFiles: AppliedLabels | undefined;

  /** @param onlyRouters the routers for HTTP that may be served, each as `SERVICE/ROUTER`; without it, all may. */
  constructor(proxies: Listening, traefik: TraefikSettings, onlyRouters?: readonly string[]) {
    this.#onlyRouters = onlyRouters && new Set(onlyRouters);
    this.#traefik = traefik;
    this.#entryPoints = traefik.entryPoints && placeEntryPoints(proxies, traefik);
    this.listening = { ...proxies, traefik, ...(this.#entryPoints !== undefined && { entryPoints: {} }) };
  }

  /** Why Traefik does not read a service with these labels; undefined if it does. */
  whyIgnored(labels: LabelRecord): string | undefined {
    const { unknown, provider } = this.#traefik;
    return unknown === undefined
      ? provider && whyIgnored(labels, provider)
      : `Traefik's settings are unknown: ${unknown}`;
  }

  apply(service: Labelled): AppliedLabels {
    return this.#applied.getOrInsertComputed(service.labels, () => this.#apply(service));
  }

  /** Does the work that `namesOf` needs for one service in advance. */
  preload(service: Labelled): void {
    traefikLinks(this.apply(service).labels);
  }

  /**
   * The names in the labels of all services, in Traefik's files, and in the labels that its own service had.
   * @param providing finds at least the services whose applied labels provide a name.
   */
  namesOf(providing: (name: string) => readonly Labelled[]): SharedNames {
    const recordsOf = (name: string) => providing(name).map((service) => this.apply(service).labels);
    const isDefined = (name: string) => recordsOf(name).some((record) => traefikLinks(record).provided.includes(name));
    const kept = Object.entries(this.#traefik.service?.middlewares ?? {}).filter(
      ([label]) => !isDefined(label.toLowerCase().split(".", 4).slice(1).join(".")),
    );
    this.#fromFiles ??= this.#withEntryPoints(traefikLabels(this.#traefik.definitions));
    const own = [this.#fromFiles.labels, Object.fromEntries(kept)];
    return new SharedNames((name) => [...recordsOf(name), ...own]);
  }

  #apply(service: Labelled): AppliedLabels {
    const others = Object.fromEntries(Object.entries(service.labels).filter(([label]) => !/^traefik\./i.test(label)));
    // A name with a provider would pass for one from the files.
    const own = new Map([...traefikLabels(service.labels)].filter(([label]) => !/^\w+\.\w+\.[^.]*@/.test(label)));
    const isDisabled = truths.get(own.get("enable") ?? "") === false;
    const ignored = this.whyIgnored(service.labels);
    if (isDisabled || own.size === 0) return { labels: others, faults: [] };
    if (ignored !== undefined) {
      const rules = [...own].flatMap(([label, rule]) => (/^\w+\.routers\.[^.]+\.rule$/.test(label) ? rule : []));
      const excluded = this.#traefik.unknown === undefined && ({ code: "excluded" } as const);
      return { labels: others, faults: [...new Set(rules)].map((route) => ({ route, reason: ignored, ...excluded })) };
    }
    const problems = [...this.#dropUnlisted(own, service), ...this.#addDefaultRules(own, service)];
    const { labels, faults } = this.#withEntryPoints(own);
    return { labels: { ...others, ...labels }, faults: [...problems, ...faults] };
  }

  #dropUnlisted(own: Map<string, string>, { name }: Labelled): readonly LabelProblem[] {
    const unlisted = namesOf(own, "http.routers").filter(
      (router) => this.#onlyRouters?.has(`${name}/${router}`) === false,
    );
    const reason =
      "Traefik's settings have not been read, and may keep it closed: run weft http enable --traefik-labels";
    return unlisted.map((router) => {
      const route = own.get(`http.routers.${router}.rule`) ?? `router ${router}`;
      for (const label of own.keys()) if (label.startsWith(`http.routers.${router}.`)) own.delete(label);
      return { route, reason };
    });
  }

  #addDefaultRules(own: Map<string, string>, { name, labels }: Labelled): readonly LabelProblem[] {
    const template = this.#traefik.provider?.defaultRule;
    const named = namesOf(own, "http.routers");
    const routers =
      named.length === 0 && namesOf(own, "http.services").length === 1 ? [normalized(name).toLowerCase()] : named;
    const without = routers.filter((router) => !own.get(`http.routers.${router}.rule`));
    if (template === undefined || without.length === 0) return [];
    try {
      const rule = defaultRuleOf(template, name, labels);
      for (const router of without) own.set(`http.routers.${router}.rule`, rule);
      return [];
    } catch (error) {
      return [{ route: name, reason: `cannot use Traefik's default rule: ${messageOf(error)}` }];
    }
  }

  #withEntryPoints(own: Labels): AppliedLabels {
    const { routed = [], rest = [] } = Object.groupBy(own, ([label]) =>
      /^(http|tcp)\.routers\.[^.]+\./.test(label) ? "routed" : "rest",
    );
    const routers = Map.groupBy(routed, ([label]) => label.split(".", 3).join("."));
    const labels = new Map(rest);
    const problems: LabelProblem[] = [];
    const redirected: LabelProblem[] = [];
    for (const [prefix, entries] of routers) {
      const router = new Map(entries.map(([label, value]) => [label.slice(prefix.length + 1), value]));
      const route = router.get("rule") ?? prefix;
      try {
        const copies = this.#copiesOf(router, prefix.startsWith("tcp") ? "tcp" : "http");
        if (copies.length === 0) redirected.push({ route, reason: "its entry point redirects all requests" });
        let name = prefix;
        for (const copy of copies) {
          for (const [label, value] of copy) labels.set(`${name}.${label}`, value);
          do name = `${name}-`;
          while (routers.has(name) || labels.has(`${name}.entrypoints`));
        }
      } catch (error) {
        problems.push({ route, reason: messageOf(error) });
      }
    }
    return {
      labels: Object.fromEntries([...labels].map(([label, value]) => [`traefik.${label}`, value])),
      // Beside a router for HTTPS, one for HTTP is usual and not needed.
      faults: [...problems, ...(labels.size === rest.length ? redirected : [])],
    };
  }

  /**
   * The router once for each set of its entry points that treat it alike.
   * @throws if Traefik would not serve it on the proxies' ports.
   */
  #copiesOf(router: RouterLabels, protocol: Protocol): readonly RouterLabels[] {
    const isPassing = protocol === "tcp" && router.has("tls.passthrough");
    if (protocol === "tcp" && !isPassing) return [router];
    this.#checkProvider(router);
    if (this.#entryPoints === undefined) return [isPassing ? router : this.#onEntryPoint(router, undefined)];
    const points = this.#entryPointsOf(router, this.#entryPoints);
    const priority = Number(router.get("priority")) || (router.get("rule")?.length ?? 0);
    const copies = points
      .filter(({ redirectPriority }) => isPassing || redirectPriority === undefined || priority > redirectPriority)
      .map((point) => ({ point, copy: isPassing ? router : this.#onEntryPoint(router, point) }));
    return [...Map.groupBy(copies, ({ copy }) => JSON.stringify([...copy])).values()].map(
      (same) => new Map([...(same[0]?.copy ?? []), ["entrypoints", same.map(({ point }) => point.servedAs).join()]]),
    );
  }

  #checkProvider(router: RouterLabels): void {
    const own = this.#traefik.provider?.name;
    const [name, provider] =
      /[^,\s]+@(swarm|docker)\b/i.exec(`${router.get("middlewares")},${router.get("service")}`) ?? [];
    if (own !== undefined && name !== undefined && provider !== own) {
      throw new Error(`${name} does not exist for this Traefik, whose provider is called ${own}`);
    }
  }

  /** The router's entry points that the proxies serve, those for HTTPS first. @throws if there is none. */
  #entryPointsOf(router: RouterLabels, all: ReadonlyMap<string, PlacedEntryPoint>): readonly PlacedEntryPoint[] {
    const named = (router.get("entrypoints") ?? "").split(",").flatMap((name) => name.trim().toLowerCase() || []);
    const names = named.length > 0 ? named : [...all].flatMap(([name, { isDefault }]) => (isDefault ? name : []));
    const served = names.flatMap((name) => all.get(name) ?? []).filter(({ servedAs }) => servedAs !== undefined);
    if (served.length > 0) return served.sort((a, b) => Number(a.servedAs === "web") - Number(b.servedAs === "web"));
    const reasons = names.map((name) => all.get(name)?.problem ?? `Traefik has no entry point ${name}`);
    throw new Error(reasons.join("; ") || "Traefik has no default entry point");
  }

  #onEntryPoint(router: RouterLabels, point: TraefikEntryPoint | undefined): RouterLabels {
    const copy = new Map(router);
    const middlewares = [...(point?.middlewares ?? []), router.get("middlewares") || []].flat();
    if (middlewares.length > 0) copy.set("middlewares", middlewares.join());
    const hasOwnTls = hasTls(new Map([...router].map(([label, value]) => [`http.routers..${label}`, value])), "");
    const options = hasOwnTls ? router.get("tls.options") || "default" : point?.tlsOptions;
    if (options === undefined) return copy;
    copy.set("tls", "true");
    const demand = this.#demandOf(options);
    // The reader refuses a router with TLS options, and keeps its requests from other routers.
    if (demand === undefined || demand === "certificate") copy.set("tls.options", options);
    else copy.delete("tls.options");
    if (demand === "tls-1.3") copy.set("tls.only13", "true");
    return copy;
  }

  /** Undefined for options that are unknown. */
  #demandOf(options: string): TlsDemand | undefined {
    const { tlsDemands } = this.#traefik;
    if (options === "default") return getOwn(tlsDemands, options) ?? "nothing";
    return options.endsWith("@file") ? getOwn(tlsDemands, options.slice(0, -"@file".length).toLowerCase()) : undefined;
  }
}
