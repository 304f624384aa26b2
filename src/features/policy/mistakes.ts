// Rules that are well formed, but name nothing. They are accepted, because what they name may be created later. Pure.

import {
  acceptedPolicy,
  formatRule,
  fullServiceName,
  type Identity,
  type KeyExists,
  type Labels,
  type PolicyNetwork,
  peerFor,
  peerKeys,
  peerWords,
  policyLabels,
  type RulePeer,
} from "../../core/network/mod.ts";
import { stackOf } from "../../lib/base/labels/stack.ts";
import { nearestName } from "../../lib/base/nearest-name.ts";
import type { KnownNames } from "./known-names.ts";

export interface Mistake {
  readonly text: string;
  readonly hasSuggestion: boolean;
}

/** Each one is compared with many names. */
const maxMistakes = 10;

/** @param existsElsewhere knows containers of other hosts. */
export function mistakeFinder(
  known: readonly KnownNames[],
  existsElsewhere: KeyExists,
): (owner: Pick<Identity, "name" | "stack">, labels: Labels) => readonly Mistake[] {
  const exists: KeyExists = (key) => known.some((some) => some.has(key)) || existsElsewhere(key);
  return (owner, labels) => {
    const aliased = (peer: RulePeer) => {
      const all = peer.kind === "name" || peer.kind === "dns" ? known.flatMap((some) => some.withAlias(peer.name)) : [];
      return all.find(({ stack }) => stack === owner.stack) ?? all[0];
    };
    const namesNothing = (peer: RulePeer) => {
      if (peer.kind === "dns") return !peer.isWildcard && aliased(peer) !== undefined;
      if (peer.kind === "host") return false;
      const wanted = peerKeys(peer, owner.stack, exists);
      return wanted.length > 0 && !wanted.some(exists);
    };
    const policy = acceptedPolicy(labels);
    return (["from", "to"] as const)
      .flatMap((side) => (policy[side] ?? []).filter(({ peer }) => namesNothing(peer)).map((rule) => ({ side, rule })))
      .slice(0, maxMistakes)
      .map(({ side, rule }) => {
        const target = aliased(rule.peer);
        const words = peerWords.filter((word) => side === "to" || word === "any");
        const meant = target ? peerFor(owner, target) : nearestPeer(rule.peer, { owner, known, words });
        const problem = target ? "is a network alias, which rules do not match" : "matches nothing at present";
        const advice = meant === undefined ? "" : `: did you mean ${formatRule({ ...rule, peer: meant })}?`;
        return {
          text: `${policyLabels[side]} of ${owner.name}: ${JSON.stringify(formatRule(rule))} ${problem}${advice}`,
          hasSuggestion: meant !== undefined,
        };
      });
  };
}

/** A network as the owner of rules. */
export function networkOwner({ name, labels }: PolicyNetwork): Pick<Identity, "name" | "stack"> {
  const stack = stackOf(labels);
  return { name: `network ${name}`, ...(stack !== undefined && { stack }) };
}

interface Candidates {
  readonly owner: Pick<Identity, "stack">;
  readonly known: readonly KnownNames[];
  readonly words: readonly (typeof peerWords)[number][];
}

function nearestPeer(typed: RulePeer, { owner, known, words }: Candidates): RulePeer | undefined {
  if (!("name" in typed)) return undefined;
  const resembling = known.flatMap((some) => some.resembling(typed.name));
  const peers = resembling.flatMap((identity): readonly RulePeer[] => {
    if (typed.kind === "stack") return identity.stack === undefined ? [] : [{ kind: "stack", name: identity.stack }];
    const short = peerFor(owner, identity);
    return fullServiceName(identity) === undefined ? [short] : [peerFor({}, identity), short];
  });
  // Prefixes are left out: they would make short names look alike, and the mistake may be in them.
  const bare = (peer: RulePeer) => {
    const name = formatRule({ peer }).replace(/^\w+:/, "");
    return owner.stack !== undefined && name.startsWith(`${owner.stack}_`) ? name.slice(owner.stack.length + 1) : name;
  };
  const byName = new Map([...peers, ...words.map((kind): RulePeer => ({ kind }))].map((peer) => [bare(peer), peer]));
  return byName.get(nearestName(bare(typed), [...byName.keys()]) ?? "");
}
