import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { crashPoint } from "../../base/crash-point.ts";
import { EngineError, messageOf } from "../../base/errors.ts";
import type { Log } from "../../base/log.ts";
import { type ForeignChainName, type ForeignChains, isNotFound, KernelError } from "../../kernel/mod.ts";
import { isFirewalldOwner, removeZone } from "./firewalld.ts";
import {
  type ForeignChain,
  type ForwardStep,
  firewalldChain,
  hasLegacyRules,
  hasNftRules,
  knownChains,
  legacyRule,
  nftRule,
  parseLegacyChain,
  parseNftChain,
  planForwardRule,
  type Refusal,
  ruleDescription,
} from "./forward-rule.ts";

/** `chains` is missing with a fake kernel. Chains of nftables are then left alone. */
interface FirewallOptions {
  readonly chains: ForeignChains | undefined;
  readonly log: Log;
}

/**
 * Puts our rule at the head of every foreign FORWARD chain. Idempotent. The legacy tables need their own tools, which
 * run at start and after somebody else used them, never while a user waits.
 */
export function ensureForwardRule(options: FirewallOptions, signal: AbortSignal): Promise<readonly Refusal[]> {
  return bring(true, options, signal);
}

/** Removes our rule, for a weftd that stops. Idempotent. firewalld keeps our zone, because a new one costs a reload. */
export async function withdrawForwardRule(options: FirewallOptions, signal: AbortSignal): Promise<void> {
  for (const refusal of await bring(false, options, signal))
    options.log.warn("could not remove Weft's forward rule", { ...refusal });
}

/** Removes all that we have put into other firewalls. Idempotent. */
export async function removeForwardRule(options: FirewallOptions, signal: AbortSignal): Promise<void> {
  await withdrawForwardRule(options, signal);
  try {
    await removeZone(options.chains, signal);
  } catch (error) {
    signal.throwIfAborted();
    options.log.warn("could not remove Weft's zone from firewalld", { reason: messageOf(error) });
  }
}

/** The chains that take our rule, and where it is in them. */
export async function observeForwardChains(
  chains: ForeignChains | undefined,
  signal: AbortSignal,
): Promise<readonly ForeignChain[]> {
  return [...(await observeNft(chains, signal)).found, ...(await observeLegacy(signal))];
}

/** Adds or removes the rule in each chain. A refusal of one chain does not keep the others from it. */
async function bring(wanted: boolean, options: FirewallOptions, signal: AbortSignal): Promise<readonly Refusal[]> {
  const { found, unreadable } = await observeNft(options.chains, signal);
  const refusals = [...unreadable];
  for (const step of planForwardRule([...found, ...(await observeLegacy(signal))], wanted)) {
    const { via, family, table, chain } = step.chain;
    try {
      await apply(step, options.chains, signal);
      crashPoint(step.kind);
      const done =
        step.kind === "forward-rule.ensure"
          ? "added Weft's forward rule to another firewall's chain"
          : "removed Weft's forward rule";
      options.log.info(done, { via, table, chain });
    } catch (error) {
      signal.throwIfAborted();
      // The chain or the rule is gone. Such a change is reported, and then we check again.
      if (isNotFound(error)) continue;
      const firewall = via === "nft" ? `nft ${family} ${table} ${chain}` : `${via} ${table} ${chain}`;
      const remedy = `${wanted ? "make this chain accept" : "delete this chain's rule that accepts"} ${ruleDescription}`;
      refusals.push({ firewall, reason: messageOf(error), remedy });
    }
  }
  return refusals;
}

async function apply(step: ForwardStep, chains: ForeignChains | undefined, signal: AbortSignal): Promise<void> {
  const { chain } = step;
  if (chain.via === "nft") {
    if (step.kind === "forward-rule.ensure") await chains?.insertRule(chain, nftRule);
    else await chains?.deleteRule(chain, step.ours.handle ?? 0);
    return;
  }
  const rule = step.kind === "forward-rule.ensure" ? ["-I", "FORWARD", "1"] : ["-D", "FORWARD"];
  const spec = step.kind === "forward-rule.remove" ? [String(step.ours.position + 1)] : legacyRule;
  await run(chain.via, ["-w", ...rule, ...spec], signal);
}

async function observeNft(
  chains: ForeignChains | undefined,
  signal: AbortSignal,
): Promise<{ readonly found: readonly ForeignChain[]; readonly unreadable: readonly Refusal[] }> {
  const found: ForeignChain[] = [];
  const unreadable: Refusal[] = [];
  for (const name of knownChains) {
    signal.throwIfAborted();
    if (name === firewalldChain && (await isFirewalldOwner(chains))) continue;
    const listing = await tryList(chains, name);
    if (listing instanceof KernelError) {
      const remedy = `upgrade the host's nftables, or make this chain accept ${ruleDescription}`;
      unreadable.push({ firewall: `nft ${name.family} ${name.table} ${name.chain}`, reason: listing.message, remedy });
    } else if (listing.includes("hook forward")) found.push({ via: "nft", ...name, ours: parseNftChain(listing) });
  }
  return { found, unreadable };
}

/** Lists a chain; "" if there is none. Returns the error if the host's nft cannot read what a newer one wrote. */
export async function tryList(
  chains: ForeignChains | undefined,
  name: ForeignChainName,
): Promise<string | KernelError> {
  try {
    return (await chains?.list(name)) ?? "";
  } catch (error) {
    if (error instanceof KernelError) return error;
    throw error;
  }
}

async function observeLegacy(signal: AbortSignal): Promise<readonly ForeignChain[]> {
  const found: ForeignChain[] = [];
  for (const [via, family] of [
    ["iptables-legacy", "ip"],
    ["ip6tables-legacy", "ip6"],
  ] as const) {
    const listing = await listLegacy(via, "FORWARD", signal);
    if (listing === undefined) continue;
    found.push({ via, family, table: "filter", chain: "FORWARD", ours: parseLegacyChain(listing) });
  }
  return found;
}

/** Chains named DOCKER-USER that have rules: they decide nothing here (user-chain.ts). */
export async function dockerUserChains(
  chains: ForeignChains | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const found: string[] = [];
  for (const family of chains === undefined ? [] : (["ip", "ip6"] as const)) {
    const listing = await tryList(chains, { family, table: "filter", chain: dockerUser });
    if (typeof listing === "string" && hasNftRules(listing)) found.push(`nft ${family} filter ${dockerUser}`);
  }
  for (const via of ["iptables-legacy", "ip6tables-legacy"] as const) {
    const listing = (await listLegacy(via, dockerUser, signal)) ?? "";
    if (hasLegacyRules(listing)) found.push(`${via} filter ${dockerUser}`);
  }
  return found;
}

const dockerUser = "DOCKER-USER";

/**
 * Returns the output of `iptables-legacy -S`. Naming a legacy table loads it, so this first checks whether the
 * namespace already has one.
 */
export async function listLegacy(
  via: "iptables-legacy" | "ip6tables-legacy",
  chain: "FORWARD" | "INPUT" | typeof dockerUser,
  signal: AbortSignal,
): Promise<string | undefined> {
  const file = `/proc/self/net/${via === "iptables-legacy" ? "ip" : "ip6"}_tables_names`;
  const tables = await readFile(file, "utf8").catch(() => "");
  return tables.split("\n").includes("filter") ? await tryRun(via, ["-S", chain], signal) : undefined;
}

async function tryRun(command: string, args: readonly string[], signal: AbortSignal): Promise<string | undefined> {
  try {
    return await run(command, args, signal, { ...process.env, XTABLES_LOCKFILE: ownLock });
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof EngineError) return undefined;
    throw error;
  }
}

/**
 * A lock file of our own. We only read, so we need not take the common lock, whose release would trigger our own watch.
 */
const ownLock = "/run/weft-xtables.lock";

function run(
  command: string,
  args: readonly string[],
  signal: AbortSignal,
  env: NodeJS.ProcessEnv = process.env,
): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(command, args, { signal, env, encoding: "utf8", timeout: 10_000 }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else {
        const reason = stderr.trim() === "" ? messageOf(error) : stderr.trim();
        reject(new EngineError("unavailable", `cannot run ${command} ${args.join(" ")}: ${reason}`, { cause: error }));
      }
    });
  });
}
