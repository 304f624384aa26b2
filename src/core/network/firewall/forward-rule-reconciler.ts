import { KeyedMutex } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import type { IpFamily } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { ForeignChains, Kernel, KernelObject } from "../../kernel/mod.ts";
import { disableDockerNat } from "./docker-nat.ts";
import { admitBridges } from "./firewalld.ts";
import { ensureForwardRules, type ForwardRules } from "./foreign-firewall.ts";
import { knownChains, type Refusal } from "./forward-rule.ts";
import { deferredClosing, type HostForwarding } from "./forwarding.ts";
import { hostElement } from "./host-table.ts";
import { nftKeywords } from "./nft-keywords.ts";
import { ensureChainsForShorewall } from "./shorewall.ts";
import { ensureUserChain, userChain } from "./user-chain.ts";

/** How long to wait after a change. Reloading a firewall makes many of them. */
const settleMs = 200;

interface ForwardRuleReconcilerOptions {
  readonly kernel: Pick<Kernel, "reconcile">;
  /** A fake kernel has none. Other firewalls are then left alone. */
  readonly chains: ForeignChains | undefined;
  /** The families for which the host has a table. */
  readonly families: readonly IpFamily[];
  readonly forwarding: Pick<HostForwarding, "closed" | "closings">;
  /** The bridges of all networks. */
  readonly bridges: () => readonly string[];
  readonly execRoot: string;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Keeps our rules in foreign FORWARD chains, and restores the administrator's own chains after a flush. Checks again
 * when one of their tables changes. Disposing it stops this and leaves the rules, so that they keep their places.
 */
export class ForwardRuleReconciler implements AsyncDisposable {
  readonly #options: ForwardRuleReconcilerOptions;
  readonly #stop = new AbortController();
  #watch: Disposable | undefined;
  #legacyWatch: Disposable | undefined;
  #pending: Disposable | undefined;
  #repairing: Promise<void> = Promise.resolve();
  readonly #zoneTurn = new KeyedMutex();
  /** The bridges that firewalld was last given. */
  #admitted: readonly string[] = [];
  /** Firewalls that the log already mentions as refusing, since they last let us pass. */
  #refusing: ReadonlySet<string> = new Set();

  constructor(options: ForwardRuleReconcilerOptions) {
    this.#options = options;
    options.forwarding.closings.listen(() => {
      // Before `ensure`, there is nothing to do.
      if (this.#watch !== undefined) this.#scheduleCheck();
    });
  }

  /**
   * Brings the rules into all chains. Without them another firewall may drop containers' traffic. Everything else
   * works, so a refusal is only a warning.
   */
  async ensure(signal: AbortSignal): Promise<void> {
    this.#repairing = this.#repairing.then(() => this.#repair(signal));
    await this.#repairing;
    signal.throwIfAborted();
  }

  /** Called when a network has come or gone. What its containers send passes when this returns. */
  async bridgesChanged(signal: AbortSignal): Promise<void> {
    this.#reportRefusals(await this.#admitBridges(signal));
  }

  #admitBridges(signal: AbortSignal): Promise<readonly Refusal[]> {
    const { chains, bridges } = this.#options;
    return this.#zoneTurn.run("", async () => {
      const current = bridges();
      const removed = [...new Set(this.#admitted).difference(new Set(current))];
      this.#admitted = current;
      return await admitBridges(chains, { current, removed }, signal);
    });
  }

  #reportRefusals(refusals: readonly Refusal[]): void {
    for (const { firewall, reason, remedy } of refusals) {
      if (this.#refusing.has(firewall)) continue;
      this.#refusing = new Set([...this.#refusing, firewall]);
      this.#options.log.warn(`${firewall} may drop containers' traffic: ${remedy}`, { reason });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    this.#watch?.[Symbol.dispose]();
    this.#legacyWatch?.[Symbol.dispose]();
    this.#pending?.[Symbol.dispose]();
    await this.#repairing;
  }

  #scheduleCheck(): void {
    if (this.#pending !== undefined || this.#stop.signal.aborted) return;
    this.#pending = this.#options.clock.after(settleMs, () => {
      this.#pending = undefined;
      this.#repairing = this.#repairing.then(() => this.#repair(this.#stop.signal));
    });
  }

  /** Checks all chains. Never rejects. */
  async #repair(signal: AbortSignal): Promise<void> {
    const { kernel, chains, families, execRoot, log } = this.#options;
    if (chains === undefined || signal.aborted) return;

    try {
      // The watch begins before the first check, so that no change is missed.
      this.#watch ??= chains.watch([...knownChains, userChain], () => this.#scheduleCheck());
      this.#legacyWatch ??= chains.watchLegacy(() => this.#scheduleCheck());
      await ensureUserChain(chains);

      const { closed } = this.#options.forwarding;
      const rules = await ensureForwardRules({ chains, families, closed, log }, signal);
      const refusals = [...rules.refusals, ...(await this.#admitBridges(signal))];
      this.#reportRefusals(refusals);
      this.#refusing = new Set(refusals.map(({ firewall }) => firewall));

      await kernel.reconcile("host/deferred", deferredDrops(rules, { families, closed }), signal);
      await disableDockerNat({ chains, log }, signal);
      await ensureChainsForShorewall({ chains, execRoot }, signal);
    } catch (error) {
      if (!signal.aborted) log.warn("could not bring Weft's rules into other firewalls", { error: messageOf(error) });
    }
  }
}

/** Our tables leave a drop to iptables only while it has the rule for that. Pure. */
function deferredDrops(
  { inPlace }: ForwardRules,
  { families, closed }: Record<"families" | "closed", readonly IpFamily[]>,
): readonly KernelObject[] {
  const isolating = families.filter((family) => inPlace[family].has("isolate"));
  const closing = closed.filter((family) => inPlace[family].has("close"));
  return [
    ...isolating.map((family) => hostElement(family, "deferred", nftKeywords(family).ip)),
    ...closing.map(deferredClosing),
  ];
}
