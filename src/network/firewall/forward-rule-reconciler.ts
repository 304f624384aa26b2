import { KeyedMutex } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { Log } from "../../base/log.ts";
import type { ForeignChains } from "../../kernel/mod.ts";
import { admitBridges } from "./firewalld.ts";
import { dockerUserChains, ensureForwardRule } from "./foreign-firewall.ts";
import { knownChains, type Refusal } from "./forward-rule.ts";
import { ensureUserChain, ignoredRulesWarning, userChain } from "./user-chain.ts";

/** How long to wait after a change. Reloading a firewall makes many of them. */
const settleMs = 200;

interface ForwardRuleReconcilerOptions {
  readonly chains: ForeignChains | undefined;
  /** The bridges of all networks. */
  readonly bridges: () => readonly string[];
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Keeps our rule at the head of foreign FORWARD chains and restores the administrator's own chain after a flush. Checks
 * again when one of their tables changes. Disposing it stops this and leaves the rule.
 */
export class ForwardRuleReconciler implements AsyncDisposable {
  readonly #options: ForwardRuleReconcilerOptions;
  readonly #stop = new AbortController();
  #watch: Disposable | undefined;
  #legacyWatch: Disposable | undefined;
  #pending: Disposable | undefined;
  #repairing: Promise<void> = Promise.resolve();
  readonly #zoneTurn = new KeyedMutex();
  /** Firewalls that the log already mentions as refusing, since they last let us pass. */
  #refusing: ReadonlySet<string> = new Set();

  constructor(options: ForwardRuleReconcilerOptions) {
    this.#options = options;
  }

  /**
   * Brings the rule into all chains. Without it another firewall may drop containers' traffic. Everything else works,
   * so a refusal is only a warning.
   */
  async ensure(signal: AbortSignal): Promise<void> {
    const { chains } = this.#options;
    try {
      // The watch begins before the first check, so that no change is missed.
      this.#watch ??= chains?.watch([...knownChains, userChain], () => this.#scheduleCheck());
      this.#legacyWatch ??= chains?.watchLegacy(() => this.#scheduleCheck());
      if (chains !== undefined) await ensureUserChain(chains);
      await this.#open(signal);
      const unheard = await dockerUserChains(chains, signal);
      if (unheard.length > 0) this.#options.log.warn(ignoredRulesWarning(unheard));
    } catch (error) {
      signal.throwIfAborted();
      this.#options.log.warn("could not add the forward rule", { error: messageOf(error) });
    }
  }

  /** Called when a network has come or gone. What its containers send passes when this returns. */
  async bridgesChanged(signal: AbortSignal): Promise<void> {
    this.#reportRefusals(await this.#admitBridges(signal));
  }

  async #open(signal: AbortSignal): Promise<void> {
    const refusals = [...(await ensureForwardRule(this.#options, signal)), ...(await this.#admitBridges(signal))];
    this.#reportRefusals(refusals);
    this.#refusing = new Set(refusals.map(({ firewall }) => firewall));
  }

  #admitBridges(signal: AbortSignal): Promise<readonly Refusal[]> {
    const { chains, bridges } = this.#options;
    return this.#zoneTurn.run("", () => admitBridges(chains, bridges(), signal));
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
      this.#repairing = this.#repairing.then(() => this.#repair());
    });
  }

  /** Checks all chains again. Never rejects. */
  async #repair(): Promise<void> {
    const { chains, log } = this.#options;
    const { signal } = this.#stop;
    if (chains === undefined || signal.aborted) return;
    try {
      await ensureUserChain(chains);
      await this.#open(signal);
    } catch (error) {
      if (!signal.aborted) log.warn("could not repair the forward rule", { error: messageOf(error) });
    }
  }
}
