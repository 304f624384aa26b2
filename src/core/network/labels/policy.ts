import { EngineError } from "../../../lib/base/errors.ts";
import { whyInvalid } from "../../../lib/base/labels/mistakes.ts";
import { labelNamesOf, readLabel } from "../../../lib/base/labels/read.ts";
import { type LabelName, labelTable } from "../../../lib/base/labels/table.ts";
import { nearestName } from "../../../lib/base/nearest-name.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { hasMoreEntries, parseRules, type Rule, type Side, sides } from "./policy-rules.ts";

export type Labels = Readonly<Record<string, string>>;

export const policyLabels = {
  from: "weft.allow.from",
  to: "weft.allow.to",
  clients: "weft.allow.clients",
  mode: "weft.policy",
  router: "weft.policy.router",
} as const satisfies Record<string, LabelName>;

const names: readonly string[] = Object.values(policyLabels);
const networkNames = labelNamesOf("network");

/** In `audit` nothing is refused, and what would be refused is reported. */
export type Mode = "audit" | "enforce";

/** The parsed labels of a service, container or network. A side without rules is open. */
export interface Policy extends Readonly<Record<Side, readonly Rule[] | undefined>> {
  readonly mode: Mode | undefined;
  /** Whether the workload may send with addresses that are not its own. */
  readonly isRouter: boolean;
}

/** Whether a label is about policy, or a misspelling of one that is. */
export function isPolicyLabel(label: string): boolean {
  if (!/^weft[._-]/i.test(label)) return false;
  return /^weft.(allow|deny|policy)\b/i.test(label) || isNear(label);
}

/** Names of ports and networks are free, so `weft.port.icy` is no mistake. */
function isNear(label: string): boolean {
  return !/^weft\.(port|ip|slot-ip|http)\./.test(label) && nearestName(label, names) !== undefined;
}

const policyLabelsByLabels = new WeakMap<Labels, Labels>();

export function policyLabelsIn(labels: Labels): Labels {
  return policyLabelsByLabels.getOrInsertComputed(labels, () =>
    Object.fromEntries(Object.entries(labels).filter(([label]) => isPolicyLabel(label))),
  );
}

/** Whether the labels have rules, or ask for flows to be recorded. */
export function hasPolicy(labels: Labels): boolean {
  return Object.keys(labels).some((label) => label !== policyLabels.router && isPolicyLabel(label));
}

/** Reads a service's or container's labels. @throws {EngineError} `invalid` for any mistake. */
export function readPolicy(labels: Labels): Policy {
  for (const label of Object.keys(labels)) {
    if (names.includes(label) || !isPolicyLabel(label)) continue;
    const meant = nearestName(label, names);
    throw refusal(label, meant === undefined ? `expected one of ${names.join(", ")}` : `did you mean ${meant}?`);
  }
  for (const label of [policyLabels.mode, policyLabels.router]) {
    const reason = whyInvalid(labelTable[label], labels[label]);
    if (reason !== undefined) throw refusal(label, reason);
  }
  const [mode, isRouter = false] = [readLabel(labels, policyLabels.mode), readLabel(labels, policyLabels.router)];
  const [from, to, clients] = [rulesIn(labels, "from"), rulesIn(labels, "to"), rulesIn(labels, "clients")];
  return { from, to, clients, mode, isRouter };
}

function rulesIn(labels: Labels, side: Side): readonly Rule[] | undefined {
  const text = labels[policyLabels[side]];
  try {
    if (text === undefined) return undefined;
    return hasMoreEntries(text, maxEntries.stored) ? [] : parseRules(side, text);
  } catch (error) {
    if (error instanceof SyntaxError) throw refusal(policyLabels[side], error.message);
    throw error;
  }
}

/**
 * The most entries of one label. Earlier releases had no limit, and could load about 40,000 addresses. A longer list that
 * they have stored allows nothing.
 */
const maxEntries = { new: 10_000, stored: 40_000 } as const;

/**
 * Call it before `readPolicy`, which takes long for long lists.
 * @param stored the labels that were accepted earlier.
 * @throws {EngineError} `invalid` if a list is too long.
 */
export function checkPolicySize(labels: Labels, stored: Labels = {}): void {
  for (const label of sides.map((side) => policyLabels[side])) {
    const text = getOwn(labels, label) ?? "";
    if (hasMoreEntries(text, text === getOwn(stored, label) ? maxEntries.stored : maxEntries.new)) {
      throw refusal(label, `it has more than ${maxEntries.new} entries. Combine addresses and ports into ranges`);
    }
  }
}

/** Labels that allow nothing. */
export const closedLabels: Labels = {
  ...Object.fromEntries(sides.map((side) => [policyLabels[side], "none"])),
  [policyLabels.mode]: "enforce",
};

const cache = new WeakMap<Labels, Policy>();

/**
 * The policy of labels that were accepted earlier, perhaps by another release. If this one cannot read them, they allow
 * nothing. The same object gives the same result.
 */
export function acceptedPolicy(labels: Labels): Policy {
  let policy = cache.get(labels);
  try {
    policy ??= readPolicy(labels);
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    policy = readPolicy(closedLabels);
  }
  cache.set(labels, policy);
  return policy;
}

/** Whether rules refuse anything for a workload with these labels on a network with those. */
export function isEnforcedOn(networkLabels: Labels, labels: Labels): boolean {
  const [network, own] = [acceptedPolicy(networkLabels), acceptedPolicy(labels)];
  const hasRules = network.from !== undefined || sides.some((side) => own[side] !== undefined);
  return hasRules && (own.mode ?? network.mode) !== "audit";
}

/** @throws {EngineError} `invalid` if a new network has rules with a mistake, or rules that it could not enforce. */
export function checkNetworkPolicy(spec: {
  readonly driver: string;
  readonly ingress: boolean;
  readonly configOnly: boolean;
  readonly labels: Labels;
  readonly options: Labels;
}): void {
  const option = Object.keys(spec.options).find(isPolicyLabel);
  if (option !== undefined) throw new EngineError("invalid", `invalid option ${option}: set it as a label`);
  checkPolicySize(spec.labels);
  readPolicy(spec.labels);
  for (const label of Object.keys(policyLabelsIn(spec.labels))) {
    if (!networkNames.includes(label)) throw refusal(label, `a network can only have ${networkNames.join(" and ")}`);
    if (spec.ingress || spec.configOnly) throw refusal(label, "ingress and config-only networks cannot have rules");
    if (!canEnforceOn(spec.driver)) {
      throw refusal(label, `rules need the driver bridge or overlay, not ${JSON.stringify(spec.driver)}`);
    }
  }
}

/** Whether a driver's packets pass the hooks where rules are enforced. */
export function canEnforceOn(driver: string): boolean {
  return driver === "bridge" || driver === "overlay";
}

function refusal(label: string, reason: string): EngineError {
  return new EngineError("invalid", `invalid label ${label}: ${reason}`);
}
