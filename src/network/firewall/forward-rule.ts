import { type ForeignChainName, hex, marks } from "../../kernel/mod.ts";

/** A foreign FORWARD chain that can drop what our tables allow. */
export interface ForeignChain extends ForeignChainName {
  readonly via: "nft" | "iptables-legacy" | "ip6tables-legacy";
  /** Our rules in it: position (0 is the head) and, with nft, the handle. */
  readonly ours: readonly { readonly position: number; readonly handle: number | undefined }[];
}

export type ForwardStep =
  | { readonly kind: "forward-rule.ensure"; readonly chain: ForeignChain }
  | { readonly kind: "forward-rule.remove"; readonly chain: ForeignChain; readonly ours: ForeignChain["ours"][number] };

/** Another firewall that does not let containers' packets pass: an administrator has to act. */
export interface Refusal {
  readonly firewall: string;
  readonly reason: string;
  readonly remedy: string;
}

export const firewalldChain: ForeignChainName = { family: "inet", table: "firewalld", chain: "filter_FORWARD" };

/** The chains that firewall tools use for forwarded packets. We ignore all others. */
export const knownChains: readonly ForeignChainName[] = [
  { family: "ip", table: "filter", chain: "FORWARD" },
  { family: "ip6", table: "filter", chain: "FORWARD" },
  firewalldChain,
];

const mark = hex(marks.forward.value);
const ruleComment = "weft";
export const ruleDescription = `packets with the mark ${mark}/${mark}`;
/**
 * Our rule for nft. It is written so that iptables-nft shows it as `-m mark --mark … -m comment --comment weft -j
 * ACCEPT`, and saves it as such.
 */
export const nftRule = `meta mark & ${mark} == ${mark} counter accept comment "${ruleComment}"`;
export const legacyRule: readonly string[] = [
  ...["-m", "mark", "--mark", `${mark}/${mark}`],
  ...["-m", "comment", "--comment", ruleComment, "-j", "ACCEPT"],
];

/**
 * The steps that leave one rule of ours at the head of each chain, or none. Rules are added before others are removed,
 * so there is no gap. Pure.
 */
export function planForwardRule(chains: readonly ForeignChain[], wanted: boolean): readonly ForwardStep[] {
  return chains.flatMap((chain): readonly ForwardStep[] => {
    const atHead = wanted ? chain.ours.find(({ position }) => position === 0) : undefined;
    const strays = chain.ours.filter((rule) => rule !== atHead);
    const isInserted = wanted && atHead === undefined;
    // Legacy rules are deleted by position, so the last one goes first. After an insertion all of them are one further
    // down.
    const remove = strays.toReversed().map((rule) => ({
      kind: "forward-rule.remove" as const,
      chain,
      ours: { ...rule, position: rule.position + Number(isInserted) },
    }));
    return isInserted ? [{ kind: "forward-rule.ensure", chain }, ...remove] : remove;
  });
}

/** Our rules in `nft -a list chain …` output. Pure. */
export function parseNftChain(listing: string): ForeignChain["ours"] {
  const rules = listing.split("\n").filter((line) => /# handle \d+\s*$/.test(line) && !/^\s*(table|chain) /.test(line));
  return rules.flatMap((line, position) =>
    line.includes(`comment "${ruleComment}"`) ? [{ position, handle: Number(/# handle (\d+)/.exec(line)?.[1]) }] : [],
  );
}

/** The command by which administrators let our packets through a chain of their own. */
export function openingCommand({ family, table, chain }: ForeignChainName): string {
  return `nft 'insert rule ${family} ${table} ${chain} meta mark & ${mark} == ${mark} accept'`;
}

/**
 * Reads in `nft -a list chain …` output if a chain lets our packets through: it has a rule for them, and no other keeps
 * them from it. Rules about a connection's state do not. Pure.
 */
export function admitsOurs(listing: string): boolean {
  const rules = listing.split("\n").filter((line) => /^\t\t.*# handle \d+$/.test(line));
  const at = rules.findIndex((line) => line.includes(`mark & ${mark}`) && / accept\b/.test(line));
  return at >= 0 && rules.slice(0, at).every((line) => / accept\b/.test(line) || /^\t\tct state /.test(line));
}

/** Reads in the same output whether a last rule drops all packets that no other rule names. Pure. */
export function dropsTheRest(listing: string): boolean {
  const last = listing.split("\n").findLast((line) => /^\t\t.*# handle \d+$/.test(line)) ?? "";
  return /^\t\t(log .*|counter packets \d+ bytes \d+ )?(drop|reject( with .*)?) /.test(last);
}

/** Our rules in `iptables-legacy -S FORWARD` output. Pure. */
export function parseLegacyChain(listing: string): ForeignChain["ours"] {
  const rules = listing.split("\n").filter((line) => line.startsWith("-A "));
  return rules.flatMap((line, position) =>
    line.includes(`--comment ${ruleComment} `) ? [{ position, handle: undefined }] : [],
  );
}

/** Whether a chain does more than return, as the one that dockerd makes does at first. Pure. */
export function hasNftRules(listing: string): boolean {
  return listing
    .split("\n")
    .some((line) => /^\t\t.*# handle \d+$/.test(line) && !/^\t\t(counter .* )?return #/.test(line));
}

export function hasLegacyRules(listing: string): boolean {
  return listing.split("\n").some((line) => line.startsWith("-A ") && !/^-A \S+ -j RETURN$/.test(line));
}
