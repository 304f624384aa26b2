import { EngineError } from "../../../../lib/base/errors.ts";
import { familyOf, type IpFamily } from "../../../../lib/base/ip.ts";
import { isMissing } from "../../../../lib/base/missing.ts";
import { readUnless } from "../../../../lib/base/read-text.ts";
import { type ForeignChains, KernelError } from "../../../kernel/mod.ts";
import { targetOf } from "../../drivers/bridge/desired.ts";
import { parseBridgeOptions } from "../../drivers/bridge/options.ts";
import { hasZone } from "../../firewall/firewalld.ts";
import { foreignChain, nameOf } from "../../firewall/foreign-chain.ts";
import { observeForwardChains } from "../../firewall/foreign-firewall.ts";
import {
  type ChainAddress,
  dockerUser,
  type ForwardChain,
  firewalldChain,
  knownChains,
  type ListedRule,
  rulesAboveOurs,
} from "../../firewall/forward-rule.ts";
import { admitsOurs, admittingRule, dropsAlways, dropsTheRest, returnsAlways } from "../../firewall/rule-listings.ts";
import { userChain } from "../../firewall/user-chain.ts";
import { legacyPrograms, listLegacy } from "../../firewall/xtables.ts";
import type { Endpoint, Network, PortBinding } from "../../model/model.ts";
import { type ClosedOutput, findOutputOpening, type OutputChain } from "./closed-output.ts";
import type { EarlierRules, FirewallFacts, PassedChain, PublishedPort } from "./explain.ts";
import { findMissedRules } from "./missed-rules.ts";
import { commandOf, nftOpening } from "./opening.ts";

interface FactsOptions {
  readonly chains: ForeignChains | undefined;
  readonly endpoints: readonly { readonly endpoint: Endpoint; readonly network: Network; readonly bridge: string }[];
  /** The bridges of all networks. */
  readonly bridges: readonly string[];
  readonly stateOf: (
    holder: string,
    binding: PortBinding,
  ) => { readonly isReserved: boolean; readonly isRelayed: boolean };
  /** The ports that no endpoint has: those of the routing mesh, and closed ones. */
  readonly otherPorts: readonly PublishedPort[];
  readonly portsWithPolicy: FirewallFacts["portsWithPolicy"];
  readonly obeyingFamilies: readonly IpFamily[];
  /** Whether first packets to published ports come from an interface of ours (admitted-returns.ts). */
  readonly hidesInterface: boolean;
  readonly directRouting: boolean;
  readonly closedForwarding: readonly IpFamily[];
}

/**
 * Reads everything that decides who reaches a published port. This only happens on request, because it checks the whole
 * host.
 */
export async function firewallFacts(options: FactsOptions, signal: AbortSignal): Promise<FirewallFacts> {
  const { chains, obeyingFamilies, directRouting } = options;
  const firewalls =
    chains === undefined ? { chains: [], earlierRules: [] } : await otherFirewalls(chains, options, signal);
  return {
    ports: [
      ...options.endpoints.flatMap((one) => one.endpoint.ports.map((binding) => portOf(one, binding, options))),
      ...options.otherPorts,
    ],
    portsWithPolicy: options.portsWithPolicy,
    ...firewalls,
    closedOutputs: obeyingFamilies.length > 0 && chains !== undefined ? await closedOutputs(chains, signal) : [],
    userRules: chains?.countRules(userChain) ?? 0,
    closedForwarding: options.closedForwarding,
    obeyingFamilies,
    directRouting,
    isForwarding: { 4: isOn("ipv4/ip_forward"), 6: isOn("ipv6/conf/all/forwarding") },
  };
}

function portOf(
  { endpoint, network, bridge }: FactsOptions["endpoints"][number],
  binding: PortBinding,
  { stateOf }: FactsOptions,
): PublishedPort {
  const family = familyOf(binding.hostAddress);
  const { gatewayMode, trustedInterfaces } = parseBridgeOptions(network.spec.options);
  const target = targetOf(endpoint, binding);
  const { isReserved, isRelayed } = stateOf(endpoint.sandboxId, binding);
  return {
    ...binding,
    container: endpoint.containerName,
    network: network.spec.name,
    bridge,
    target,
    isReserved,
    isRelayed: isRelayed && target === undefined,
    isLoopbackRelayed: isRelayed,
    gatewayMode: gatewayMode[family],
    trustedInterfaces,
  };
}

async function otherFirewalls(
  chains: ForeignChains,
  host: Pick<FactsOptions, "bridges" | "hidesInterface">,
  signal: AbortSignal,
): Promise<Pick<FirewallFacts, "chains" | "earlierRules">> {
  const { found } = await observeForwardChains(chains, signal);
  const earlierRules: EarlierRules[] = [];
  const factsByName = new Map<string, Partial<PassedChain>>();

  for (const forward of found) {
    const user = { ...forward, chain: dockerUser };
    const userRules = forward.userChain === "has-rules" ? await tryList(chains, user, signal) : [];
    const missedRules = findMissedRules([...rulesAboveOurs(forward), ...userRules], host);
    factsByName.set(nameOf(forward), { ...ourRuleIn(forward), ...(missedRules.length > 0 && { missedRules }) });

    const families = familiesOf(forward.family);
    const [first] = userRules;
    if (rulesAboveOurs(forward).length > 0) earlierRules.push({ families, name: nameOf(forward) });
    if (first !== undefined && !returnsAlways(first)) earlierRules.push({ families, name: nameOf(user) });
  }

  const passed = [...(await nftChains(chains, signal)), ...(await legacyChains(signal))];
  return { chains: passed.map((chain) => ({ ...chain, ...factsByName.get(chain.name) })), earlierRules };
}

async function nftChains(chains: ForeignChains, signal: AbortSignal): Promise<readonly PassedChain[]> {
  const isInZone = await hasZone(chains, signal);
  const passed: PassedChain[] = [];

  for (const base of parseBaseChains((await chains.listChains()) ?? "")) {
    const { family, table, chain, hook, policy } = base;
    if (hook === "output" || table.startsWith("weft") || table === userChain.table) continue;

    const address = { via: "nft", family, table, chain } as const;
    const name = nameOf(address);
    const rules = await tryList(chains, address, signal);
    const isKnown = knownChains.some((known) => nameOf({ via: "nft", ...known }) === name);
    const isAdmitted = (isInZone && table === firewalldChain.table) || (!isKnown && admitsOurs(rules));

    passed.push({
      hook,
      families: familiesOf(family),
      name,
      policy: dropsTheRest(rules) ? "drop" : policy,
      isEmpty: chains.countRules(base) === 0,
      hasOurRule: hook === "forward" && isAdmitted,
      ...(hook === "forward" && !isKnown && { opening: commandOf([await nftOpening(address, admittingRule)]) }),
    });
  }
  return passed;
}

async function legacyChains(signal: AbortSignal): Promise<readonly PassedChain[]> {
  const passed: PassedChain[] = [];
  for (const family of ["ip", "ip6"] as const) {
    for (const hook of ["forward", "input"] as const) {
      const address = { via: legacyPrograms[family], family, table: "filter", chain: hook.toUpperCase() };
      const listing = await listLegacy(address.via, address, signal).catch(unlessUnreadable);
      if (listing === undefined) continue;

      passed.push({
        hook,
        families: familiesOf(family),
        name: nameOf(address),
        policy: /^-P \S+ DROP/m.test(listing) ? "drop" : "accept",
        isEmpty: !/^-A /m.test(listing),
        hasOurRule: false,
      });
    }
  }
  return passed;
}

export async function closedOutputs(chains: ForeignChains, signal: AbortSignal): Promise<readonly ClosedOutput[]> {
  const bases: OutputChain[] = parseBaseChains((await chains.listChains()) ?? "")
    .filter(({ hook, table }) => hook === "output" && !table.startsWith("weft"))
    .map((base) => ({ ...base, via: "nft" }));

  for (const family of ["ip", "ip6"] as const) {
    const address = { via: legacyPrograms[family], family, table: "filter", chain: "OUTPUT" };
    const listing = await listLegacy(address.via, address, signal).catch(unlessUnreadable);
    if (listing !== undefined) bases.push({ ...address, policy: /^-P \S+ DROP/m.test(listing) ? "drop" : "accept" });
  }

  const closed: ClosedOutput[] = [];
  for (const base of bases) {
    const opening = await findOutputOpening(base, (address) => tryList(chains, address, signal));
    if (opening !== undefined) closed.push({ name: nameOf(base), families: familiesOf(base.family), opening });
  }
  return closed;
}

/** Finds our rule that accepts in a chain, or the operator's rule above it that leaves no packet for it. */
function ourRuleIn(chain: ForwardChain): Partial<PassedChain> {
  const blocker = rulesAboveOurs(chain).find(dropsAlways);
  if (blocker !== undefined) return { blockedBy: blocker.text };

  return chain.rules.some(({ kind }) => kind === "accept") ? { hasOurRule: true } : {};
}

/** A chain that cannot be read counts as one whose rules decide nothing. weftd's log says why it cannot. */
async function tryList(
  chains: ForeignChains,
  address: ChainAddress,
  signal: AbortSignal,
): Promise<readonly ListedRule[]> {
  return (await foreignChain(chains, address, signal).list().catch(unlessUnreadable)) ?? [];
}

export function unlessUnreadable(error: unknown): undefined {
  if (error instanceof KernelError || error instanceof EngineError) return undefined;
  throw error;
}

interface BaseChain {
  readonly family: "ip" | "ip6" | "inet";
  readonly table: string;
  readonly chain: string;
  readonly hook: "forward" | "input" | "output";
  readonly policy: "accept" | "drop";
}

/** Finds the filter chains of the forward, input and output hooks in what `nft list chains` prints. Pure. */
export function parseBaseChains(listing: string): readonly BaseChain[] {
  const found: BaseChain[] = [];
  let at: { family: string; table: string; chain: string } = { family: "", table: "", chain: "" };
  for (const line of listing.split("\n")) {
    const table = /^table (\S+) (\S+) \{/.exec(line);
    const chain = /^\tchain (\S+) \{/.exec(line);
    const base = /^\t\ttype filter hook (forward|input|output) priority [^;]+; policy (accept|drop);/.exec(line);
    if (table !== null) at = { ...at, family: table[1] ?? "", table: table[2] ?? "" };
    if (chain !== null) at = { ...at, chain: chain[1] ?? "" };
    if (base === null || !isFamily(at.family)) continue;
    const [, hook, policy] = base as unknown as [string, BaseChain["hook"], BaseChain["policy"]];
    found.push({ family: at.family, table: at.table, chain: at.chain, hook, policy });
  }
  return found;
}

function isFamily(text: string): text is BaseChain["family"] {
  return text === "ip" || text === "ip6" || text === "inet";
}

export function familiesOf(family: BaseChain["family"]): readonly (4 | 6)[] {
  return { ip: [4] as const, ip6: [6] as const, inet: [4, 6] as const }[family];
}

function isOn(path: string): boolean {
  // There is no such setting if the kernel lacks the protocol.
  return readUnless(isMissing, `/proc/sys/net/${path}`)?.trim() === "1";
}
