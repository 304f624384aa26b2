import * as z from "zod";
import { parseJson } from "../../lib/base/json.ts";
import { getOwn } from "../../lib/base/records.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../lib/wire/gen/swarm_specs_pb.ts";
import { messageOf } from "../../lib/wire/json/fields.ts";
import type { ProxySettings } from "./haproxy/settings.ts";
import { TraefikView } from "./labels/traefik-view.ts";
import { isProxyTask, settingsOfProxy } from "./proxy-service.ts";
import { defaultTraefik, type TraefikSettings, traefikMessage } from "./traefik-settings/model.ts";

/** How managers read labels for a set of proxies. A set without them chooses no network for a service that has several. */
export interface LabelRules {
  /** Missing until Traefik's settings are read. */
  readonly traefik?: TraefikSettings;
}

/** A set serves this as long as it lacks the settings that would decide it. Only `proxies/migration.ts` finds this out. */
export interface Served {
  /** The entry point of its port for HTTP. */
  readonly entryPoint?: string;
  /** Traefik's routers for HTTP, each as `SERVICE/ROUTER`. */
  readonly routers?: readonly string[];
}

export interface ProxySet {
  readonly settings: ProxySettings;
  readonly rules: LabelRules | undefined;
  /** Set if it reads Traefik's labels. */
  readonly view: TraefikView | undefined;
}

/** It is a label of the service and not of its containers, so a change replaces no proxy. */
const rulesLabel = "weft.http-rules";
const rulesMessage = messageOf<LabelRules>({ traefik: traefikMessage.exactOptional() });

const servedLabel = "weft.http-served";
const servedMessage = messageOf<Served>({
  entryPoint: z.string().exactOptional(),
  routers: z.array(z.string()).exactOptional(),
});

export function encodeRules(rules: LabelRules): string {
  return JSON.stringify(z.encode(rulesMessage, rules));
}

/** Damaged rules close Traefik's routes. */
export function decodeRules(text: string): LabelRules {
  try {
    return rulesMessage.parse(JSON.parse(text));
  } catch {
    return lostRules;
  }
}

const lostRules = {
  traefik: {
    unknown: `the label ${rulesLabel} of the proxies' service is damaged; read them again with weft http enable --traefik-labels`,
    definitions: {},
  },
} satisfies LabelRules;

/**
 * The proxies' service with the rules in a label, so that they change in one write with its settings.
 * @param before the service that it replaces.
 */
export function withRules(spec: ServiceSpec, rules: LabelRules | undefined, before?: Service): ServiceSpec {
  const { routers, ...served } = servedOf(before?.spec);
  const kept = { ...served, ...(routers && rules?.traefik === undefined && { routers }) };
  const withKept = Object.keys(kept).length === 0 ? spec : withServed(spec, kept);
  return rules === undefined ? withKept : withLabel(withKept, rulesLabel, encodeRules(rules));
}

export function withServed(spec: ServiceSpec, served: Served): ServiceSpec {
  return withLabel(spec, servedLabel, JSON.stringify(served));
}

function withLabel(spec: ServiceSpec, name: string, text: string): ServiceSpec {
  if (spec.annotations === undefined) return spec;
  return { ...spec, annotations: { ...spec.annotations, labels: { ...spec.annotations.labels, [name]: text } } };
}

/** A damaged label serves nothing, and the fault of each router says what to do. */
function servedOf(spec: ServiceSpec | undefined): Served {
  const text = getOwn(spec?.annotations?.labels, servedLabel) ?? "{}";
  return servedMessage.safeParse(parseJson(text)).data ?? {};
}

/** A specification never changes in place, and the view caches its work for all services. */
const known = new WeakMap<ServiceSpec, ProxySet>();

/** The set of proxies that a service runs; undefined for other services. Cheap. */
export function proxySetOf({ spec }: Service): ProxySet | undefined {
  if (spec === undefined || known.has(spec)) return spec && known.get(spec);
  if (spec.task === undefined || !isProxyTask({ spec: spec.task })) return undefined;
  const text = getOwn(spec.annotations?.labels, rulesLabel);
  const set = proxySet(
    settingsOfProxy({ spec: spec.task }),
    text === undefined ? undefined : decodeRules(text),
    servedOf(spec),
  );
  known.set(spec, set);
  return set;
}

/** @param stored undefined also if the service is gone, while its last tasks still run. */
export function proxySet(settings: ProxySettings, stored: LabelRules | undefined, served: Served = {}): ProxySet {
  const rules = settings.followsTraefik === true && stored?.traefik === undefined ? lostRules : stored;
  if (!settings.readsTraefik) return { settings, rules, view: undefined };

  const traefik: TraefikSettings = rules?.traefik ?? defaultTraefik;
  const { entryPoint, routers = [] } = served;
  const lacksEntryPoints = settings.entryPoints === undefined && traefik.entryPoints === undefined;
  const named = lacksEntryPoints &&
    entryPoint !== undefined && { entryPoints: { [entryPoint]: { port: settings.httpPort } } };
  const onlyRouters = rules?.traefik === undefined ? routers : undefined;
  return { settings, rules, view: new TraefikView({ ...settings, ...named }, traefik, onlyRouters) };
}

/**
 * The set for a service that has Traefik's labels and names no set: the first whose Traefik serves it. Undefined if
 * there is none.
 * @param networks the names of the service's networks.
 */
export function setByTraefik(
  sets: readonly ProxySet[],
  { labels, networks }: { readonly labels: Readonly<Record<string, string>>; readonly networks: readonly string[] },
): ProxySet | undefined {
  return sets
    .toSorted((a, b) => (a.settings.cluster < b.settings.cluster ? -1 : 1))
    .find(({ view, rules }) => {
      const { service, provider } = rules?.traefik ?? {};
      const isReached = !service?.networks.length || networks.some((name) => service.networks.includes(name));
      return view !== undefined && provider !== undefined && isReached && view.whyIgnored(labels) === undefined;
    });
}
