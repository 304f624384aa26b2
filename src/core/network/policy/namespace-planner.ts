import { contains, familyOf, formatCidr, type IpAddress, isUnspecified } from "../../../lib/base/ip.ts";
import type { HeaderWrites, KernelObject, Netns, NftElement, NftTable } from "../../kernel/mod.ts";
import { vethName } from "../drivers/bridge/desired.ts";
import { poolsWithEgress } from "../drivers/bridge/egress-addresses.ts";
import { joined, quoted } from "../firewall/host-table.ts";
import { acceptedPolicy } from "../labels/policy.ts";
import { type PortProtocol, sides } from "../labels/policy-rules.ts";
import type { Network } from "../model/model.ts";
import type { Workload } from "../model/owner.ts";
import { ingressSandboxId } from "../model/scope.ts";
import { bridgeElements, bridgeTable, ingressElements, ingressTable } from "./bridge-table.ts";
import { filterTable } from "./filter-table.ts";
import type { OpenConnection } from "./flows/open-connections.ts";
import { identityKeys } from "./identity.ts";
import { isImplicit, isLimited, type LocalMember, type Members, ownerOf } from "./members.ts";
import { multicastElements, multicastTable } from "./multicast.ts";
import { filterElement } from "./port-lists.ts";
import { type RuleContext, Subject, type SubjectRules } from "./subject.ts";
import { covers, type EffectivePolicy, type RuleList } from "./verdict.ts";

/** A network in the namespace. */
export interface PlannedNetwork {
  readonly network: Network;
  readonly bridges: readonly string[];
  /** Whether only containers are on its bridge. A user's own bridge may be the host's uplink. */
  readonly isOurs: boolean;
}

/** A port of the host that leads to a workload with a policy. */
export interface PortWithPolicy {
  readonly workload: Workload;
  readonly policy: EffectivePolicy;
  readonly protocol: PortProtocol;
  readonly hostAddress: IpAddress;
  readonly hostPort: number;
  readonly targetPort: number;
}

/** Ports by the names of their blocks. A block that has not changed is the same object. */
export type PublishedBlocks = ReadonlyMap<string, readonly PortWithPolicy[]>;

export interface NamespaceState extends HeaderWrites {
  readonly networks: readonly PlannedNetwork[];
  readonly members: Members;
  readonly published: PublishedBlocks;
  /** The addresses of this host and of the swarm's other nodes. */
  readonly hosts: () => ReadonlySet<IpAddress>;
  /** The connections that a sandbox had when it got its policy. */
  readonly olderConnections: (sandboxId: string) => readonly OpenConnection[];
  readonly namesOf: (workloadId: string) => RuleContext["names"];
}

export interface NamespacePlan {
  readonly objects: readonly KernelObject[];
  /** Whether the namespace has the filter table. */
  readonly hasFilterTable: boolean;
  /** The ids of the networks whose members the plan depends on. */
  readonly networkIds: ReadonlySet<string>;
}

type Parts = Map<string, readonly NftElement[]>;

const noNames: RuleContext["names"] = new Map();

/**
 * Plans the objects of one namespace. It has no effects, but remembers its numbers from one plan to the next, so that
 * plans differ only in what has changed.
 */
export class NamespacePlanner {
  readonly #ns: Netns;
  #lastNumber = 0;
  #subjects = new Map<string, Subject>();
  #identityNumbers = new Map<string, number>();
  /** Stands for a list of rules in the key of a subject. Parsed rules are the same object while their label is. */
  readonly #ruleNumbers = new WeakMap<object, number>();
  readonly #olderElements = new WeakMap<readonly OpenConnection[], Map<string, readonly NftElement[]>>();
  readonly #plannedBlocks = new WeakMap<readonly PortWithPolicy[], PlannedBlock>();

  constructor(ns: Netns) {
    this.#ns = ns;
  }

  plan(state: NamespaceState): NamespacePlan {
    const [first] = state.networks;
    if (first?.network.spec.ingress === true) return this.#planIngress(first.network, state.members);
    const ns = this.#ns;
    const draft: Draft = { state, parts: new Map(), subjects: new Map(), identityNumbers: new Map() };
    // Endpoints with one address on two bridges share an element.
    const guards = new Map<string, NftElement>();
    const receivers: Parts = new Map();
    const filters: KernelObject[] = [];
    const networkIds = new Set<string>();
    for (const planned of state.networks) {
      const { network, bridges } = planned;
      const locals = localMembers(state.members, network).map((member) => ({
        member,
        policy: state.members.policyOf(member),
      }));
      const guarded = this.#guardElements(state.members, network, locals);
      const withPolicy = locals.flatMap(({ member, policy }) => (policy === undefined ? [] : [{ member, policy }]));
      for (const element of guarded) guards.set(`${element.set} ${element.key}`, element);
      if (guarded.length + withPolicy.length > 0) networkIds.add(network.id);
      if (withPolicy.length === 0) continue;
      this.#addNetwork(draft, planned, withPolicy);
      // Containers cannot reach each other on docker_gwbridge in any case.
      if (isImplicit(network)) continue;
      const subnets = network.pools.map(({ subnet }) => subnet);
      receivers.set(
        network.id,
        withPolicy.flatMap(({ member }) => multicastElements(member, subnets)),
      );
      filters.push(...bridges.map((link) => ({ kind: "bridge-filter", ns, link }) as const));
    }
    this.#addPublished(draft);
    const hasFilterTable = draft.subjects.size > 0;
    if (hasFilterTable) draft.parts.set("hosts", this.#hostElements(state));
    [this.#subjects, this.#identityNumbers] = [draft.subjects, draft.identityNumbers];
    const objects = [
      ...filters,
      ...(guards.size > 0 ? this.#table(bridgeTable(ns), new Map([["all", [...guards.values()]]])) : []),
      ...(receivers.size > 0 && state.writesHeaders ? this.#table(multicastTable, receivers) : []),
      ...(hasFilterTable ? this.#table(filterTable(ns === "host" ? "host" : "overlay", state), draft.parts) : []),
    ];
    return { objects, hasFilterTable, networkIds };
  }

  #table(table: NftTable, parts: Parts): readonly KernelObject[] {
    const group = { family: table.family, table: table.name, name: "all", parts };
    return [
      { kind: "nft-table", ns: this.#ns, table },
      { kind: "nft-elements", ns: this.#ns, group },
    ];
  }

  #planIngress(network: Network, members: Members): NamespacePlan {
    const tasks = localMembers(members, network).filter((member) => isLimited(members.policyOf(member), ...sides));
    if (tasks.length === 0) return { objects: [], hasFilterTable: false, networkIds: new Set() };
    const entries = [...members.on(network.id)].flatMap((member) => {
      if (member.kind === "remote") return member.peer.host?.judgesClients === true ? [member.peer.mac] : [];
      return member.endpoint.sandboxId === ingressSandboxId ? (member.endpoint.mac ?? []) : [];
    });
    const parts = new Map([["all", ingressElements(tasks.map(portOf), entries)]]);
    return { objects: this.#table(ingressTable, parts), hasFilterTable: false, networkIds: new Set([network.id]) };
  }

  #guardElements(
    members: Members,
    network: Network,
    locals: readonly MemberWithPolicy<EffectivePolicy | undefined>[],
  ): NftElement[] {
    const guardsAll = members.hasEnforcedRules(network);
    return locals.flatMap(({ member, policy }) => {
      const { endpoint } = member;
      const [limitsCalls, limitsCallers] = [isLimited(policy, "to"), isLimited(policy, "from")];
      const workload = members.workloadOf(endpoint.owner);
      const isRouter = workload !== undefined && acceptedPolicy(workload.labels).isRouter;
      if (isRouter || !(guardsAll || limitsCalls || limitsCallers)) return [];
      return bridgeElements(this.#ns, { endpoint, port: portOf(member), limitsCalls, limitsCallers });
    });
  }

  #addNetwork(draft: Draft, { network, bridges }: PlannedNetwork, withPolicy: readonly MemberWithPolicy[]): void {
    const { state, parts } = draft;
    const { byKey, elements } = this.#membersOf(draft, network);
    const subnets = poolsWithEgress(network).map(({ subnet }) => subnet);
    const byAddress = new Map<IpAddress, readonly NftElement[]>();
    for (const { member, policy } of withPolicy) {
      const id = state.members.workloadOf(member.endpoint.owner)?.identity.id ?? member.id;
      const subject = (side: string, lists: Pick<SubjectRules, "inside" | "outside">, names = noNames) =>
        this.#subject(
          draft,
          `${id} ${network.id} ${side}`,
          { ...lists, mode: policy.mode, subnets },
          { members: byKey, names },
        );
      const to = subject("to", { inside: policy.to, outside: policy.to }, state.namesOf(id));
      // Whoever routes directly to a container on the host's bridge is a client of it.
      const from = subject("from", {
        inside: policy.from,
        outside: this.#ns === "host" ? policy.clients : policy.from,
      });
      const older = state.olderConnections(member.endpoint.sandboxId);
      if (older.length > 0) {
        const byEndpoint = this.#olderElements.getOrInsertComputed(older, () => new Map());
        parts.set(
          `older ${member.id}`,
          byEndpoint.getOrInsertComputed(member.id, () => olderElements(older, network)),
        );
      }
      for (const address of member.addresses) {
        const family = familyOf(address);
        byAddress.set(address, [
          filterElement(`subjects${family}`, address),
          filterElement(`to${family}`, address, to),
          filterElement(`from${family}`, address, from),
          ...(isLimited(policy, "to", "from") ? [filterElement(`enforced${family}`, address)] : []),
        ]);
      }
    }
    const filtered =
      this.#ns === "host" ? bridges.map(quoted).map((name) => filterElement("filtered", joined(name, name))) : [];
    parts.set(`network ${network.id}`, [...elements, ...filtered, ...[...byAddress.values()].flat()]);
  }

  /** The members that rules can name, with the elements that identify them. */
  #membersOf({ state, identityNumbers }: Draft, network: Network) {
    const byKey = new Map<string, (number | IpAddress)[]>();
    const byAddress = new Map<IpAddress, Workload | undefined>();
    // An address that is just moving to this host belongs to the local endpoint.
    const members = isImplicit(network) ? [] : [...state.members.on(network.id)];
    for (const member of members.sort((a, b) => Number(a.kind === "local") - Number(b.kind === "local"))) {
      for (const address of member.addresses) byAddress.set(address, state.members.workloadOf(ownerOf(member)));
    }
    const elements: NftElement[] = [];
    for (const [address, workload] of byAddress) {
      if (workload === undefined) continue;
      const { identity } = workload;
      let found: number | IpAddress = address;
      if (this.#ns !== "host") {
        const isListed = identityNumbers.has(identity.id);
        found = identityNumbers.getOrInsertComputed(
          identity.id,
          () => this.#identityNumbers.get(identity.id) ?? this.#nextNumber(),
        );
        elements.push(filterElement(`identities${familyOf(address)}`, address, found));
        if (isListed) continue;
      }
      for (const key of identityKeys(identity)) byKey.getOrInsertComputed(key, () => []).push(found);
    }
    return { byKey, elements };
  }

  #addPublished(draft: Draft): void {
    for (const [name, ports] of draft.state.published) {
      const block = this.#plannedBlocks.getOrInsertComputed(ports, () => this.#planBlock(draft, ports));
      // Subjects keep their numbers while each plan has them.
      for (const port of block.samples) this.#clientsSubject(draft, port);
      draft.parts.set(`published ${name}`, block.elements);
    }
  }

  #planBlock(draft: Draft, ports: readonly PortWithPolicy[]): PlannedBlock {
    const elements = new Map<string, NftElement>();
    const subjects = new Map<EffectivePolicy, Map<string, number>>();
    const samples: PortWithPolicy[] = [];
    for (const port of ports) {
      const { policy, protocol, hostAddress, hostPort } = port;
      const ofPolicy = subjects.getOrInsertComputed(policy, () => new Map<string, number>());
      const subject = ofPolicy.getOrInsertComputed(coveringRulesOf(port), () => {
        samples.push(port);
        return this.#clientsSubject(draft, port);
      });

      const family = familyOf(hostAddress);
      const key = joined(protocol, hostPort);
      const element = isUnspecified(hostAddress)
        ? filterElement(`clients${family}`, key, subject)
        : filterElement(`clientsAt${family}`, joined(hostAddress, key), subject);
      for (const one of [element, filterElement("clientPorts", key)]) elements.set(`${one.set} ${one.key}`, one);
    }
    return { samples, elements: [...elements.values()] };
  }

  /** The subject of a port's clients. A workload's ports share one if the same rules cover them. */
  #clientsSubject(draft: Draft, port: PortWithPolicy): number {
    const { workload, policy, protocol, targetPort } = port;
    const rules = { mode: policy.mode, inside: policy.clients, outside: policy.clients, subnets: [] };
    // The table sees the published port, and rules name the container's.
    const narrow = (lists: readonly RuleList[]) =>
      lists.map((list) => ({
        ...list,
        rules: list.rules
          .filter(({ ports }) => covers(ports, { protocol, port: targetPort }))
          .map(({ peer }) => ({ peer })),
      }));
    const name = `${workload.identity.id} clients ${coveringRulesOf(port)}`;
    return this.#subject(draft, name, rules, { members: new Map(), names: noNames, narrow });
  }

  #hostElements({ networks, hosts }: NamespaceState): readonly NftElement[] {
    const bridges = this.#ns === "host" ? networks.flatMap(({ bridges, isOurs }) => (isOurs ? bridges : [])) : [];
    return [
      ...[...hosts()].map((address) => filterElement(`hosts${familyOf(address)}`, address)),
      ...bridges.map((name) => filterElement("bridges", quoted(name))),
    ];
  }

  /** The number of the subject with these rules. Its elements are added to the draft once. */
  #subject(
    { state, parts, subjects }: Draft,
    name: string,
    rules: SubjectRules,
    options: Pick<RuleContext, "members" | "names"> & {
      readonly narrow?: (lists: readonly RuleList[]) => readonly RuleList[];
    },
  ): number {
    const idsOf = (lists: readonly RuleList[]) =>
      lists.map(
        (list) => `${list.stack}/${this.#ruleNumbers.getOrInsertComputed(list.rules, () => this.#nextNumber())}`,
      );
    const key = [name, rules.mode, idsOf(rules.inside), idsOf(rules.outside), rules.subnets.map(formatCidr)].join(" ");
    return subjects.getOrInsertComputed(key, () => {
      const { members, names, narrow } = options;
      const make = () => {
        const lists = narrow?.(rules.outside);
        const narrowed = lists === undefined ? rules : { ...rules, inside: lists, outside: lists };
        return new Subject(narrowed, () => this.#nextNumber());
      };
      const subject = this.#subjects.get(key) ?? make();
      const isHost = (address: IpAddress) => state.hosts().has(address);
      for (const [part, elements] of subject.parts({ members, names, isHost, exists: state.members.exists })) {
        parts.set(part, elements);
      }
      return subject;
    }).number;
  }

  #nextNumber(): number {
    this.#lastNumber += 1;
    return this.#lastNumber;
  }
}

interface Draft {
  readonly state: NamespaceState;
  readonly parts: Parts;
  readonly subjects: Map<string, Subject>;
  readonly identityNumbers: Map<string, number>;
}

interface PlannedBlock {
  /** One port for each subject. */
  readonly samples: readonly PortWithPolicy[];
  readonly elements: readonly NftElement[];
}

interface MemberWithPolicy<Policy = EffectivePolicy> {
  readonly member: LocalMember;
  readonly policy: Policy;
}

/** A text that is equal for the ports that the same rules of a policy cover. */
function coveringRulesOf({ policy, protocol, targetPort }: PortWithPolicy): string {
  const target = { protocol, port: targetPort };
  let text = "";
  for (const { rules } of policy.clients) {
    for (const { ports } of rules) text += covers(ports, target) ? "y" : "n";
  }
  return text;
}

/** The elements that say which end of a container's older connections on a network is the server. */
function olderElements(connections: readonly OpenConnection[], { pools }: Network): readonly NftElement[] {
  const elements = connections.flatMap(({ local, remote, isServer }) => {
    const isInside = pools.some(({ subnet }) => contains(subnet, local.address) && contains(subnet, remote.address));
    if (!isInside || local.port === remote.port) return [];
    const [server, client] = isServer ? [local, remote] : [remote, local];
    return filterElement(`older${familyOf(local.address)}`, joined(local.address, server.port, client.port));
  });
  return [...new Map(elements.map((element) => [element.key, element])).values()];
}

function localMembers(members: Members, network: Network): readonly LocalMember[] {
  return [...members.on(network.id)].filter((member) => member.kind === "local");
}

function portOf({ id }: LocalMember): string {
  return vethName(id);
}
