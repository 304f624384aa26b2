import { Hub } from "../../base/async.ts";
import { Condition } from "../../base/condition.ts";
import { leaveGroup, valueFor } from "../../base/groups.ts";
import { familyOf, type IpAddress, type IpFamily } from "../../base/ip.ts";
import type { ServiceTarget } from "../../wire/dns/mod.ts";
import type { ServicePort } from "../model.ts";
import type { NameRecord, NameTable, NameView } from "./dns.ts";

type Networks = Parameters<NameTable["view"]>[0];

export function openNameTable(): NameTable {
  const networks = new Map<string, NetworkNames>();
  /** The place in the table of each starting task's record, by endpoint. */
  const starting = new Map<string, string>();
  const remove = (networkId: string, endpointId: string) => {
    const endpoint = `${networkId} ${endpointId}`;
    const scope = starting.get(endpoint) ?? networkId;
    starting.delete(endpoint);
    const names = networks.get(scope);
    names?.delete(endpointId);
    if (names?.isEmpty()) networks.delete(scope);
  };
  const added = new Hub<void>();
  const learning = new Learning();
  return {
    set(networkId, endpointId, record) {
      const endpoint = `${networkId} ${endpointId}`;
      const isStarting = record.service?.isStarting === true;
      if (isStarting || starting.has(endpoint)) remove(networkId, endpointId);
      const scope = isStarting ? startingScope(networkId, record.service.id) : networkId;
      if (isStarting) starting.set(endpoint, scope);
      valueFor(networks, scope, () => new NetworkNames()).set(endpointId, record);
      added.emit();
    },
    delete: remove,
    deleteNetwork(networkId) {
      networks.delete(networkId);
      for (const endpoint of [...starting.keys()]) {
        const [network, endpointId = ""] = endpoint.split(" ");
        if (network === networkId) remove(networkId, endpointId);
      }
    },
    learning: (networkId) => learning.begin(networkId),
    view: (visible) => new View(networks, visible, { added, learning }),
  };
}

/** The id of a network of its own, in which the names are kept that a service's starting tasks have for each other. */
function startingScope(networkId: string, serviceId: string): string {
  return `${networkId} ${serviceId}`;
}

/** Counts the reasons why networks may have more names than are known yet. */
class Learning {
  /** The number of reasons, by network; undefined stands for all networks. */
  readonly #counts = new Map<string | undefined, number>();
  readonly #change = new Condition();

  begin(networkId: string | undefined): Disposable {
    this.#counts.set(networkId, (this.#counts.get(networkId) ?? 0) + 1);
    let ended = false;
    return {
      [Symbol.dispose]: () => {
        if (ended) return;
        ended = true;
        const left = (this.#counts.get(networkId) ?? 1) - 1;
        if (left > 0) this.#counts.set(networkId, left);
        else this.#counts.delete(networkId);
        this.#change.notify();
      },
    };
  }

  /**
   * Resolves when all names are known; undefined if they already are. `networks` is called each time, because
   * containers change networks.
   */
  ended(networks: () => readonly { readonly id: string }[]): Promise<void> | undefined {
    return this.#concerns(networks()) ? this.#untilEnded(networks) : undefined;
  }

  async #untilEnded(networks: () => readonly { readonly id: string }[]): Promise<void> {
    while (this.#concerns(networks())) await this.#change.next();
  }

  #concerns(networks: readonly { readonly id: string }[]): boolean {
    if (this.#counts.size === 0) return false;
    return this.#counts.has(undefined) || networks.some(({ id }) => this.#counts.has(id));
  }
}

/** The way in which an endpoint has a name. */
interface Given {
  readonly addresses: readonly IpAddress[];
  /** Whether the name only counts if no other endpoint has it. */
  readonly isLeaving: boolean;
}

/** The meaning of one name in one network, from one or more endpoints. */
class Entry {
  readonly #byEndpoint = new Map<string, readonly Given[]>();
  #families: Readonly<Record<IpFamily, readonly IpAddress[]>> | undefined;

  add(endpointId: string, given: Given): void {
    this.#byEndpoint.set(endpointId, [...(this.#byEndpoint.get(endpointId) ?? []), given]);
    this.#families = undefined;
  }

  delete(endpointId: string): void {
    this.#byEndpoint.delete(endpointId);
    this.#families = undefined;
  }

  isEmpty(): boolean {
    return this.#byEndpoint.size === 0;
  }

  /**
   * The addresses without duplicates, because each endpoint of a service gives the same virtual IP. A recreated service
   * has a new virtual IP, and tasks of the old one may remain for a while.
   */
  addresses(family: IpFamily): readonly IpAddress[] {
    if (this.#families === undefined) {
      const given = [...this.#byEndpoint.values()].flat();
      const lasting = given.filter(({ isLeaving }) => !isLeaving);
      const all = [...new Set((lasting.length > 0 ? lasting : given).flatMap(({ addresses }) => addresses))];
      this.#families = { 4: all.filter((ip) => familyOf(ip) === 4), 6: all.filter((ip) => familyOf(ip) === 6) };
    }
    return this.#families[family];
  }
}

/** The names of one network. Keys are lower case. */
class NetworkNames {
  readonly #records = new Map<string, NameRecord>();
  readonly #entries = new Map<string, Entry>();
  /** The first name of each endpoint, by address. The oldest endpoint answers. */
  readonly #reverse = new Map<IpAddress, Map<string, string>>();

  set(endpointId: string, record: NameRecord): void {
    this.delete(endpointId);
    this.#records.set(endpointId, record);
    const isLeaving = record.service?.disabled === true || record.service?.isLost === true;
    for (const { name, addresses, isBlocked = false } of namesOf(record)) {
      const given = { addresses, isLeaving: isLeaving || isBlocked };
      valueFor(this.#entries, name.toLowerCase(), () => new Entry()).add(endpointId, given);
    }
    for (const { address, name } of reverseNamesOf(record)) {
      valueFor(this.#reverse, address, () => new Map<string, string>()).set(endpointId, name);
    }
  }

  delete(endpointId: string): void {
    const record = this.#records.get(endpointId);
    if (record === undefined) return;
    this.#records.delete(endpointId);
    for (const { name } of namesOf(record)) {
      const entry = this.#entries.get(name.toLowerCase());
      entry?.delete(endpointId);
      if (entry?.isEmpty()) this.#entries.delete(name.toLowerCase());
    }
    for (const { address } of reverseNamesOf(record)) {
      leaveGroup(this.#reverse, address, endpointId);
    }
  }

  isEmpty(): boolean {
    return this.#records.size === 0;
  }

  lookup(name: string, family: IpFamily): readonly IpAddress[] | undefined {
    return this.#entries.get(name)?.addresses(family);
  }

  /** The tasks of services with that name; undefined if there is no such service. */
  tasks(serviceName: string): readonly NameRecord[] | undefined {
    if (!this.#entries.has(serviceName) && !this.#entries.has(`tasks.${serviceName}`)) return undefined;
    const isOf = ({ service }: NameRecord) => service?.names.some((name) => name.toLowerCase() === serviceName);
    const tasks = [...this.#records.values()].filter(isOf);
    return tasks.length === 0 ? undefined : tasks;
  }

  reverse(ip: IpAddress): string | undefined {
    return this.#reverse.get(ip)?.values().next().value;
  }
}

interface EndpointName {
  readonly name: string;
  readonly addresses: readonly IpAddress[];
  readonly isBlocked?: boolean;
}

/**
 * All names that an endpoint gives (reference: network-data-plane 6). A blocked task stays in `tasks.NAME`, because a
 * cluster's member that finds no others there would found a second cluster.
 */
function namesOf(record: NameRecord): readonly EndpointName[] {
  const out: EndpointName[] = [];
  const { service } = record;
  const draining = service?.disabled === true;
  if (!draining) out.push(...record.names.map((name) => ({ name, addresses: record.addresses })));
  for (const name of service?.names ?? []) {
    // A draining task keeps its service's virtual IP resolvable, because it is still a backend, of weight 0. A starting
    // task is no backend.
    if (service?.virtualIp !== undefined) {
      if (service.isStarting !== true) out.push({ name, addresses: virtualIpsOf(record) });
    } else if (!draining) out.push({ name, addresses: record.addresses, isBlocked: service?.isBlocked === true });
    if (!draining) out.push({ name: `tasks.${name}`, addresses: record.addresses });
  }
  return out;
}

function reverseNamesOf(record: NameRecord): { readonly address: IpAddress; readonly name: string }[] {
  const { service } = record;
  const name = record.names[0];
  const own =
    name === undefined || service?.disabled === true ? [] : record.addresses.map((address) => ({ address, name }));
  const serviceName = service?.names[0];
  // Docker has no reverse name for a virtual IP, and forwards the query to an upstream that may not be reachable.
  if (serviceName === undefined) return own;
  return [...own, ...virtualIpsOf(record).map((address) => ({ address, name: serviceName }))];
}

function virtualIpsOf({ service }: NameRecord): readonly IpAddress[] {
  return [service?.virtualIp, service?.virtualIpv6].filter((address) => address !== undefined);
}

class View implements NameView {
  readonly #table: ReadonlyMap<string, NetworkNames>;
  readonly #networks: Networks;
  readonly #added: Hub<void>;
  readonly #learning: Learning;

  constructor(
    table: ReadonlyMap<string, NetworkNames>,
    networks: Networks,
    { added, learning }: { readonly added: Hub<void>; readonly learning: Learning },
  ) {
    this.#table = table;
    this.#networks = networks;
    this.#added = added;
    this.#learning = learning;
  }

  whenLearnt(): Promise<void> | undefined {
    return this.#learning.ended(this.#networks);
  }

  onAdded(listener: () => void): Disposable {
    return this.#added.listen(listener);
  }

  /** Looks a name up. Each reading is tried as a link alias first (reference: network-data-plane 7.3). */
  lookup(name: string, family: IpFamily): readonly IpAddress[] | undefined {
    const networks = this.#networks();
    for (const { host, network } of readings(name.toLowerCase())) {
      const found =
        this.#lookup(networks, network, host, family, linkTarget) ?? this.#lookup(networks, network, host, family);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  lookupPort(service: string, port: string, protocol: string): readonly ServiceTarget[] | undefined {
    const networks = this.#networks();
    for (const { host, network } of readings(service.toLowerCase())) {
      for (const one of networks) {
        if (network !== undefined && one.name.toLowerCase() !== network) continue;
        const found = this.#namesOf(one).map((names) => names.tasks(host));
        if (found.every((tasks) => tasks === undefined)) continue;
        const tasks = found.flatMap((some) => some ?? []);
        return targetsOf(tasks, { port: port.toLowerCase(), protocol, network: one.name });
      }
    }
    return undefined;
  }

  reverse(ip: IpAddress): string | undefined {
    for (const network of this.#networks()) {
      for (const names of this.#namesOf(network)) {
        const name = names.reverse(ip);
        if (name !== undefined) return `${name}.${network.name}`;
      }
    }
    return undefined;
  }

  /**
   * The tables in which a sandbox looks. A task also sees the starting tasks of its own service: they may become
   * healthy only by finding each other.
   */
  #namesOf({ id, serviceId }: ReturnType<Networks>[number]): readonly NetworkNames[] {
    const scopes = serviceId === undefined ? [id] : [id, startingScope(id, serviceId)];
    return scopes.flatMap((scope) => this.#table.get(scope) ?? []);
  }

  #addresses(network: ReturnType<Networks>[number], name: string, family: IpFamily): readonly IpAddress[] | undefined {
    const [first, second] = this.#namesOf(network).map((names) => names.lookup(name, family));
    return first === undefined || second === undefined ? (first ?? second) : [...first, ...second];
  }

  /**
   * The addresses of the first network that has some of this family; an empty list if a network has the name but none
   * of them has such an address.
   */
  #lookup(
    networks: ReturnType<Networks>,
    networkName: string | undefined,
    host: string,
    family: IpFamily,
    translate?: typeof linkTarget,
  ): readonly IpAddress[] | undefined {
    let known: readonly IpAddress[] | undefined;
    for (const network of networks) {
      if (networkName !== undefined && network.name.toLowerCase() !== networkName) continue;
      const name = translate === undefined ? host : translate(network.links, host);
      const addresses = name === undefined ? undefined : this.#addresses(network, name, family);
      if (addresses !== undefined && addresses.length > 0) return addresses;
      known ??= addresses;
    }
    return known;
  }
}

/**
 * All ways to split a name into host and network. Both may contain dots, so `a.b.c` is tried as `a.b.c` in any network,
 * `a.b` in network `c`, `a` in network `b.c`.
 */
function* readings(name: string): Generator<{ readonly host: string; readonly network: string | undefined }> {
  for (let dot = name.length; dot > 0; dot = name.lastIndexOf(".", dot - 1)) {
    yield { host: name.slice(0, dot), network: dot === name.length ? undefined : name.slice(dot + 1) };
  }
}

function targetsOf(
  tasks: readonly NameRecord[],
  { port, protocol, network }: { readonly port: string; readonly protocol: string; readonly network: string },
): readonly ServiceTarget[] {
  const ofService = tasks.flatMap(({ service }) => service?.ports ?? []);
  return tasks.flatMap(({ names: [name], addresses, service }) => {
    if (name === undefined || service?.disabled === true) return [];
    // The ports that this host knows come first, because versions may differ. Tasks on other engines report no ports.
    const known = [...(service?.ports ?? []), ...ofService].filter((one) => one.protocol === protocol);
    const listening = targetPort(known, port);
    return listening === undefined ? [] : [{ name: `${name}.${network}`, port: listening, addresses }];
  });
}

/**
 * The port at which tasks listen. A name belongs to a port. A number means a published port, or itself if it is not
 * published.
 */
function targetPort(ports: readonly ServicePort[], wanted: string): number | undefined {
  const named = ports.find(({ name }) => name.toLowerCase() === wanted);
  if (named !== undefined) return named.targetPort;
  const number = /^\d{1,5}$/.test(wanted) ? Number(wanted) : 0;
  if (number < 1 || number > 65535) return undefined;
  return ports.find(({ publishedPort }) => publishedPort === number)?.targetPort ?? number;
}

function linkTarget(links: ReadonlyMap<string, string>, alias: string): string | undefined {
  for (const [name, target] of links) {
    if (name.toLowerCase() === alias) return target.toLowerCase();
  }
  return undefined;
}
