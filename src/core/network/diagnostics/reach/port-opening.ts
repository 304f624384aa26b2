// Finds the host's firewalls, and the commands that open a port in them.
import type { IpFamily } from "../../../../lib/base/ip.ts";
import type { ForeignChainName, ForeignChains } from "../../../kernel/mod.ts";
import { firewalldChain } from "../../firewall/forward-rule.ts";
import { legacyPrograms, listLegacy } from "../../firewall/xtables.ts";
import { familiesOf, parseBaseChains, unlessUnreadable } from "./facts.ts";
import { iptablesOpening, nftOpening, type Opening } from "./opening.ts";

export interface Firewall {
  readonly families: readonly IpFamily[];
  /** Lets everybody reach the port. */
  readonly opening: (port: string, protocol: string) => Promise<Opening>;
  /** The rules of its table, as its program lists them. */
  readonly listRules: () => Promise<string>;
}

const ufw: Firewall["opening"] = async (port, protocol) => ({
  command: `ufw allow ${port}/${protocol}`,
  isSaved: true,
});

const firewalld: Firewall["opening"] = async (port, protocol) => ({
  command: `firewall-cmd --add-port=${port}/${protocol}; firewall-cmd --permanent --add-port=${port}/${protocol}`,
  isSaved: true,
});

function iptables(program: string): Firewall["opening"] {
  return (port, protocol) => iptablesOpening(program, `-I INPUT -p ${protocol} --dport ${port} -j ACCEPT`);
}

function openingFor(base: ForeignChainName, listing: string): Firewall["opening"] {
  const { family, table, chain } = base;
  if (table === firewalldChain.table) return firewalld;

  const isOfIptables = table === "filter" && chain === "INPUT" && family !== "inet";
  if (!isOfIptables) return (port, protocol) => nftOpening(base, `${protocol} dport ${port} accept`);
  return /\bufw6?-user-input\b/.test(listing) ? ufw : iptables(`${family}tables`);
}

/** Each input chain that can drop a packet. */
export async function findFirewalls(chains: ForeignChains, signal: AbortSignal): Promise<readonly Firewall[]> {
  const listing = (await chains.listChains()) ?? "";
  const found: Firewall[] = [];

  for (const base of parseBaseChains(listing)) {
    const { family, table, hook, policy } = base;
    if (hook !== "input" || table.startsWith("weft")) continue;
    if (policy === "accept" && chains.countRules(base) === 0) continue;

    const listRules = async () => (await chains.listTable(base)) ?? "";
    found.push({ families: familiesOf(family), opening: openingFor(base, listing), listRules });
  }

  for (const family of ["ip", "ip6"] as const) {
    const program = legacyPrograms[family];
    const rules =
      (await listLegacy(program, { table: "filter", chain: "INPUT" }, signal).catch(unlessUnreadable)) ?? "";
    if (!/^-A |^-P \S+ DROP/m.test(rules)) continue;

    const listRules = async () => (await listLegacy(program, { table: "filter" }, signal)) ?? "";
    found.push({
      families: familiesOf(family),
      opening: / -j ufw6?-/.test(rules) ? ufw : iptables(program),
      listRules,
    });
  }
  return found;
}

/** Whether a rule of a listing is for this port, so that the operator has decided who reaches it. Pure. */
export function namesPort(
  listing: string,
  { protocol, hostPort }: { readonly protocol: string; readonly hostPort: number },
): boolean {
  const otherProtocol = protocol === "tcp" ? /\budp\b/ : /\btcp\b/;
  return listing.split("\n").some((rule) => {
    const [, ports] = /\bdports? (\{[^}]*\}|\d\S*)/.exec(rule) ?? [];
    if (ports === undefined || (otherProtocol.test(rule) && !rule.includes(protocol))) return false;

    // A range is not about one port.
    return ports.split(/[{},\s]+/).includes(String(hostPort));
  });
}
