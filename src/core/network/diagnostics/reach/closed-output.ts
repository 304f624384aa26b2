// Finds output chains that drop the first packet of a published port which obeys the input rules (`obey-input.ts`).
import type { ChainAddress, ListedRule } from "../../firewall/forward-rule.ts";
import { entryLink } from "../../firewall/obey-input.ts";
import { dropsTheRest } from "../../firewall/rule-listings.ts";
import { commandOf, iptablesOpening, nftOpening, type Opening } from "./opening.ts";

export interface ClosedOutput {
  /** The chain's name, such as `nft ip filter OUTPUT`. */
  readonly name: string;
  readonly families: readonly (4 | 6)[];
  /** The command that allows the packet. */
  readonly opening: string;
}

export interface OutputChain extends ChainAddress {
  readonly policy: "accept" | "drop";
}

/** firewalld has a few hundred chains, and each listing is a process. */
const maxChains = 40;

/** The command that opens the chain; undefined if it is open. */
export async function findOutputOpening(
  base: OutputChain,
  list: (address: ChainAddress) => Promise<readonly ListedRule[]>,
): Promise<string | undefined> {
  const baseRules = await list(base);
  if (base.policy === "accept" && !dropsTheRest(baseRules)) return undefined;

  const reached = new Set([base.chain]);
  for (const chain of reached) {
    if (reached.size > maxChains) return undefined;
    const rules = chain === base.chain ? baseRules : await list({ ...base, chain });
    if (rules.some(acceptsEntryLink)) return undefined;

    for (const { text } of rules) {
      const [, target] = /^(?:jump|goto|-[jg]) (\S+)$/.exec(text) ?? [];
      if (target !== undefined) reached.add(target);
    }
  }

  const isUfw = [...reached].some((chain) => /^ufw6?-/.test(chain));
  return isUfw ? `ufw allow out on ${entryLink}` : commandOf([await openingOf(base)]);
}

/** Whether a rule accepts packets that leave by the link, or all new connections. */
function acceptsEntryLink({ text }: ListedRule): boolean {
  if (!/(^| )(accept|-j ACCEPT)$/.test(text) || /!/.test(text)) return false;
  if (/^(ct state \S*new\S* |-m \w+ --(ct)?state \S*NEW\S* )?(accept|-j ACCEPT)$/.test(text)) return true;

  const prefixes = [...text.matchAll(/([\w-]+)[*+]/g)].map(([, prefix = ""]) => prefix);
  return text.includes(entryLink) || prefixes.some((prefix) => entryLink.startsWith(prefix));
}

function openingOf({ via, family, table, chain }: ChainAddress): Promise<Opening> {
  const isOfIptables = table === "filter" && chain === "OUTPUT" && family !== "inet";
  if (!isOfIptables) return nftOpening({ family, table, chain }, `oifname "${entryLink}" accept`);

  const nftProgram = family === "ip" ? "iptables" : "ip6tables";
  return iptablesOpening(via === "nft" ? nftProgram : via, `-I OUTPUT -o ${entryLink} -j ACCEPT`);
}
