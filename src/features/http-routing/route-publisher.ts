import { IndexedTable, type KeysOf } from "../../lib/store/mod.ts";
import type { Secret, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { isForManagersOnly, type ObjectChange, type View } from "../../swarm/shared/mod.ts";
import type { ProxySettings } from "./haproxy/settings.ts";
import type { RoutedService } from "./model.ts";
import { certificatesOf, encodeCertificate, encodeService, isCertificate } from "./node-messages.ts";
import { asServices, closedRoutes } from "./protection/closed-routes.ts";
import { formerRoutesIn } from "./protection/former-records.ts";
import { factsOf, routingIn } from "./protection/routing.ts";
import { settingsOfProxy } from "./proxy-service.ts";
import { isRouted, readService, type SwarmFacts } from "./service.ts";
import { namesConsumed, namesProvided, networkLink } from "./service-links.ts";

/** The index of a table of lists, by each of their members. */
const byMember: KeysOf<readonly string[]> = (members) => members;

/** A service, secret or record of former routes that has changed, so that proxies may have to be updated. */
export interface Touched {
  readonly kind: "service" | "secret" | "former routes";
  readonly id: string;
  /** Names by which the routes of other services may have changed as well. */
  readonly provided?: readonly string[];
}

/** A message to a node about a service or certificate. Without data the manager takes it back. */
export interface RouteChange {
  readonly kind: "service" | "certificate";
  readonly id: string;
  readonly data: Uint8Array | undefined;
}

/**
 * The things that a manager has sent a node with HTTP proxies besides its tasks: every service with routes, and the
 * certificates. This is made when it is sent, so nothing is stored.
 */
export class RoutePublisher {
  /** The message that was sent about each service. */
  readonly #services = new Map<string, string>();
  /** The names by which other services and secrets may affect each service. */
  #consumed = new IndexedTable<readonly string[]>();
  /** The sent certificates, by who wants them served: a service that names them, or the certificate's own label. */
  #wanted = new IndexedTable<readonly string[]>();
  /** The ids under which the closed former routes were sent. */
  #closed: ReadonlySet<string> = new Set();
  /** The settings of the node's proxies when the node was last updated. */
  #settings = "";

  /** @param proxies the tasks of proxies on the node. */
  changes(swarm: View, proxies: Iterable<Task>, touched: Iterable<Touched>): readonly RouteChange[] {
    const own = [...proxies].map(settingsOfProxy);
    const settings = JSON.stringify(own);
    const isOther = settings !== this.#settings;
    this.#settings = settings;
    if (own.length === 0) {
      const certificates = this.#wanted.keys(byMember).map(withdrawnCertificate).toArray();
      this.#wanted = new IndexedTable();
      this.#consumed = new IndexedTable();
      return [...certificates, ...[...this.#services.keys()].flatMap((id) => this.#withdrawService(id))];
    }
    const changed = [...touched];
    if (!isOther && changed.length === 0) return [];
    const looked = isOther
      ? { secrets: swarm.list("secret").map(idOf), services: swarm.list("service").map(idOf) }
      : this.#touched(changed);
    const routing = routingIn(swarm);
    const facts = factsOf(routing);
    const closed = asServices(closedRoutes(formerRoutesIn(swarm).all(), routing));
    const formerlyClosed = this.#closed;
    this.#closed = new Set(closed.map(idOf));
    // A node may apply these one by one, so routes are closed first and opened last.
    return [
      ...closed.flatMap((one) => this.#sendService(one)),
      ...looked.secrets.flatMap((id) => this.#secretChange(swarm, id)),
      ...looked.services.flatMap((id) => this.#serviceChange(id, { swarm, facts, proxies: own })),
      ...[...formerlyClosed.difference(this.#closed)].flatMap((id) => this.#withdrawService(id)),
    ];
  }

  #touched(touched: Iterable<Touched>): { readonly secrets: readonly string[]; readonly services: readonly string[] } {
    const { secret = [], service = [] } = Object.groupBy(touched, ({ kind }) => kind);
    const provided = new Set([...secret, ...service].flatMap((one) => one.provided ?? []));
    const consumers = [...provided].flatMap((name) => this.#consumed.ids(byMember, name).toArray());
    return { secrets: secret.map(idOf), services: [...new Set([...service.map(idOf), ...consumers])] };
  }

  #serviceChange(
    id: string,
    known: { readonly swarm: View; readonly facts: SwarmFacts; readonly proxies: readonly ProxySettings[] },
  ): readonly RouteChange[] {
    const { swarm, facts, proxies } = known;
    const service = swarm.get("service", id);
    const consumed = new Set(service && namesConsumed(service));
    const reading = service && readService(service, notingLookups(facts, consumed), proxies);
    const names = [...consumed, ...(reading?.consumed ?? [])];
    this.#consumed.set(id, names.length === 0 ? undefined : names);

    const read = reading?.service;
    const isEmpty = read === undefined || (read.entries.length === 0 && (read.redirects ?? read.closed) === undefined);
    const certificates = this.#want(swarm, `service ${id}`, isEmpty ? [] : certificatesOf(read));
    return [...certificates, ...(isEmpty ? this.#withdrawService(id) : this.#sendService(read))];
  }

  #sendService(service: RoutedService): readonly RouteChange[] {
    const text = JSON.stringify(service);
    if (this.#services.get(service.id) === text) return [];
    this.#services.set(service.id, text);
    return [{ kind: "service", id: service.id, data: encodeService(service) }];
  }

  #secretChange(swarm: View, id: string): readonly RouteChange[] {
    const secret = sendableSecret(swarm, id);
    return this.#want(swarm, `secret ${id}`, secret !== undefined && isCertificate(secret) ? [id] : []);
  }

  /** Sends certificates that somebody wants, and takes back those that nobody wants any more. */
  #want(swarm: View, who: string, wanted: readonly string[]): readonly RouteChange[] {
    const isSent = (id: string) => this.#wanted.count(byMember, id) > 0;
    const added = [...new Set(wanted)].flatMap((id) => {
      const data = isSent(id) ? undefined : encodeCertificate(id, (secretId) => sendableSecret(swarm, secretId));
      return data === undefined ? [] : ({ kind: "certificate", id, data } as const);
    });
    const sent = [...wanted.filter(isSent), ...added.map(idOf)];

    const formerly = new Set(this.#wanted.get(who));
    this.#wanted.set(who, sent.length === 0 ? undefined : sent);
    return [...[...formerly].filter((id) => !isSent(id)).map(withdrawnCertificate), ...added];
  }

  #withdrawService(id: string): readonly RouteChange[] {
    return this.#services.delete(id) ? [{ kind: "service", id, data: undefined }] : [];
  }
}

/** A route's label can name any secret, whose data then goes to the proxies. */
export function sendableSecret(view: Pick<View, "get">, id: string): Secret | undefined {
  const secret = view.get("secret", id);
  return isForManagersOnly(secret) ? undefined : secret;
}

/** The same facts. They add the secrets and networks that are looked up to `consumed`. */
function notingLookups(facts: SwarmFacts, consumed: Set<string>): SwarmFacts {
  return {
    ...facts,
    secretOf(name) {
      consumed.add(secretLink(name));
      return facts.secretOf(name);
    },
    routedOn(id) {
      consumed.add(networkLink(id));
      return facts.routedOn(id);
    },
  };
}

function secretLink(name: string): string {
  return `secret ${name}`;
}

function withdrawnCertificate(id: string): RouteChange {
  return { kind: "certificate", id, data: undefined };
}

function idOf({ id }: { readonly id: string }): string {
  return id;
}

/** The service or secret that may have to be sent to proxies after the change. */
export function touchedBy(change: ObjectChange): Touched | undefined {
  const { kind, id } = change;
  if (kind === "service") {
    const { before, after } = change;
    const provided = namesProvided(before, after);
    const isOurs = provided.length > 0 || [before, after].some((one) => one !== undefined && isRouted(one));
    return isOurs ? { kind, id, provided } : undefined;
  }
  if (kind !== "secret") return undefined;
  const names = [change.before, change.after].flatMap((one) => one?.spec?.annotations?.name ?? []);
  return { kind, id, provided: names.map(secretLink) };
}
