import { IndexedTable, type KeysOf } from "../../lib/store/mod.ts";
import type { Secret, Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { SharedNames, traefikLinks } from "./labels/traefik-names.ts";
import type { TraefikView } from "./labels/traefik-view.ts";
import { linksOf, networksOf } from "./peers.ts";
import { type ProxySet, proxySetOf } from "./proxy-sets.ts";
import { isRouted, type NamedSecret, type SwarmFacts } from "./service.ts";

/** The facts that do not come from services. */
export type OtherFacts = Pick<SwarmFacts, "networkOf" | "secretOf">;

const byRole: KeysOf<Service> = (service) => [
  ...(proxySetOf(service) === undefined ? [] : ["proxies"]),
  ...(isRouted(service) ? ["routed", ...networksOf(service).map((id) => `routed on ${id}`)] : []),
];

/** The services of a swarm, by all that labels can name in them. */
export class ServiceDirectory {
  readonly #services: IndexedTable<Service>;
  /** The index of the names in Traefik's labels, as each set of proxies sees them. */
  readonly #byTraefikName = new Map<TraefikView, KeysOf<Service>>();

  constructor(services: readonly Service[] = []) {
    this.#services = new IndexedTable(services.map((service) => [service.id, service]));
  }

  get hasRoutes(): boolean {
    return this.#services.count(byRole, "routed") > 0;
  }

  get(id: string): Service | undefined {
    return this.#services.get(id);
  }

  all(): readonly Service[] {
    return this.#services.values().toArray().sort(byId);
  }

  set(id: string, service: Service | undefined): void {
    this.#services.set(id, service);
  }

  /** They are valid until the next `set`. */
  facts(others: OtherFacts): SwarmFacts {
    const services = this.#services;
    const names = new Map<TraefikView | undefined, SharedNames>();
    let sets: readonly ProxySet[] | undefined;
    const proxySets = () => {
      sets ??= this.#find(byRole, "proxies").flatMap((service) => proxySetOf(service) ?? []);
      return sets;
    };
    return {
      networkOf: others.networkOf,
      secretOf: others.secretOf,
      proxySets,
      traefikNames: (view) => names.getOrInsertComputed(view, () => this.#namesOf(view, proxySets())),
      routedOn: (id) => services.count(byRole, `routed on ${id}`),
      serviceOf: (id) => services.get(id),
      servicesLinked: (link) => this.#find(linksOf, link),
    };
  }

  /** An index's own order depends on earlier changes, also on refused ones. Routes must follow from the services alone. */
  #find(index: KeysOf<Service>, key: string): readonly Service[] {
    return this.#services.find(index, key).toSorted(byId);
  }

  #namesOf(view: TraefikView | undefined, sets: readonly ProxySet[]): SharedNames {
    const annotationsOf = (services: readonly Service[]) => services.flatMap(({ spec }) => spec?.annotations ?? []);
    if (view === undefined) {
      return new SharedNames((name) => annotationsOf(this.#find(linksOf, name)).map(({ labels }) => labels));
    }
    // The last tasks of a removed set get a new view each time, which is not worth an index.
    if (!sets.some((set) => set.view === view)) return view.namesOf(() => annotationsOf(this.all()));

    this.#dropIndexesExcept(sets);
    const index = this.#byTraefikName.getOrInsertComputed(view, () => ({ spec }) => {
      return spec?.annotations === undefined ? [] : traefikLinks(view.apply(spec.annotations).labels).provided;
    });
    return view.namesOf((name) => annotationsOf(this.#find(index, name)));
  }

  #dropIndexesExcept(sets: readonly ProxySet[]): void {
    for (const [view, index] of this.#byTraefikName) {
      if (sets.some((set) => set.view === view)) continue;
      this.#services.drop(index);
      this.#byTraefikName.delete(view);
    }
  }
}

function byId(one: Service, other: Service): number {
  return one.id < other.id ? -1 : 1;
}

export function namedSecretOf(secret: Secret | undefined): NamedSecret | undefined {
  return secret && { id: secret.id, labels: secret.spec?.annotations?.labels ?? {} };
}

/** The facts of a swarm that is given as lists. Those of a manager's records are in `routingIn`. */
export function swarmFacts(
  networkOf: SwarmFacts["networkOf"],
  secrets: () => readonly Secret[],
  services: () => readonly Service[],
): SwarmFacts {
  let secretsByName: ReadonlyMap<string | undefined, Secret> | undefined;
  const secretOf = (name: string) => {
    secretsByName ??= new Map(secrets().map((one) => [one.spec?.annotations?.name, one]));
    return namedSecretOf(secretsByName.get(name));
  };
  return new ServiceDirectory(services()).facts({ networkOf, secretOf });
}
