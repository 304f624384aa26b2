import type { NameRecord } from "./dns.ts";
import { slotOf, withheldNamesOf } from "./network-names.ts";

const shortIdLength = 12;
const shortIdPattern = /^[0-9a-f]{12}$/;

/** The reservations for the endpoints and services of one network. */
interface OfNetwork {
  readonly endpoints: Map<string, Disposable>;
  /** The host name that each slot of a declared service has had last, by service and slot. */
  readonly hostNames: Map<string, Map<string, Disposable>>;
}

/** The names that belong to a network although they have no address there now. */
export class ReservedNames {
  /** The networks of each name in lower case, once for each reservation. */
  readonly #networksByName = new Map<string, string[]>();
  readonly #networks = new Map<string, OfNetwork>();

  has(network: { readonly id: string; readonly name: string }, name: string): boolean {
    const isMeant = (term: string) =>
      term === network.name || term === network.id || (term.length >= shortIdLength && network.id.startsWith(term));
    return this.#networksByName.get(name)?.some(isMeant) === true;
  }

  /** @param network its name or id. It need not exist yet. */
  reserve(network: string, names: readonly string[]): Disposable {
    const reservations = new DisposableStack();
    for (const name of names.map((one) => one.toLowerCase())) {
      const networks = this.#networksByName.getOrInsert(name, []);
      networks.push(network);
      reservations.defer(() => {
        networks.splice(networks.indexOf(network), 1);
        if (networks.length === 0) this.#networksByName.delete(name);
      });
    }
    return reservations;
  }

  /** Reserves the names that a task does not give everybody. Its host name stays until the slot's next task has one. */
  set(networkId: string, endpointId: string, record: NameRecord): void {
    if (record.service === undefined) return;

    const { endpoints, hostNames } = this.#network(networkId);
    this.#replace(endpoints, endpointId, { networkId, names: withheldNamesOf(record) });

    const slots = hostNames.get(record.service.id);
    const names = record.names.slice(1).filter((name) => !shortIdPattern.test(name));
    if (slots !== undefined) this.#replace(slots, slotOf(record), { networkId, names });
  }

  declare(networkId: string, serviceId: string): void {
    this.#network(networkId).hostNames.getOrInsertComputed(serviceId, () => new Map());
  }

  /** @param id that of an endpoint or of a declared service. */
  delete(networkId: string, id: string): void {
    const network = this.#networks.get(networkId);
    if (network === undefined) return;

    const { endpoints, hostNames } = network;
    endpoints.get(id)?.[Symbol.dispose]();
    endpoints.delete(id);
    for (const reservation of hostNames.get(id)?.values() ?? []) reservation[Symbol.dispose]();
    hostNames.delete(id);
    if (endpoints.size === 0 && hostNames.size === 0) this.#networks.delete(networkId);
  }

  /** The reservations of containers stay, because a container joins a network that is created again. */
  deleteNetwork(networkId: string): void {
    const { endpoints, hostNames } = this.#network(networkId);
    for (const id of [...endpoints.keys(), ...hostNames.keys()]) this.delete(networkId, id);
    this.#networks.delete(networkId);
  }

  #network(id: string): OfNetwork {
    return this.#networks.getOrInsertComputed(id, () => ({ endpoints: new Map(), hostNames: new Map() }));
  }

  #replace(
    reservations: Map<string, Disposable>,
    key: string,
    { networkId, names }: { readonly networkId: string; readonly names: readonly string[] },
  ): void {
    reservations.get(key)?.[Symbol.dispose]();
    if (names.length === 0) reservations.delete(key);
    else reservations.set(key, this.reserve(networkId, names));
  }
}
