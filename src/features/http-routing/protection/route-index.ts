// Keeps what was read from the labels of all services, so that a change reads only those that it can affect.
import { IndexedTable, type KeysOf } from "../../../lib/store/mod.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { Follower } from "../../../swarm/shared/mod.ts";
import { namesCovering } from "../model.ts";
import { certificateLabel } from "../node-messages.ts";
import type { NamedSecret, SwarmFacts } from "../service.ts";
import { namesConsumed, namesProvided } from "../service-links.ts";
import { type Serving, servingOf } from "../serving.ts";
import { ServiceDirectory } from "../swarm-facts.ts";
import { type RouteAccess, readAccess, type ServiceAccess } from "./access.ts";
import { groupOf, isRestricted } from "./former-routes.ts";

type NetworkOf = SwarmFacts["networkOf"];

/** It holds as long as its service, and all that it has looked up, are the same. */
interface Reading {
  readonly access: ServiceAccess;
  /** Services keep the order in which they came, so that a refusal names the same one each time. */
  readonly order: number;
  /** The names that it has looked up in other services. */
  readonly consumed: readonly string[];
  /** Many services may define the same middleware, and it counts only what they agree on. */
  readonly definitions: ReadonlyMap<string, string> | undefined;
  /** Set if it has Traefik's labels. All services of a set of proxies see the same middlewares. */
  readonly cluster: string | undefined;
}

/** A service that was read again. A new one has no `old`, and a removed one no `next`. */
export interface Rereading {
  readonly old: ServiceAccess | undefined;
  readonly next: ServiceAccess | undefined;
}

const byConsumed: KeysOf<Reading> = ({ consumed }) => consumed;
const byName: KeysOf<Reading> = ({ access }) => [access.owner.name];
const byGroup: KeysOf<Reading> = ({ access }) => [groupOf(access.owner)];
const byHost: KeysOf<Reading> = ({ access }) => hostsOf(access);
const bySignIn: KeysOf<Reading> = ({ access }) =>
  access.routes.flatMap(({ signIns }) => signIns.map(({ name }) => name));
const restrictedByGroup: KeysOf<Reading> = (one) => (one.access.routes.some(isRestricted) ? byGroup(one) : []);

/** The names and wildcards of a service's routes and redirects. */
export function hostsOf({ routes, redirects }: ServiceAccess): readonly string[] {
  return [...routes.flatMap(({ entry }) => entry.hosts), ...redirects.map(({ host }) => host)];
}

/** For services that have looked up nothing in others. A change is read back and forth: for its write, event and warnings. */
const independent = new WeakMap<Service, ServiceAccess>();

/** `set` only notes a service. The queries answer for the services as they were at the last `refresh`. */
export class RouteIndex implements Follower<Service> {
  readonly services = new ServiceDirectory();
  readonly #readings = new IndexedTable<Reading>();
  /** The versions that `set` has replaced since the last refresh. */
  readonly #replaced = new Map<string, Service | undefined>();
  /** The ids of the services that must be read again. */
  readonly #stale = new Set<string>();
  #nextOrder = 0;

  constructor(services: readonly Service[] = []) {
    for (const service of services) this.set(service.id, service);
  }

  set(id: string, service: Service | undefined): void {
    if (this.#replaced.getOrInsert(id, this.services.get(id)) === service) this.#replaced.delete(id);
    this.services.set(id, service);
  }

  /** Has these versions of services, by their ids, until the result is disposed. */
  assume(versions: ReadonlyMap<string, Service | undefined>): Disposable {
    const actual = [...versions.keys()].map((id) => [id, this.services.get(id)] as const);
    for (const [id, service] of versions) this.set(id, service);
    return {
      [Symbol.dispose]: () => {
        for (const [id, service] of actual) this.set(id, service);
      },
    };
  }

  /** Reads the services that have changed and those that depend on them, but no more than `limit`. */
  refresh(networkOf: NetworkOf, limit = Number.POSITIVE_INFINITY): readonly Rereading[] {
    const reader = new Reader(this.services.facts({ networkOf, secretOf: assumedSecret }));
    this.#markStale(reader);

    const rereadings: Rereading[] = [];
    for (const id of this.#stale) {
      if (rereadings.length >= limit) break;
      const [old, service] = [this.#readings.get(id), this.services.get(id)];
      const next = service && reader.read(service, old?.order ?? this.#nextOrder++);
      this.#readings.set(id, next);
      this.#stale.delete(id);
      rereadings.push({ old: old?.access, next: next?.access });
    }
    return rereadings;
  }

  all(): readonly ServiceAccess[] {
    return accessOf(this.#readings.values().toArray());
  }

  /** The services with one of these names, and those with a route or redirect for one of these hosts, each once. */
  around(wanted: Readonly<Record<"names" | "hosts", Iterable<string>>>): readonly ServiceAccess[] {
    const hosts = new Set([...wanted.hosts].flatMap(namesCovering));
    const found = new Set([
      ...[...wanted.names].flatMap((name) => this.#readings.find(byName, name)),
      ...[...hosts].flatMap((host) => this.#readings.find(byHost, host)),
    ]);
    return accessOf([...found]);
  }

  /** The routes for a host, with those of wildcards. */
  routesOn(host: string): readonly RouteAccess[] {
    const routesNaming = (name: string) =>
      accessOf(this.#readings.find(byHost, name))
        .flatMap(({ routes }) => routes)
        .filter(({ entry }) => entry.hosts.includes(name));
    return [...new Set(namesCovering(host).flatMap(routesNaming))];
  }

  /** The services whose sign-in is one of these, by name. */
  callersOf(names: readonly string[]): readonly ServiceAccess[] {
    return accessOf([...new Set(names.flatMap((name) => this.#readings.find(bySignIn, name)))]);
  }

  hasGroup(group: string): boolean {
    return this.#readings.count(byGroup, group) > 0;
  }

  /** Whether a service of the group, other than those with these ids, has a route that keeps clients out. */
  hasRestricted(group: string, except: ReadonlySet<string>): boolean {
    return this.#readings.ids(restrictedByGroup, group).some((id) => !except.has(id));
  }

  #markStale(reader: Reader): void {
    for (const id of this.#replaced.keys()) this.#stale.add(id);
    const versions = [...this.#replaced].flatMap(([id, old]) => [old, this.services.get(id)]);
    const names = this.#readings.size === 0 ? [] : versions.flatMap((one) => namesProvided(undefined, one));

    for (const name of new Set(names)) {
      for (const reading of this.#readings.find(byConsumed, name)) {
        const { id } = reading.access.service;
        if (!this.#stale.has(id) && !reader.hasSameDefinition(name, reading)) this.#stale.add(id);
      }
    }
    this.#replaced.clear();
  }
}

function accessOf(readings: readonly Reading[]): readonly ServiceAccess[] {
  return readings.toSorted((a, b) => a.order - b.order).map(({ access }) => access);
}

/** Changes of secrets are not checked, so a route counts from the moment at which it lacks only its certificate. */
function assumedSecret(name: string): NamedSecret {
  return { id: name, labels: { [certificateLabel]: "" } };
}

/** Reads services among the others of one moment. */
class Reader {
  readonly #facts: SwarmFacts;
  readonly #definitions = new Map<string, string>();

  constructor(facts: SwarmFacts) {
    this.#facts = facts;
  }

  read(service: Service, order: number): Reading {
    const names = new Set(namesConsumed(service));
    const access = independent.get(service) ?? readAccess(service, this.#facts, names);
    const consumed = [...names];
    if (consumed.length === 0) independent.set(service, access);

    const serving = consumed.length === 0 ? undefined : this.#servingOf(service);
    if (serving?.traefik === undefined) return { access, order, consumed, cluster: undefined, definitions: undefined };

    const { cluster } = serving;
    const middlewares = consumed.filter((name) => name.startsWith("http.middlewares."));
    const definitions = new Map(middlewares.map((name) => [name, this.#definitionOf(name, { access, cluster })]));
    return { access, order, consumed, cluster, definitions };
  }

  /** Whether the name is that of a middleware, and it means what it meant when the service was read. */
  hasSameDefinition(name: string, reading: Reading): boolean {
    const former = reading.definitions?.get(name);
    return former !== undefined && former === this.#definitionOf(name, reading);
  }

  #definitionOf(name: string, { access, cluster }: Pick<Reading, "access" | "cluster">): string {
    return this.#definitions.getOrInsertComputed(`${cluster} ${name}`, () => {
      const names = this.#servingOf(access.service).traefik?.names;
      return JSON.stringify([names?.isAmbiguous(name), names?.definitionOf(name)]);
    });
  }

  #servingOf(service: Service): Serving {
    const proxies = this.#facts.proxySets().map(({ settings }) => settings);
    return servingOf(service, this.#facts, proxies);
  }
}
