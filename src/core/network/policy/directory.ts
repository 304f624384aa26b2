import { contains } from "../../../lib/base/ip.ts";
import { poolsWithEgress } from "../drivers/bridge/egress-addresses.ts";
import { acceptedPolicy } from "../labels/policy.ts";
import type { Network } from "../model/model.ts";
import type { Identity } from "../model/owner.ts";
import { blockOf } from "../model/port-blocks.ts";
import { classOf } from "./address-classes.ts";
import { type FlowDirectory, type FlowWorkload, formerMemberMs } from "./flows/model.ts";
import type { FormerMembers } from "./former-members.ts";
import type { LearntNames } from "./learnt-names.ts";
import { type LocalMember, type Member, ownerOf } from "./members.ts";
import type { NamespaceState } from "./namespace-planner.ts";
import { decide, targetOf } from "./verdict.ts";

export interface DirectorySources extends Pick<NamespaceState, "members" | "hosts"> {
  readonly former: FormerMembers;
  /** When a running container last got a policy. The beginning of an earlier connection may be unreported. */
  readonly lastStartMs: () => number;
  readonly names: Pick<LearntNames, "of" | "isFull" | "lookedUp">;
}

/** Undefined for containers of other engines, and for tasks whose service this node has not received yet. */
export function flowWorkload(
  { members, names }: DirectorySources,
  member: Member,
): (FlowWorkload & Identity) | undefined {
  const owner = ownerOf(member);
  const workload = owner?.kind === "service" ? members.service(owner.id) : owner;
  if (workload === undefined) return undefined;
  const { identity, labels } = workload;
  return {
    ...identity,
    lookups: names.of(identity.id),
    hasAllLookups: member.kind === "local" && member.endpoint.recordsLookups === true && !names.isFull(identity.id),
    limitsCalls: acceptedPolicy(labels).to !== undefined,
  };
}

/** Names the addresses on some networks for the flow log. */
export function flowDirectory(
  sources: DirectorySources,
  { networks, published }: { readonly networks: readonly Network[] } & Pick<NamespaceState, "published">,
): FlowDirectory {
  const { members, former, hosts } = sources;
  const ids = new Set(networks.map(({ id }) => id));
  const isHere = ({ networkId }: { readonly networkId: string }) => ids.has(networkId);
  const pools = networks.flatMap(poolsWithEgress);
  return {
    workloadAt: (address, atMs) => {
      const left = former.at(address).find((one) => isHere(one) && one.leftAtMs >= atMs);
      if (left !== undefined) return left.workload;
      // An address that is just moving belongs to the local endpoint, or else to the later one.
      const present = members.at(address).filter(isHere);
      const member = present.find(({ kind }) => kind === "local") ?? present.at(-1);
      return member && flowWorkload(sources, member);
    },
    formerWorkloadAt: (address, sinceMs) =>
      members.at(address).some(isHere)
        ? undefined
        : former.at(address).findLast((one) => isHere(one) && one.leftAtMs >= sinceMs)?.workload,
    isReused: (address, atMs) => {
      const sinceMs = Math.max(sources.lastStartMs(), atMs - formerMemberMs);
      return former.at(address).some((one) => isHere(one) && sinceMs < one.leftAtMs && one.leftAtMs < atMs);
    },
    allows: ({ side, client, server, ...call }) => {
      if (side === "clients") return false;
      const [ownAddress, address] = side === "to" ? [client, server] : [server, client];
      const own = members.at(ownAddress).find((one): one is LocalMember => one.kind === "local" && isHere(one));
      if (own === undefined) return false;

      // The records of this host's own containers are never missing.
      const isOnNetwork = ({ networkId }: { readonly networkId: string }) => networkId === own.networkId;
      const present = members.at(address).filter(isOnNetwork);
      if (present.some(({ kind }) => kind === "local")) return false;

      const peer = present.at(-1);
      const identity = peer ? flowWorkload(sources, peer) : former.at(address).findLast(isOnNetwork)?.workload;
      if (identity === undefined) return false;
      const connection = { side, party: { kind: "member", identity, address }, target: targetOf(call) } as const;
      return decide(members.policyOf(own), connection, members.exists).verdict === "allowed";
    },
    publisherOf: (protocol, address, hostPort) => {
      const matching = published.get(blockOf(protocol, hostPort))?.filter((port) => port.hostPort === hostPort) ?? [];
      const found = matching.find(({ hostAddress }) => hostAddress === address) ?? matching[0];
      return found && { identity: found.workload.identity, targetPort: found.targetPort };
    },
    classOf: (address) => {
      if (hosts().has(address) || pools.some(({ gateway }) => gateway === address)) return "host";
      return pools.some(({ subnet }) => contains(subnet, address)) ? undefined : classOf(address, () => false);
    },
  };
}
