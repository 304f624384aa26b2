import { isDeepStrictEqual } from "node:util";
import { leaveGroup } from "../../../lib/base/groups.ts";
import { familyOf, type IpAddress, type IpFamily } from "../../../lib/base/ip.ts";
import type { NftElement, Translation } from "../../kernel/mod.ts";
import { keepingFlows } from "../model/task-traffic.ts";
import { type BalancedService, balance, heldElement, permanentElement, servedVirtualIps } from "./balancer-table.ts";
import type { ServiceState } from "./service-table.ts";

interface Service extends BalancedService {
  /** The backends that keep their flows, including stopping ones. */
  readonly reachable: ReadonlySet<IpAddress>;
}

/** The flows that a change leaves without a backend. */
interface Cuts {
  /** Backends that cannot be reached any more. */
  readonly lost: readonly IpAddress[];
  /** Whether a virtual IP has got its first backend. Its earlier flows may lead anywhere. */
  readonly hasStarted: boolean;
}

/** The services of a network in one address family. Pure. */
export class BalancedFamily {
  readonly #family: IpFamily;
  readonly #services = new Map<string, Service>();
  /** By virtual IP, then by id. A service that inherits an address shares it with the stopping tasks of the removed one. */
  readonly #byAddress = new Map<IpAddress, Map<string, Service>>();
  readonly #parts = new Map<string, readonly NftElement[]>();
  #shared: ReadonlyMap<string, readonly NftElement[]> | undefined;

  constructor(family: IpFamily) {
    this.#family = family;
  }

  /** The elements of all services. The sandboxes share them; a change creates a new map. */
  get parts(): ReadonlyMap<string, readonly NftElement[]> {
    this.#shared ??= new Map(this.#parts);
    return this.#shared;
  }

  put(state: ServiceState): Cuts {
    const { serviceId, virtualIp, backends } = state;
    const before = this.#services.get(serviceId);
    const balanced = balance(state, before?.buckets ?? [], this.#family);
    const reachable = new Set(virtualIp && keepingFlows(backends).map(({ address }) => address));
    const service = { ...balanced, reachable };
    const [had, has] = [[...(before?.elements.keys() ?? [])], [...balanced.elements.keys()]];
    if (has.length === 0) this.#services.delete(serviceId);
    else this.#services.set(serviceId, service);
    for (const address of had) leaveGroup(this.#byAddress, address, serviceId);
    for (const address of has)
      this.#byAddress.getOrInsertComputed(address, () => new Map<string, Service>()).set(serviceId, service);
    for (const address of new Set([...had, ...has])) this.#choose(address);
    const servedBefore = servedVirtualIps(before);
    return {
      lost: [...(before?.reachable.difference(reachable) ?? [])],
      hasStarted: servedVirtualIps(balanced).some((address) => !servedBefore.includes(address)),
    };
  }

  setPermanent(
    serviceId: string,
    { virtualIps, isHeld }: { readonly virtualIps: readonly IpAddress[]; readonly isHeld: boolean },
  ): void {
    const own = virtualIps.filter((address) => familyOf(address) === this.#family);
    this.#setPart(`permanent ${serviceId}`, own.map(permanentElement));
    this.#setPart(`held ${serviceId}`, isHeld ? own.map(heldElement) : []);
  }

  isBackend(address: IpAddress): boolean {
    return this.#services.values().some(({ reachable }) => reachable.has(address));
  }

  /** Whether a flow to a virtual IP is untranslated, or leads to something else than its backends. */
  isStale({ address, backend }: Translation): boolean {
    const sharing = this.#byAddress.get(address);
    return sharing !== undefined && !sharing.values().some(({ reachable }) => reachable.has(backend));
  }

  #choose(virtualIp: IpAddress): void {
    const sharing = [...(this.#byAddress.get(virtualIp)?.values() ?? [])];
    const chosen = sharing.findLast(({ buckets }) => buckets.length > 0) ?? sharing[0];
    this.#setPart(virtualIp, chosen?.elements.get(virtualIp) ?? []);
  }

  #setPart(key: string, elements: readonly NftElement[]): void {
    if (isDeepStrictEqual(this.#parts.get(key) ?? [], elements)) return;
    if (elements.length === 0) this.#parts.delete(key);
    else this.#parts.set(key, elements);
    this.#shared = undefined;
  }
}
