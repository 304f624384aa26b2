import { isDeepStrictEqual } from "node:util";
import { tryParseIp } from "../base/ip.ts";
import type { Flow, FlowsReport, Peer } from "../flows/mod.ts";
import {
  acceptedPolicy,
  classOf,
  decide,
  effectivePolicy,
  formatRule,
  formatRules,
  fullServiceName,
  type Identity,
  type KeyExists,
  type Labels,
  matchesName,
  type Participant,
  type Party,
  parseRules,
  policyLabels,
  portProtocols,
  type Rule,
  ruleFor,
  type Side,
  type Target,
} from "../network/mod.ts";

export interface SuggestedLabels {
  /** The name in the stack file, or of a container that is in no stack. */
  readonly name: string;
  readonly identity: Pick<Identity, "kind" | "id">;
  readonly labels: Labels;
}

export interface Suggestion {
  readonly members: readonly SuggestedLabels[];
  /** When the first flow was recorded; absent if there is none. */
  readonly sinceMs?: number;
  /** Why the rules may lack something that has happened. */
  readonly gaps: readonly string[];
  /** Members whose flows are not recorded. They get no labels. */
  readonly unwatched?: readonly string[];
}

/**
 * The labels that allow all that has passed, and what the present labels allow. What has been refused stays so. Pure.
 * @param members services, or containers. Those of one compose service share their labels.
 */
export function suggestLabels(members: readonly Participant[], report: FlowsReport, exists: KeyExists): Suggestion {
  const gaps = new Set(report.missingNodes.map(({ node, reason }) => `the flows of ${node} are missing: ${reason}`));
  const passed = report.flows.filter(({ verdict }) => verdict !== "refused");
  const byName = new Map(members.map((member) => [nameOf(member.identity), member]));
  const suggested = [...byName].map(([name, member]): SuggestedLabels => {
    const isMember = (peer: Peer) => isWorkload(peer) && nameOf(identityOf(peer)) === name;
    const rulesOf = (side: Side) => {
      const flows = passed.filter((flow) => flow.side === side && isMember(side === "to" ? flow.from : flow.to));
      return sideRules({ member, side, flows, exists }, gaps);
    };
    const labels: Record<string, string> = {};
    for (const side of ["from", "to", "clients"] as const) {
      const rules = rulesOf(side);
      if (rules !== undefined) labels[policyLabels[side]] = formatRules(rules);
    }
    // Without this, the labels would inherit the mode of an audited network.
    labels[policyLabels.mode] = "enforce";
    const { kind, id, service } = member.identity;
    return { name: service ?? name, identity: { kind, id }, labels };
  });
  if (passed.some(({ from, to }) => from.kind === "many" && to.kind === "many")) gaps.add("some records were dropped");
  const sinceMs = report.flows.reduce((first, { firstSeenMs }) => Math.min(first, firstSeenMs), Infinity);
  return {
    members: suggested.sort((a, b) => a.name.localeCompare(b.name)),
    ...(sinceMs !== Infinity && { sinceMs }),
    gaps: [...gaps],
  };
}

interface SideFlows {
  readonly member: Participant;
  readonly side: Side;
  readonly flows: readonly Flow[];
  readonly exists: KeyExists;
}

/** Undefined if the side needs no label. */
function sideRules({ member, side, flows, exists }: SideFlows, gaps: Set<string>): readonly Rule[] | undefined {
  const { identity } = member;
  const present = acceptedPolicy(member.labels)[side];
  // With weft.allow.from, clients have a default. Outside clients seen in the audit do not belong in a rule.
  const labels = { [policyLabels.from]: "none", [policyLabels.to]: "none", ...member.labels };
  const policy = effectivePolicy({ identity, labels }, [], undefined);
  const added = new Map<string, Rule>();
  const add = (rule: Rule | undefined, seen: string) => {
    if (rule !== undefined && isExpressible(side, rule)) added.set(formatRule(rule), rule);
    else gaps.add(`no rule for ${identity.name} can name ${seen}`);
  };
  for (const flow of flows) {
    const other = side === "to" ? flow.to : flow.from;
    if (flow.protocol === "dns" || (side === "clients" && !isInside(other))) continue;
    if (other.kind === "many") {
      gaps.add(`records of ${identity.name} were dropped: it has too many different peers or ports`);
      continue;
    }
    const connection = { side, party: partyOf(other, side), target: targetOf(flow) };
    if (decide(policy, connection, exists).verdict !== "allowed") add(ruleFor(identity, connection), other.name);
  }
  const known = [...(present ?? []), ...added.values()];
  for (const { to } of flows.filter(({ protocol }) => protocol === "dns")) {
    if (known.some(({ peer }) => matchesName(peer, to.name) || peer.kind === "any" || peer.kind === "internet"))
      continue;
    // An address is recorded under one of its names only, so this one gets the ports of the others.
    const ports = known.flatMap((rule) => (rule.peer.kind === "dns" ? [rule.ports] : []));
    for (const one of ports.length === 0 ? [{ protocol: "icmp" } as const] : ports) {
      add(
        { peer: { kind: "dns", name: to.name, isWildcard: false }, ...(one !== undefined && { ports: one }) },
        to.name,
      );
    }
  }
  const sorted = [...added].sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true })).map(([, rule]) => rule);
  if (side !== "clients") return [...(present ?? []), ...sorted];
  return sorted.length === 0 ? present : [...(policy?.clients.flatMap(({ rules }) => rules) ?? []), ...sorted];
}

/** Containers choose the names that they look up, so a name may not fit into the grammar, or mean something else there. */
function isExpressible(side: Side, rule: Rule): boolean {
  try {
    return isDeepStrictEqual(parseRules(side, formatRule(rule)), [rule]);
  } catch (error) {
    if (error instanceof SyntaxError) return false;
    throw error;
  }
}

function isWorkload({ kind }: Peer): boolean {
  return kind === "service" || kind === "container";
}

function isInside(peer: Peer): boolean {
  return isWorkload(peer) || peer.kind === "host";
}

function nameOf(identity: Identity): string {
  return fullServiceName(identity) ?? identity.name;
}

function identityOf({ kind, name, stack, service }: Peer): Identity {
  return {
    kind: kind === "service" ? "service" : "container",
    id: "",
    name,
    labels: [],
    ...(stack !== undefined && { stack }),
    ...(service !== undefined && { service }),
  };
}

function partyOf(peer: Peer, side: Side): Party {
  const address = isWorkload(peer) ? undefined : tryParseIp(peer.name);
  if (peer.kind === "host" || side === "clients") return { kind: "outside", class: "host", address, names: [] };
  if (isWorkload(peer)) return { kind: "member", identity: identityOf(peer), address };
  if (address === undefined) return { kind: "outside", class: "internet", address, names: [peer.name] };
  if (side === "from") return { kind: "member", identity: undefined, address };
  return { kind: "outside", class: classOf(address, () => false), address, names: [] };
}

function targetOf({ protocol, port }: Flow): Target {
  const withPorts = portProtocols.find((one) => one === protocol);
  return withPorts === undefined ? { protocol: protocol === "icmp" ? "icmp" : "other" } : { protocol: withPorts, port };
}
