// How far rules protect a workload, and whether a change takes protection away. Pure.
import { getOwn } from "../../../lib/base/records.ts";
import { hasPolicy, isPolicyLabel, type Labels, policyLabels, policyLabelsIn } from "../labels/policy.ts";
import { formatRule, type RulePeer, type Side, sides } from "../labels/policy-rules.ts";
import type { Participant } from "./host-policy.ts";
import { effectivePolicy, type PolicyNetwork } from "./verdict.ts";

export type Protection = "open" | "audited" | "enforced";

/** Who passes a side, from the most to the fewest. `outsiders` are all clients but hosts and their containers. */
const admitted = { everybody: 0, outsiders: 1, some: 2 } as const;

function admittedOn(workload: Participant, side: Side, on: PolicyNetwork | undefined): number {
  const policy = effectivePolicy(workload, workload.networks, on);
  if (policy?.mode !== "enforce" || policy[side].length === 0) return admitted.everybody;
  const has = (kind: RulePeer["kind"]) =>
    policy[side].some(({ rules }) => rules.some(({ peer, ports }) => peer.kind === kind && ports === undefined));
  if (has("any")) return admitted.everybody;
  return side === "clients" && has("internet") && has("private") ? admitted.outsiders : admitted.some;
}

/** By the id of each network that the side's traffic uses; the empty id stands for traffic outside of them. */
function admittedByNetwork(workload: Participant, side: Side): ReadonlyMap<string, number> {
  const inside = side === "clients" ? [] : workload.networks;
  const all = side === "from" && inside.length > 0 ? inside : [...inside, undefined];
  return new Map(all.map((network) => [network?.id ?? "", admittedOn(workload, side, network)]));
}

/** The sides on which rules are enforced on all networks. */
export function closedSides(workload: Participant): readonly Side[] {
  return sides.filter((side) => Math.min(...admittedByNetwork(workload, side).values()) === admitted.some);
}

export function protectionOf(workload: Participant): Protection {
  if (sides.some((side) => Math.max(...admittedByNetwork(workload, side).values()) === admitted.some))
    return "enforced";
  const isAudited = [undefined, ...workload.networks].some(
    (on) => effectivePolicy(workload, workload.networks, on)?.mode === "audit",
  );
  return isAudited ? "audited" : "open";
}

/** The entries that match every address, if only for some ports or one family, such as `any:5432` and `0.0.0.0/0`. */
function entriesForAll(workload: Participant, side: Side): ReadonlySet<string> {
  const rules = [undefined, ...workload.networks]
    .flatMap((on) => effectivePolicy(workload, workload.networks, on)?.[side] ?? [])
    .flatMap((list) => list.rules)
    .filter(({ peer }) => peer.kind === "any" || (peer.kind === "cidr" && peer.cidr.prefix === 0));
  return new Set(rules.map(formatRule));
}

/** The sides that rules have limited, and that a change opens to all on some network or port. */
export function openedSides(before: Participant, after: Participant): readonly Side[] {
  const opened = sides.filter((side) => {
    const former = admittedByNetwork(before, side);
    const wasLimited = Math.min(...former.values()) > admitted.everybody;
    if (wasLimited && !entriesForAll(after, side).isSubsetOf(entriesForAll(before, side))) return true;
    return [...admittedByNetwork(after, side)].some(
      ([id, now]) => now < (former.get(id) ?? Math.min(...former.values())),
    );
  });
  // The default for clients comes and goes with the rules for callers.
  const isImplied = opened.includes("from") && before.labels[policyLabels.clients] === undefined;
  return isImplied ? opened.filter((side) => side !== "clients") : opened;
}

/** The attribute that marks an event as an opening, if it is one. */
export function openingAttributes(opened: readonly Side[]): Labels {
  return opened.length === 0 ? {} : { "policy.opened": sides.filter((side) => opened.includes(side)).join() };
}

const openTo: Readonly<Record<Side, string>> = { from: "all callers", to: "all destinations", clients: "all clients" };

/** Such as `all callers (weft.allow.from)`. */
export function describeOpenSide(side: Side): string {
  return `${openTo[side]} (${policyLabels[side]})`;
}

/** The warning for a change that has opened a side or ended an audit. It has the lost labels, to put them back. */
export function openingWarnings(before: Participant, after: Participant): readonly string[] {
  const { name } = before.identity;
  const opened = openedSides(before, after);
  if (opened.length === 0) {
    const hasEnded = hasPolicy(before.labels) && protectionOf(before) === "audited" && protectionOf(after) === "open";
    return hasEnded ? [`network policy: this change ends the audit of ${name}, and no rules protect it`] : [];
  }
  const lost = Object.entries(before.labels)
    .filter(([label, value]) => getOwn(after.labels, label) !== value)
    .map(([label, value]) => `${label}=${JSON.stringify(value)}`);
  const former = lost.length === 0 ? "" : `. It had ${lost.sort().join(" ")}`;
  return [`network policy: this change opens ${name} to ${opened.map(describeOpenSide).join(" and ")}${former}`];
}

/** The labels, with the policy labels of `source` in place of their own. */
export function withPolicyLabels(labels: Labels, source: Labels): Labels {
  const others = Object.entries(labels).filter(([label]) => !isPolicyLabel(label));
  return { ...Object.fromEntries(others), ...policyLabelsIn(source) };
}
