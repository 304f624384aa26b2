// Says what the host's routing rules do to the reply of one of its own servers, and where a container's reply fares otherwise. Pure.
import { type Cidr, contains, containsCidr, type IpAddress, overlaps } from "../../../lib/base/ip.ts";
import type { ListedRule, Rule } from "../../kernel/mod.ts";

/** Where containers' replies come from. */
export interface Forwarded {
  readonly subnets: readonly Cidr[];
  readonly bridges: readonly string[];
}

/** Whether the rule treats a container's reply otherwise than a reply of the host from this address. */
export function tellsApart(rule: ListedRule, address: IpAddress, { subnets, bridges }: Forwarded): boolean {
  const { source, inputLink } = rule;
  if (rule.isOpaque || !rule.matchesUnmarked) return false;

  if (matchesHost(rule, address)) {
    const hasAllSources = source === undefined || subnets.every((subnet) => containsCidr(source, subnet));
    return !hasAllSources || inputLink !== undefined;
  }
  const hasAnySource = source === undefined || subnets.some((subnet) => overlaps(source, subnet));
  return hasAnySource && (inputLink === undefined || bridges.includes(inputLink));
}

/**
 * The rules as they are for a reply of the host from this address: those that cannot match it are left out, and the
 * others keep only their conditions about its destination. Their priorities go on from `firstPriority`.
 */
export function asForHost(rules: readonly ListedRule[], address: IpAddress, firstPriority: number): readonly Rule[] {
  const steps = rules.flatMap((rule) => stepsOf(rule, address));
  const priorityOf = (index: number) => firstPriority + index;

  return steps.map(({ conditions, action }, index): Rule => {
    const copy = { ...conditions, table: 0, priority: priorityOf(index) };
    switch (action.kind) {
      case "lookup":
        return { ...copy, ...action.lookup };
      case "unreachable":
        return { ...copy, action };
      case "skip":
        return { ...copy, action: { kind: "goto", priority: priorityOf(index + 2) } };
      default: {
        const target = steps.findIndex(({ priority }) => priority >= action.priority);
        return { ...copy, action: { kind: "goto", priority: priorityOf(target < 0 ? steps.length : target) } };
      }
    }
  });
}

interface Step {
  /** That of the host's rule. */
  readonly priority: number;
  readonly conditions: ListedRule["packet"];
  /** `skip` passes over the next step. */
  readonly action: Exclude<ListedRule["action"], undefined> | { readonly kind: "skip" };
}

function stepsOf(rule: ListedRule, address: IpAddress): readonly Step[] {
  const { priority, packet, action } = rule;
  if (action === undefined || rule.isOpaque) return [];

  const always = { priority, conditions: {}, action };
  const isSender = matchesHost(rule, address);
  if (!rule.isInverted) return isSender ? [{ ...always, conditions: packet }] : [];
  if (!isSender) return [always];

  // A copy cannot be inverted, because that would invert its mark too.
  const hasConditions = Object.keys(packet).length > 0;
  return hasConditions ? [{ priority, conditions: packet, action: { kind: "skip" } }, always] : [];
}

/** The kernel routes the host's own packets as if they came from `lo`. */
function matchesHost({ source, inputLink = "lo", matchesUnmarked }: ListedRule, address: IpAddress): boolean {
  return matchesUnmarked && inputLink === "lo" && (source === undefined || contains(source, address));
}
