import { isDeepStrictEqual } from "node:util";
import { enterGroup, leaveGroup } from "../../../lib/base/groups.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { isGatewayBridge } from "../drivers/bridge/gateway-bridge.ts";
import { closedLabels, hasPolicy, isEnforcedOn } from "../labels/policy.ts";
import type { Side } from "../labels/policy-rules.ts";
import type { KnownRecords } from "../model/host.ts";
import type { Endpoint, Network } from "../model/model.ts";
import type { Owner, ServiceWorkload, Workload } from "../model/owner.ts";
import type { OverlayPeer } from "../model/swarm.ts";
import { identityKeys, serviceIdentity } from "./identity.ts";
import { needsPolicy } from "./placement.ts";
import { type EffectivePolicy, effectivePolicy, type PolicyNetwork } from "./verdict.ts";

/** An endpoint on a network, on this host or on another. */
export type Member = {
  readonly id: string;
  readonly networkId: string;
  readonly addresses: readonly IpAddress[];
} & ({ readonly kind: "local"; readonly endpoint: Endpoint } | { readonly kind: "remote"; readonly peer: OverlayPeer });

export type LocalMember = Extract<Member, { readonly kind: "local" }>;

export function addressesOf({ ipv4, ipv6 }: Endpoint): readonly IpAddress[] {
  return [ipv4?.address, ipv6?.address].filter((address) => address !== undefined);
}

/** Whether Weft attaches containers to the network by itself. No rule names the members of such a network. */
export function isImplicit(network: Network): boolean {
  return network.spec.ingress || isGatewayBridge(network);
}

export function ownerOf(member: Member): Owner | undefined {
  return member.kind === "local" ? member.endpoint.owner : member.peer.owner;
}

/** Who is on which network, and with which rules. Every change costs only itself. */
export class Members {
  readonly #catalogue: KnownRecords;
  readonly #byId = new Map<string, Member>();
  readonly #byNetwork = new Map<string, Set<Member>>();
  readonly #byAddress = new Map<string, Set<Member>>();
  readonly #bySandbox = new Map<string, Set<LocalMember>>();
  /** By the id of a service or container. */
  readonly #byOwner = new Map<string, Set<Member>>();
  /** The plain containers with rules, by network. */
  readonly #withRules = new Map<string, Set<Member>>();
  /** The ids of the services and containers that have a key. */
  readonly #keys = new Map<string, Set<string>>();
  readonly #services = new Map<string, ServiceWorkload>();
  readonly #servicesWithPolicy = new Map<string, ServiceWorkload>();
  /** Services that the manager has removed. Their rules hold until their last task has gone. */
  readonly #removed = new Set<string>();
  readonly #unknown = new WeakMap<Owner, Workload>();

  constructor(catalogue: KnownRecords) {
    this.#catalogue = catalogue;
  }

  get(endpointId: string): Member | undefined {
    return this.#byId.get(endpointId);
  }

  on(networkId: string): Iterable<Member> {
    return this.#byNetwork.get(networkId) ?? [];
  }

  /** Several networks can have the same address. */
  at(address: IpAddress): readonly Member[] {
    return [...(this.#byAddress.get(address) ?? [])];
  }

  ofSandbox(sandboxId: string): readonly LocalMember[] {
    return [...(this.#bySandbox.get(sandboxId) ?? [])];
  }

  ofOwner(id: string): readonly Member[] {
    return [...(this.#byOwner.get(id) ?? [])];
  }

  networkIds(): readonly string[] {
    return [...this.#byNetwork.keys()];
  }

  service(id: string): ServiceWorkload | undefined {
    return this.#services.get(id);
  }

  /** Includes removed services that still have tasks. */
  servicesWithPolicy(): readonly ServiceWorkload[] {
    return [...this.#servicesWithPolicy.values()];
  }

  readonly exists = (key: string): boolean => this.#keys.has(key);

  set(member: Member): void {
    const before = this.#byId.get(member.id);
    this.#index(member, enterGroup);
    this.#byId.set(member.id, member);
    if (before !== undefined) this.#index(before, leaveGroup);
    this.#indexKeys(before, member);
  }

  delete(endpointId: string): void {
    const member = this.#byId.get(endpointId);
    if (member === undefined) return;
    this.#byId.delete(endpointId);
    this.#index(member, leaveGroup);
    this.#indexKeys(member, undefined);
    const owner = ownerOf(member);
    if (owner?.kind === "service" && this.#removed.has(owner.id)) this.setService(owner.id, undefined);
  }

  /** @returns whether anything has changed. */
  setService(id: string, workload: ServiceWorkload | undefined): boolean {
    const before = this.#services.get(id);
    this.#removed.delete(id);
    if (isDeepStrictEqual(before, workload)) return false;
    if (workload === undefined && this.#byOwner.has(id)) {
      this.#removed.add(id);
      return false;
    }
    for (const key of before === undefined ? [] : identityKeys(before.identity)) leaveGroup(this.#keys, key, id);
    this.#services.delete(id);
    this.#servicesWithPolicy.delete(id);
    if (workload === undefined) return true;
    for (const key of identityKeys(workload.identity)) enterGroup(this.#keys, key, id);
    // Equal labels stay the same object, so that their rules are not parsed and loaded again.
    const kept =
      before && isDeepStrictEqual(before.labels, workload.labels) ? { ...workload, labels: before.labels } : workload;
    this.#services.set(id, kept);
    if (needsPolicy(kept)) this.#servicesWithPolicy.set(id, kept);
    return true;
  }

  /** A service that has rules which this node has not received is closed. */
  workloadOf(owner: Owner | undefined): Workload | undefined {
    if (owner?.kind !== "service") return owner;
    const known = this.#services.get(owner.id);
    if (known !== undefined || !owner.hasRules) return known;
    const identity = serviceIdentity({ id: owner.id, name: owner.id, labels: [] });
    return this.#unknown.getOrInsertComputed(owner, () => ({ identity, labels: closedLabels }));
  }

  /** The rules in force for a local endpoint; undefined if its container has no policy. */
  policyOf({ endpoint }: LocalMember): EffectivePolicy | undefined {
    const workload = this.workloadOf(endpoint.owner);
    if (workload === undefined) return undefined;
    const networks = new Map<string, PolicyNetwork>();
    for (const { networkId } of this.ofSandbox(endpoint.sandboxId)) {
      const network = this.#catalogue.network(networkId);
      if (network !== undefined && !isImplicit(network)) networks.set(networkId, network.spec);
    }
    return effectivePolicy(workload, [...networks.values()], networks.get(endpoint.networkId));
  }

  /** Whether rules on this network are enforced, here or on another host, and so depend on true source addresses. */
  hasEnforcedRules(network: Network): boolean {
    if (isImplicit(network)) return false;
    const { labels } = network.spec;
    if (isEnforcedOn(labels, {})) return true;
    const enforces = (workload: Workload | undefined) =>
      workload !== undefined && isEnforcedOn(labels, workload.labels);
    for (const service of this.#servicesWithPolicy.values()) {
      const isOnIt =
        service.networks.some(({ id }) => id === network.id) ||
        this.ofOwner(service.identity.id).some(({ networkId }) => networkId === network.id);
      if (isOnIt && enforces(service)) return true;
    }
    return (this.#withRules.get(network.id)?.values() ?? [].values()).some((one) =>
      enforces(this.workloadOf(ownerOf(one))),
    );
  }

  #index(member: Member, change: <M>(groups: Map<string, Set<M>>, key: string, member: M) => void): void {
    const owner = ownerOf(member);
    change(this.#byNetwork, member.networkId, member);
    for (const address of member.addresses) change(this.#byAddress, address, member);
    if (member.kind === "local") change(this.#bySandbox, member.endpoint.sandboxId, member);
    if (owner === undefined) return;
    change(this.#byOwner, owner.kind === "service" ? owner.id : owner.identity.id, member);
    if (owner.kind === "service" ? owner.hasRules : hasPolicy(owner.labels))
      change(this.#withRules, member.networkId, member);
  }

  #indexKeys(before: Member | undefined, after: Member | undefined): void {
    for (const [member, change] of [
      [before, leaveGroup],
      [after, enterGroup],
    ] as const) {
      const owner = member && ownerOf(member);
      if (member === undefined || owner?.kind !== "container") continue;
      for (const key of identityKeys(owner.identity)) change(this.#keys, key, member.id);
    }
  }
}

/** Whether the policy refuses anything on one of these sides. */
export function isLimited(policy: EffectivePolicy | undefined, ...sides: readonly Side[]): boolean {
  return policy?.mode === "enforce" && sides.some((side) => policy[side].length > 0);
}

export function idOf(owner: Owner | undefined): string | undefined {
  return owner?.kind === "service" ? owner.id : owner?.identity.id;
}
