import { isShortIdPrefix, type Network } from "../../model/model.ts";
import { isOfSwarm } from "../../model/scope.ts";
import type { SwarmNetworks } from "../../model/swarm.ts";
import type { Catalogue } from "./catalogue.ts";
import { noSuchNetwork, tryFindNetwork, uncertainPrefix } from "./lookup.ts";

/** The networks that users can name on this host: local ones, installed ones, and on a manager all of the cluster. */
export class KnownNetworks {
  readonly #catalogue: Catalogue;
  readonly #swarm: () => SwarmNetworks;

  constructor(catalogue: Catalogue, swarm: () => SwarmNetworks) {
    this.#catalogue = catalogue;
    this.#swarm = swarm;
  }

  all(): readonly Network[] {
    return [...this.#present(this.#catalogue.networks()), ...this.#notInstalled(this.#swarm().list())];
  }

  named(name: string): readonly Network[] {
    const inCluster = this.#swarm()
      .list()
      .filter(({ spec }) => spec.name === name);
    return [...this.#present(this.#catalogue.named(name)), ...this.#notInstalled(inCluster)];
  }

  /** On a worker, the attachable overlays that nothing uses here. A network of this host hides one of the same name. */
  attachableElsewhere(): readonly Network[] {
    const swarm = this.#swarm();
    if (swarm.role !== "worker") return [];
    return (swarm.attachable?.() ?? []).filter(({ spec }) => this.#catalogue.named(spec.name).length === 0);
  }

  /** Maps the ids of the swarm's `host` and `bridge` to those of this host's, which `network ls` shows. */
  localIdsOfPredefined(): ReadonlyMap<string, string> {
    const localIds = new Map<string, string>();
    for (const { id, spec } of this.#swarm().predefined()) {
      const [local] = this.#catalogue.named(spec.name);
      if (local !== undefined) localIds.set(id, local.id);
    }
    return localIds;
  }

  /** Whether a network of this host or of the swarm has this name. Then it is not the beginning of another's id. */
  isName(term: string): boolean {
    return this.named(term).length > 0 || this.#swarm().hasName?.(term) === true;
  }

  /**
   * Finds the network that a user names.
   * @throws {EngineError} when there is none, or more than one, or the term may be a name that only managers know.
   */
  find(term: string): Network {
    const swarm = this.#swarm();
    const found = this.tryFind(term) ?? this.tryFindElsewhere(term);
    if (found === undefined) throw noSuchNetwork(term, swarm.isLocked);

    const isByShortPrefix = isShortIdPrefix(term) && found.id !== term && found.spec.name !== term;
    if (isByShortPrefix && swarm.mayHaveOtherNames === true) throw uncertainPrefix(term, found);
    return found;
  }

  /** Only the beginning of an id can match several. @throws {EngineError} when it is ambiguous. */
  tryFind(term: string): Network | undefined {
    const byId = this.#catalogue.network(term) ?? this.#inCluster(term);
    if (byId !== undefined) return byId;
    const named = this.named(term);
    return named.length > 0 ? tryFindNetwork(named, term) : this.#findAmong(this.all(), term);
  }

  /** Finds a network of `attachableElsewhere`. */
  tryFindElsewhere(term: string): Network | undefined {
    return this.#findAmong(this.attachableElsewhere(), term);
  }

  /** A name such as `db` may be the beginning of an id, and its own network need not be among the candidates. */
  #findAmong(candidates: readonly Network[], term: string): Network | undefined {
    const meant = this.isName(term) ? candidates.filter(({ spec }) => spec.name === term) : candidates;
    return tryFindNetwork(meant, term);
  }

  /**
   * Finds the network that a container's settings name. If a swarm's network gets the same name later, the container
   * stays on this host's network.
   */
  tryFindFor(term: string): Network | undefined {
    const own = this.named(term).filter((network) => !isOfSwarm(network));
    return own.length === 1 ? own[0] : this.tryFind(term);
  }

  /** Like `find`, but only for the swarm's networks, including the predefined ones. */
  findInSwarm(term: string): Network {
    // A stored service names each of its networks by the id.
    const byId = this.#inCluster(term);
    if (byId !== undefined && isOfSwarm(byId)) return this.#catalogue.network(term) ?? byId;

    const predefined = this.#swarm().predefined();
    const localIds = this.localIdsOfPredefined();
    const withLocalId = (network: Network) => ({ ...network, id: localIds.get(network.id) ?? network.id });
    const found =
      this.#findAmong([...this.all().filter(isOfSwarm), ...predefined], term) ??
      this.#findAmong(predefined.map(withLocalId), term);
    if (found === undefined) throw noSuchNetwork(term);
    return withLocalId(found);
  }

  /**
   * Leaves out swarm networks that are only kept for containers that are stopping: the cluster has removed them, and
   * their names are free. A manager without even the predefined networks has not read its store yet.
   */
  #present(networks: readonly Network[]): readonly Network[] {
    const swarm = this.#swarm();
    if (swarm.role !== "manager" || !networks.some(isOfSwarm)) return networks;
    const present = networks.filter((network) => !isOfSwarm(network) || this.#inCluster(network.id) !== undefined);
    const isUnread = present.length < networks.length && swarm.predefined().length + swarm.list().length === 0;
    return isUnread ? networks : present;
  }

  #inCluster(networkId: string): Network | undefined {
    const swarm = this.#swarm();
    return swarm.find === undefined ? swarm.list().find(({ id }) => id === networkId) : swarm.find(networkId);
  }

  #notInstalled(networks: readonly Network[]): readonly Network[] {
    return networks.filter((network) => this.#catalogue.network(network.id) === undefined);
  }
}
