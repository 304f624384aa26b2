import { isDeepStrictEqual } from "node:util";
import { Hub } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import { KeyedLoop } from "../../../lib/base/reconcile.ts";
import type { Network } from "../model/model.ts";
import type { SettingsUpdate } from "../model/service-settings.ts";
import { type Labels, withPolicyLabels } from "../policy/mod.ts";

interface NetworkRulesDeps {
  /** Stores and enforces the current labels of a network, if it is installed. */
  readonly apply: (networkId: string, signal: AbortSignal) => Promise<void>;
  /** The policy labels in this host's record of a network; undefined if it has none. */
  readonly storedRules: (networkId: string) => Labels | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The current policy labels of overlays. The manager sends them before any task. Until then, the
 * stored networks have them.
 */
export class NetworkRules {
  readonly #labels = new Map<string, Labels>();
  readonly #changes = new Hub<void>();
  readonly #loop: KeyedLoop<string>;
  readonly #storedRules: NetworkRulesDeps["storedRules"];

  constructor({ apply, storedRules, clock, log }: NetworkRulesDeps) {
    this.#storedRules = storedRules;
    this.#loop = new KeyedLoop({
      clock,
      apply,
      onRefused: (network, error) =>
        log.error("cannot change the rules of a network, trying again", { network, error: messageOf(error) }),
      keysPerTurn: 1,
    });
  }

  update({ isComplete, networkRules = {} }: SettingsUpdate): void {
    // Each new session repeats the rules of all overlays.
    const changed = Object.entries(networkRules).filter(
      ([id, labels]) => !isDeepStrictEqual(labels, this.#labels.get(id) ?? this.#storedRules(id)),
    );
    if (isComplete) this.#labels.clear();
    for (const [id, labels] of Object.entries(networkRules)) this.#labels.set(id, labels);
    this.#loop.mark(changed.map(([id]) => id));
    this.#changes.emit();
  }

  /** @param stored this host's record. Unlike that, a network from the manager has the labels of its creation. */
  withCurrentLabels(network: Network, stored?: Network): Network {
    const labels = this.#labels.get(network.id) ?? stored?.spec.labels;
    if (labels === undefined) return network;
    return { ...network, spec: { ...network.spec, labels: withPolicyLabels(network.spec.labels, labels) } };
  }

  /** Resolves when networks have these labels, which are given by id. @throws if one could not be stored. */
  async settle(wanted: Readonly<Record<string, Labels>>, signal: AbortSignal): Promise<void> {
    for (const [id, labels] of Object.entries(wanted)) {
      await this.#changes.until(() => isDeepStrictEqual(this.#labels.get(id), labels), signal);
      await this.#loop.ready(id);
    }
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }
}
