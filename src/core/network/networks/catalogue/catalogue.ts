import { Hub } from "../../../../lib/base/async.ts";
import { leaveGroup } from "../../../../lib/base/groups.ts";
import { type Change, Collection, type Seal, type Store } from "../../../../lib/store/mod.ts";
import type { Endpoint, Network } from "../../model/model.ts";
import { isOfSwarm } from "../../model/scope.ts";
import { type Lease, Leases } from "../ipam/leases.ts";
import { TakenAddresses } from "../ipam/taken-addresses.ts";
import { FormerEndpoints } from "./former-endpoints.ts";
import { endpointCodec, leaseCodec, type NetworkRecord, networkCodec } from "./records.ts";

/**
 * The networks and endpoints of this host, in memory and in the store. An endpoint is here as soon as its addresses
 * are chosen, so that no other gets them, and is on disk before anything is built for it.
 */
export class Catalogue {
  /** Emits when a network has been stored or deleted. */
  readonly networkChanges = new Hub<void>();
  /** Emits when an address may have become idle or used, or a container has got or lost a fixed one. */
  readonly addressChanges = new Hub<void>();
  readonly former = new FormerEndpoints();
  /** Its changes are stored with the next commit, so a new lease is on disk together with its endpoint. */
  readonly leases: Leases;
  readonly #store: Store;
  readonly #networkRecords: Collection<NetworkRecord>;
  readonly #endpointRecords: Collection<Endpoint>;
  readonly #leaseRecords: Collection<Lease>;
  readonly #networks = new Map<string, NetworkRecord>();
  /** Several networks can have one name: one of the swarm and one of this host. */
  readonly #byName = new Map<string, Map<string, Network>>();
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #byNetwork = new Map<string, Map<string, Endpoint>>();
  readonly #taken = new Map<string, TakenAddresses>();
  readonly #bySandbox = new Map<string, Map<string, Endpoint>>();
  /** The ids of deleted endpoints whose records are still on disk. The next commit deletes them, or the next start. */
  readonly #stale = new Set<string>();
  /** By key, the changes of leases that are not on disk yet. */
  readonly #unsavedLeases = new Map<string, Change>();

  private constructor(store: Store, seal: Seal, leases: readonly Lease[]) {
    this.#store = store;
    this.#networkRecords = new Collection({ store, prefix: "network", codec: networkCodec, seal });
    this.#endpointRecords = new Collection({ store, prefix: "endpoint", codec: endpointCodec, seal });
    this.#leaseRecords = leaseRecords(store, seal);
    this.leases = new Leases(leases, (lease, change) => this.#noteLease(lease, change));
  }

  static async load(store: Store, seal: Seal): Promise<Catalogue> {
    const stored = await leaseRecords(store, seal).list();
    const leases = stored.toSorted((a, b) => a.revision - b.revision).map(({ value }) => value);
    const catalogue = new Catalogue(store, seal, leases);
    for (const { value } of await catalogue.#networkRecords.list()) catalogue.#show(value);
    for (const { value } of await catalogue.#endpointRecords.list()) catalogue.reserve(value);
    return catalogue;
  }

  networks(): readonly Network[] {
    return [...this.#networks.values()].map((record) => record.network);
  }

  network(id: string): Network | undefined {
    return this.#networks.get(id)?.network;
  }

  named(name: string): readonly Network[] {
    return [...(this.#byName.get(name)?.values() ?? [])];
  }

  record(id: string): NetworkRecord | undefined {
    return this.#networks.get(id);
  }

  records(): readonly NetworkRecord[] {
    return [...this.#networks.values()];
  }

  async putNetwork(record: NetworkRecord): Promise<void> {
    await this.#commit([this.#networkRecords.putChange(record.network.id, record)]);
    this.#show(record);
    this.networkChanges.emit();
  }

  #show(record: NetworkRecord): void {
    const { network } = record;
    this.#hide(network.id);
    this.#networks.set(network.id, record);
    this.#byName.getOrInsertComputed(network.spec.name, () => new Map()).set(network.id, network);
  }

  #hide(id: string): void {
    const name = this.#networks.get(id)?.network.spec.name;
    if (name !== undefined) leaveGroup(this.#byName, name, id);
    this.#networks.delete(id);
    if (!this.#byNetwork.has(id)) this.#taken.delete(id);
  }

  /** Deletes a network's record. `more` is written in the same commit. */
  async deleteNetwork(id: string, more: readonly Change[] = []): Promise<void> {
    const network = this.network(id);
    // A swarm's network leaves this host with its last running container, and comes back with the next.
    if (network !== undefined && !isOfSwarm(network)) this.leases.deleteNetwork(id);
    await this.#commit([this.#networkRecords.deleteChange(id), ...more]);
    this.#hide(id);
    this.networkChanges.emit();
  }

  endpoint(id: string): Endpoint | undefined {
    return this.#endpoints.get(id);
  }

  endpoints(): readonly Endpoint[] {
    return [...this.#endpoints.values()];
  }

  endpointsOn(networkId: string): readonly Endpoint[] {
    return [...(this.#byNetwork.get(networkId)?.values() ?? [])];
  }

  endpointsOf(sandboxId: string): readonly Endpoint[] {
    return [...(this.#bySandbox.get(sandboxId)?.values() ?? [])];
  }

  /** The addresses of the network's endpoints, kept up to date. */
  takenOn(networkId: string): TakenAddresses {
    return this.#taken.getOrInsertComputed(networkId, () => new TakenAddresses());
  }

  /** Takes an endpoint's addresses, in memory. */
  reserve(endpoint: Endpoint): void {
    const before = this.#endpoints.get(endpoint.id);
    this.takenOn(endpoint.networkId).add(endpoint);
    if (before !== undefined) this.takenOn(before.networkId).delete(before);
    this.#endpoints.set(endpoint.id, endpoint);
    this.#byNetwork.getOrInsertComputed(endpoint.networkId, () => new Map()).set(endpoint.id, endpoint);
    this.#bySandbox.getOrInsertComputed(endpoint.sandboxId, () => new Map()).set(endpoint.id, endpoint);
  }

  /** Gives an endpoint's addresses back, in memory. */
  forget(endpoint: Endpoint): void {
    const known = this.#endpoints.get(endpoint.id);
    if (known !== undefined) this.takenOn(known.networkId).delete(known);
    this.#endpoints.delete(endpoint.id);
    leaveGroup(this.#byNetwork, endpoint.networkId, endpoint.id);
    leaveGroup(this.#bySandbox, endpoint.sandboxId, endpoint.id);
  }

  /** Writes endpoints that are reserved or changed, in one commit. */
  async saveEndpoints(endpoints: readonly Endpoint[]): Promise<void> {
    if (endpoints.length === 0) return;
    for (const endpoint of endpoints) {
      this.reserve(endpoint);
      this.leases.grant(endpoint);
      this.#stale.delete(endpoint.id);
    }
    await this.#commit(endpoints.map((endpoint) => this.#endpointRecords.putChange(endpoint.id, endpoint)));
    this.addressChanges.emit();
  }

  /**
   * Deletes endpoints. Their addresses are free once this resolves. Unknown endpoints are fine. Containers also end
   * while the disk is full, so this only fails if `more` cannot be written.
   */
  async deleteEndpoints(endpoints: readonly Endpoint[], more: readonly Change[] = []): Promise<void> {
    if (endpoints.length === 0) return;
    for (const { id } of endpoints) this.#stale.delete(id);
    try {
      await this.#commit([...endpoints.map(({ id }) => this.#endpointRecords.deleteChange(id)), ...more]);
    } catch (error) {
      if (more.length > 0) throw error;
      for (const { id } of endpoints) this.#stale.add(id);
    }
    for (const endpoint of endpoints) this.forget(endpoint);
    this.addressChanges.emit();
  }

  #noteLease(lease: Lease, kind: Change["kind"]): void {
    const id = `${lease.networkId}/${lease.address.address}`;
    const records = this.#leaseRecords;
    this.#unsavedLeases.set(id, kind === "put" ? records.putChange(id, lease) : records.deleteChange(id));
    if (kind === "delete") this.#taken.get(lease.networkId)?.reopen(lease.address);
  }

  /** Stale records go with every commit, so that the disk never has an address twice. */
  async #commit(changes: readonly Change[]): Promise<void> {
    const stale = [...this.#stale];
    const leases = new Map(this.#unsavedLeases);
    const deletions = stale.map((id) => this.#endpointRecords.deleteChange(id));
    await this.#store.commit([...deletions, ...leases.values(), ...changes]);

    for (const id of stale) this.#stale.delete(id);
    for (const [id, change] of leases) if (this.#unsavedLeases.get(id) === change) this.#unsavedLeases.delete(id);
  }
}

function leaseRecords(store: Store, seal: Seal): Collection<Lease> {
  return new Collection({ store, prefix: "lease", codec: leaseCodec, seal });
}
