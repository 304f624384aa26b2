// Keeps what was read from labels, so that a change reads only the services that it can affect.
import { setImmediate } from "node:timers/promises";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { certificateLabel } from "../node-messages.ts";
import type { NamedSecret } from "../service.ts";
import { namesConsumed, namesProvided } from "../service-links.ts";
import { type Serving, servingOf } from "../serving.ts";
import { type RoutingState, readAccess, type ServiceAccess } from "./access.ts";

/** The services that provide a name. Each is a symbol, so that results keep no earlier versions of it in memory. */
type Providers = readonly symbol[];

/** A result holds as long as everything that it has looked up is the same. */
interface Result {
  readonly access: ServiceAccess;
  readonly lookups: readonly Lookup[];
  /** Set if it has Traefik's labels. All services of a set of proxies see the same middlewares. */
  readonly cluster: string | undefined;
}

interface Lookup {
  readonly name: string;
  providers: Providers;
  /** Set for a middleware. Many services may define the same one, and it counts only what they agree on. */
  readonly definition: string | undefined;
}

/** Services never change in place. */
const results = new WeakMap<Service, Result>();
const provided = new WeakMap<Service, { readonly version: symbol; readonly names: readonly string[] }>();
const ofStates = new WeakMap<RoutingState, ReadonlyMap<string, ServiceAccess>>();
const noProviders: Providers = [];

/** The access to all services, by their names. */
export function readAllAccess(state: RoutingState): ReadonlyMap<string, ServiceAccess> {
  return ofStates.getOrInsertComputed(state, () => {
    const reader = new AccessReader(state);
    const all = new Map<string, ServiceAccess>();
    for (const one of state.services) all.set(one.spec?.annotations?.name ?? "", reader.read(one));
    return all;
  });
}

const servicesPerTurn = 10;

/** Reads all services, a few at a time, so that the first change need not. Returns early if the signal aborts. */
export async function preloadAccess(state: RoutingState, signal: AbortSignal): Promise<void> {
  const inTurns = async (read: (service: Service) => void) => {
    for (const [index, service] of state.services.entries()) {
      if (index % servicesPerTurn === servicesPerTurn - 1) await setImmediate();
      if (signal.aborted) return;
      read(service);
    }
  };
  await inTurns((service) => {
    providedBy(service);
    const annotations = service.spec?.annotations;
    if (annotations !== undefined) for (const { view } of state.facts.proxySets()) view?.preload(annotations);
  });
  const { facts } = state;
  for (const index of [
    facts.servicesByLink,
    ...facts.proxySets().map(
      ({ view }) =>
        () =>
          facts.traefikNames(view),
    ),
  ]) {
    index();
    await setImmediate();
  }
  const reader = new AccessReader(state);
  await inTurns((service) => results.has(service) || reader.read(service));
}

function providedBy(service: Service) {
  return provided.getOrInsertComputed(service, () => ({ version: Symbol(), names: namesProvided(undefined, service) }));
}

/** Changes of secrets are not checked, so a route counts from the moment at which it lacks only its certificate. */
function assumedSecret(name: string): NamedSecret {
  return { id: name, labels: { [certificateLabel]: "" } };
}

class AccessReader {
  readonly #state: RoutingState;
  readonly #providers = new Map<string, symbol[]>();
  /** Many results share a long list, which is compared only once. */
  readonly #compared = new Map<Providers, boolean>();
  readonly #definitions = new Map<string, string>();

  constructor(state: RoutingState) {
    this.#state = state;
    for (const service of state.services) {
      const { names, version } = providedBy(service);
      for (const name of names) this.#providers.getOrInsertComputed(name, () => []).push(version);
    }
  }

  read(service: Service): ServiceAccess {
    const known = results.get(service);
    if (known !== undefined && this.#isCurrent(known)) return known.access;
    const { facts } = this.#state;
    const consumed = new Set(namesConsumed(service, { ignoresNetworks: true }));
    const access = readAccess(service, { ...this.#state, facts: { ...facts, secretOf: assumedSecret } }, consumed);
    const serving = consumed.size === 0 ? undefined : this.#servingOf(service);
    const cluster = serving?.traefik && serving.cluster;
    const lookups = [...consumed].map((name) => ({
      name,
      providers: this.#providers.get(name) ?? noProviders,
      definition: this.#definitionOf(name, { access, cluster }),
    }));
    results.set(service, { access, lookups, cluster });
    return access;
  }

  #isCurrent(result: Result): boolean {
    return result.lookups.every((lookup) => this.#isUnchanged(lookup, result));
  }

  #isUnchanged(lookup: Lookup, result: Result): boolean {
    const { name, providers: former, definition } = lookup;
    const present = this.#providers.get(name) ?? noProviders;
    const compare = () => present.length === former.length && present.every((version, at) => version === former[at]);
    if (former.length > 1 ? this.#compared.getOrInsertComputed(former, compare) : compare()) return true;
    if (definition === undefined || definition !== this.#definitionOf(name, result)) return false;
    lookup.providers = present;
    return true;
  }

  #definitionOf(name: string, { access, cluster }: Pick<Result, "access" | "cluster">): string | undefined {
    if (cluster === undefined || !name.startsWith("http.middlewares.")) return undefined;
    return this.#definitions.getOrInsertComputed(`${cluster} ${name}`, () => {
      const names = this.#servingOf(access.service).traefik?.names;
      return JSON.stringify([names?.isAmbiguous(name), names?.definitionOf(name)]);
    });
  }

  #servingOf(service: Service): Serving {
    const { facts } = this.#state;
    return servingOf(
      service,
      facts,
      facts.proxySets().map(({ settings }) => settings),
    );
  }
}
