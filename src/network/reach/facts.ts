import { readFileSync } from "node:fs";
import { familyOf, type IpFamily } from "../../base/ip.ts";
import type { ForeignChains } from "../../kernel/mod.ts";
import { parseBridgeOptions } from "../drivers/bridge/options.ts";
import { hasZone } from "../firewall/firewalld.ts";
import { dockerUserChains, listLegacy, observeForwardChains, tryList } from "../firewall/foreign-firewall.ts";
import { admitsOurs, dropsTheRest, firewalldChain, knownChains, openingCommand } from "../firewall/forward-rule.ts";
import { userChain } from "../firewall/user-chain.ts";
import type { Endpoint, Network, PortBinding } from "../model.ts";
import type { FirewallFacts, PassedChain, PublishedPort } from "./explain.ts";

interface FactsOptions {
  readonly chains: ForeignChains | undefined;
  readonly endpoints: readonly { readonly endpoint: Endpoint; readonly network: Network; readonly bridge: string }[];
  readonly stateOf: (
    endpointId: string,
    binding: PortBinding,
  ) => { readonly isHeld: boolean; readonly isRelayed: boolean };
  /** Ports that the routing mesh publishes. */
  readonly meshPorts: readonly PublishedPort[];
  readonly portsWithPolicy: FirewallFacts["portsWithPolicy"];
  readonly obeysInput: boolean;
  readonly directRouting: boolean;
  readonly closedForwarding: readonly IpFamily[];
}

/**
 * Reads everything that decides who reaches a published port. This only happens on request, because it checks the whole
 * host.
 */
export async function firewallFacts(options: FactsOptions, signal: AbortSignal): Promise<FirewallFacts> {
  const { chains, obeysInput, directRouting } = options;
  const passed = await passedChains(chains, signal);
  return {
    ports: [
      ...options.endpoints.flatMap((one) => one.endpoint.ports.map((binding) => portOf(one, binding, options))),
      ...options.meshPorts,
    ],
    portsWithPolicy: options.portsWithPolicy,
    chains: passed,
    userRules: chains?.countRules(userChain) ?? 0,
    dockerUserChains: await dockerUserChains(chains, signal),
    closedForwarding: options.closedForwarding,
    obeysInput,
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
  const target = (family === 4 ? endpoint.ipv4 : endpoint.ipv6)?.address;
  const { isHeld, isRelayed } = stateOf(endpoint.id, binding);
  return {
    ...binding,
    container: endpoint.containerName,
    network: network.spec.name,
    bridge,
    target,
    isHeld,
    isRelayed: isRelayed && target === undefined,
    isLoopbackRelayed: isRelayed,
    gatewayMode: gatewayMode[family],
    trustedInterfaces,
  };
}

async function passedChains(chains: ForeignChains | undefined, signal: AbortSignal): Promise<readonly PassedChain[]> {
  if (chains === undefined) return [];
  const kept = await observeForwardChains(chains, signal);
  const isAdmitted = await hasZone(chains, signal);
  const hasOurRule = (family: string, table: string, chain: string) =>
    (isAdmitted && table === firewalldChain.table) ||
    kept.some(
      (one) =>
        one.via === "nft" &&
        one.family === family &&
        one.table === table &&
        one.chain === chain &&
        one.ours[0]?.position === 0,
    );
  const found: PassedChain[] = [];
  for (const base of parseBaseChains((await chains.listChains()) ?? "")) {
    const { family, table, chain, hook, policy } = base;
    if (table.startsWith("weft") || table === userChain.table) continue;
    const result = await tryList(chains, { family, table, chain });
    const listing = typeof result === "string" ? result : "";
    const isKept = knownChains.some((one) => one.family === family && one.table === table && one.chain === chain);
    found.push({
      hook,
      families: familiesOf(family),
      name: `nft ${family} ${table} ${chain}`,
      policy: dropsTheRest(listing) ? "drop" : policy,
      hasOurRule: hook === "forward" && (hasOurRule(family, table, chain) || admitsOurs(listing)),
      isEmpty: chains.countRules(base) === 0,
      ...(hook === "forward" && !isKept && { opening: openingCommand({ family, table, chain }) }),
    });
  }
  for (const [via, family] of [
    ["iptables-legacy", 4],
    ["ip6tables-legacy", 6],
  ] as const) {
    for (const hook of ["forward", "input"] as const) {
      const listing = await listLegacy(via, hook === "forward" ? "FORWARD" : "INPUT", signal);
      if (listing === undefined) continue;
      found.push({
        hook,
        families: [family],
        name: `${via} filter ${hook.toUpperCase()}`,
        policy: /^-P \S+ DROP/m.test(listing) ? "drop" : "accept",
        hasOurRule: hook === "forward" && kept.some((one) => one.via === via && one.ours[0]?.position === 0),
        isEmpty: !/^-A /m.test(listing),
      });
    }
  }
  return found;
}

interface BaseChain {
  readonly family: "ip" | "ip6" | "inet";
  readonly table: string;
  readonly chain: string;
  readonly hook: "forward" | "input";
  readonly policy: "accept" | "drop";
}

/** Finds the filter chains of the forward and input hooks in what `nft list chains` prints. Pure. */
export function parseBaseChains(listing: string): readonly BaseChain[] {
  const found: BaseChain[] = [];
  let at: { family: string; table: string; chain: string } = { family: "", table: "", chain: "" };
  for (const line of listing.split("\n")) {
    const table = /^table (\S+) (\S+) \{/.exec(line);
    const chain = /^\tchain (\S+) \{/.exec(line);
    const base = /^\t\ttype filter hook (forward|input) priority [^;]+; policy (accept|drop);/.exec(line);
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

function familiesOf(family: BaseChain["family"]): readonly (4 | 6)[] {
  return { ip: [4] as const, ip6: [6] as const, inet: [4, 6] as const }[family];
}

function isOn(path: string): boolean {
  try {
    return readFileSync(`/proc/sys/net/${path}`, "utf8").trim() === "1";
  } catch {
    // There is no such setting, because the kernel lacks the protocol.
    return false;
  }
}
