// Finds the operator's rules in FORWARD or DOCKER-USER that match a packet beside dockerd, and miss it beside Weft.
import type { ListedRule } from "../../firewall/forward-rule.ts";
import { canDrop, comparesWholeMark, incomingInterfaceOf } from "../../firewall/rule-listings.ts";

export interface MissedRule {
  readonly text: string;
  /**
   * - `whole-mark`: the rule compares a mark without a mask
   * - `interface`: the rule names an outside interface, but a published port's first packet comes from one of ours
   */
  readonly reason: "whole-mark" | "interface";
}

interface Host {
  readonly hidesInterface: boolean;
  readonly bridges: readonly string[];
}

/** The first such rule of each kind. Pure. */
export function findMissedRules(
  rules: readonly ListedRule[],
  { hidesInterface, bridges }: Host,
): readonly MissedRule[] {
  const missed: MissedRule[] = [];

  const markRule = rules.find(comparesWholeMark);
  if (markRule !== undefined) missed.push({ text: markRule.text, reason: "whole-mark" });

  if (!hidesInterface) return missed;

  const interfaceRule = rules.find((rule) => canDrop(rule) && namesOutsideInterface(rule, bridges));
  if (interfaceRule !== undefined) missed.push({ text: interfaceRule.text, reason: "interface" });
  return missed;
}

function namesOutsideInterface(rule: ListedRule, bridges: readonly string[]): boolean {
  const name = incomingInterfaceOf(rule);
  if (name === undefined) return false;

  const isMatched = (link: string) => (name.endsWith("*") ? link.startsWith(name.slice(0, -1)) : link === name);
  return !bridges.some(isMatched);
}
