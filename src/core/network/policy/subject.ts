import { bitsOf, type Cidr, contains, familyOf, type IpAddress } from "../../../lib/base/ip.ts";
import type { NftElement } from "../../kernel/mod.ts";
import { joined } from "../firewall/host-table.ts";
import type { Mode } from "../labels/policy.ts";
import { formatRule, type Ports, type RulePeer } from "../labels/policy-rules.ts";
import { type AddressClass, classOf, privateRanges, specialRanges } from "./address-classes.ts";
import { splitAddresses } from "./address-ranges.ts";
import { type KeyExists, peerKeys } from "./identity.ts";
import { indexByName } from "./name-index.ts";
import { filterElement, portListElements } from "./port-lists.ts";
import { opensAddress, type RuleList } from "./verdict.ts";

/** The rules of one side of a workload, on one network or for one published port. */
export interface SubjectRules {
  readonly mode: Mode;
  /** The lists for the network's own addresses, and for all others. Without lists, all may pass. */
  readonly inside: readonly RuleList[];
  readonly outside: readonly RuleList[];
  readonly subnets: readonly Cidr[];
}

/** The peers that the rules of a subject can name at the moment. */
export interface RuleContext {
  /** The members of the network by the keys of their identities: numbers on an overlay, addresses on the host. */
  readonly members: ReadonlyMap<string, readonly (number | IpAddress)[]>;
  readonly exists: KeyExists;
  /** The DNS names for which the workload got an address. */
  readonly names: ReadonlyMap<IpAddress, readonly string[]>;
  readonly isHost: (address: IpAddress) => boolean;
}

/** All rules of a list that name the same peer. */
interface PeerRules {
  readonly peer: RulePeer;
  readonly stack: string | undefined;
  readonly ports: (Ports | undefined)[];
}

const allowAll: readonly RuleList[] = [{ owner: "", stack: undefined, rules: [{ peer: { kind: "any" } }] }];
const classEdges = [...privateRanges, ...specialRanges].map((cidr) => ({ cidr }));

/**
 * Turns the rules of a subject into elements of the filter table. It keeps what follows from the rules alone, so a
 * change of the context costs only the members and names that there are. Changed rules need a new subject.
 */
export class Subject {
  readonly number: number;
  readonly #nextNumber: () => number;
  readonly #inside: readonly PeerRules[];
  readonly #outside: readonly PeerRules[];
  /** The lists of ports, by the numbers of the sets of ports that they unite. */
  readonly #portLists = new Map<string, { readonly number: number; readonly elements: readonly NftElement[] }>();
  /** Rules with equal ports have the same number. */
  readonly #portSets = new Map<PeerRules, number>();
  /** The rules that name members, and those that cover a DNS name. The latter is undefined if no rule has one. */
  readonly #naming: readonly PeerRules[];
  readonly #covering: ((name: string) => readonly PeerRules[]) | undefined;
  readonly #fixed: readonly NftElement[];

  constructor({ mode, inside, outside, subnets }: SubjectRules, nextNumber: () => number) {
    this.number = nextNumber();
    this.#nextNumber = nextNumber;
    const isOpen = inside.length === 0 && outside.length === 0;
    this.#inside = isOpen ? [] : byPeer(inside);
    this.#outside = isOpen || outside === inside ? this.#inside : byPeer(outside);
    const numbers = new Map<string, number>();
    for (const rules of new Set([...this.#inside, ...this.#outside])) {
      this.#portSets.set(
        rules,
        numbers.getOrInsertComputed(JSON.stringify(rules.ports), () => numbers.size),
      );
    }
    this.#naming = this.#inside.filter(({ peer }) => peer.kind !== "cidr" && peer.kind !== "dns");
    const domains = this.#outside.filter(({ peer }) => peer.kind === "dns");
    this.#covering = domains.length === 0 ? undefined : indexByName(domains);
    this.#fixed = isOpen
      ? [filterElement("anyPort", this.number)]
      : [...(mode === "audit" ? [filterElement("audited", this.number)] : []), ...this.#addressElements(subnets)];
  }

  /** The subject's elements, in named parts. A part that has not changed is the same object. */
  parts(context: RuleContext): readonly (readonly [string, readonly NftElement[]])[] {
    const peers = [...this.#namedPeers(context)].map(([peer, rules]) => {
      const set = typeof peer === "number" ? "members" : `exact${familyOf(peer)}`;
      return filterElement(set, joined(this.number, peer), this.#portList(rules));
    });
    return [
      [`rules ${this.number}`, this.#fixed],
      [`peers ${this.number}`, peers],
      ...[...this.#portLists.values()].map(({ number, elements }) => [`ports ${number}`, elements] as const),
    ];
  }

  #namedPeers({ members, exists, names, isHost }: RuleContext): ReadonlyMap<number | IpAddress, PeerRules[]> {
    const found = new Map<number | IpAddress, PeerRules[]>();
    for (const rules of this.#naming) {
      const named = peerKeys(rules.peer, rules.stack, exists).flatMap((key) => members.get(key) ?? []);
      for (const member of new Set(named)) found.getOrInsertComputed(member, () => []).push(rules);
    }
    const covering = this.#covering;
    if (covering === undefined) return found;
    for (const [address, known] of names) {
      const opening = known.flatMap((name) =>
        covering(name).filter(({ peer }) => opensAddress(peer, name, classOf(address, isHost))),
      );
      if (opening.length > 0) found.getOrInsertComputed(address, () => []).push(...opening);
    }
    return found;
  }

  /** Single outside addresses go into a hash map, because the time to load intervals grows with their square. */
  #addressElements(subnets: readonly Cidr[]): readonly NftElement[] {
    const listed = new Map<IpAddress, PeerRules[]>();
    const others = new Set([...this.#inside, ...this.#outside]);
    for (const rules of this.#outside) {
      if (rules.peer.kind !== "cidr") continue;
      const { address, prefix } = rules.peer.cidr;
      if (prefix < bitsOf(familyOf(address)) || subnets.some((subnet) => contains(subnet, address))) continue;
      listed.getOrInsertComputed(address, () => []).push(rules);
      others.delete(rules);
    }
    return [
      ...listed
        .entries()
        .map(([address, rules]) =>
          filterElement(`listed${familyOf(address)}`, joined(this.number, address), this.#portList(rules)),
        ),
      ...this.#rangeElements([...others], subnets),
    ];
  }

  #rangeElements(all: readonly PeerRules[], subnets: readonly Cidr[]): readonly NftElement[] {
    const items: { readonly cidr: Cidr; readonly rules?: PeerRules; readonly isSubnet?: true }[] = [
      ...all.flatMap((rules) => (rules.peer.kind === "cidr" ? [{ cidr: rules.peer.cidr, rules }] : [])),
      ...subnets.map((cidr) => ({ cidr, isSubnet: true as const })),
      ...classEdges,
    ];
    const [inside, outside] = [new Set(this.#inside), new Set(this.#outside)];
    const words = all.filter(({ peer }) => ["any", "internet", "private", "host"].includes(peer.kind));
    return ([4, 6] as const).flatMap((family) => {
      const ranges = splitAddresses(family, items);
      return (["ranges", "hostRanges"] as const).flatMap((set) => {
        const merged: { readonly first: IpAddress; last: IpAddress; readonly list: number | undefined }[] = [];
        for (const { first, last, within } of ranges) {
          const isMember = set === "ranges" && within.some(({ isSubnet }) => isSubnet);
          const word: AddressClass | undefined =
            isMember || words.length === 0 ? undefined : classOf(first, () => set === "hostRanges");
          const matching = [
            ...words.filter(({ peer }) => peer.kind === "any" || peer.kind === word),
            ...within.flatMap(({ rules }) => rules ?? []),
          ].filter((rules) => (isMember ? inside : outside).has(rules));
          const list = matching.length === 0 ? undefined : this.#portList(matching);
          const previous = merged.at(-1);
          if (previous !== undefined && previous.list === list) previous.last = last;
          else merged.push({ first, last, list });
        }
        return merged.flatMap(({ first, last, list }) => {
          const key = joined(this.number, first === last ? first : `${first}-${last}`);
          return list === undefined ? [] : [filterElement(`${set}${family}`, key, list)];
        });
      });
    });
  }

  #portList(united: readonly PeerRules[]): number {
    const key = [...new Set(united.map((rules) => this.#portSets.get(rules)))].join();
    return this.#portLists.getOrInsertComputed(key, () => {
      const number = this.#nextNumber();
      const ports = united.flatMap((rules) => rules.ports);
      return { number, elements: portListElements(number, ports) };
    }).number;
  }
}

function byPeer(lists: readonly RuleList[]): readonly PeerRules[] {
  const groups = new Map<string, PeerRules>();
  for (const { stack, rules } of lists.length === 0 ? allowAll : lists) {
    for (const { peer, ports } of rules) {
      const make = (): PeerRules => ({ peer, stack, ports: [] });
      groups.getOrInsertComputed(`${stack ?? ""} ${formatRule({ peer })}`, make).ports.push(ports);
    }
  }
  return [...groups.values()];
}
