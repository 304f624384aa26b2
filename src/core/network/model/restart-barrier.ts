// The one place that knows what a restart means for state that came by gossip. A unit always says what it wants. Its
// changes and removals are held back here until its networks are known, so the kernel keeps what it has inherited.
//
// A network is known when this host's containers are recovered and the other hosts' records have arrived. There is no
// timeout, so the inherited state stays for as long as there is no gossip.
import { Hub } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { Condition } from "../../../lib/base/condition.ts";
import type { Log } from "../../../lib/base/log.ts";
import { resyncTimeoutMs } from "../../gossip/mod.ts";
import type { Kernel, KernelObject } from "../../kernel/mod.ts";
import type { PeerTable } from "./swarm.ts";

interface RestartBarrierDeps {
  readonly kernel: Pick<Kernel, "reconcile">;
  readonly peerTable: Pick<PeerTable, "whenSynced" | "knowsAbsentNodes">;
  readonly clock: Clock;
  readonly log: Log;
}

interface UnitOptions {
  /** A sandbox's unit is held back only if the sandbox is being adopted. The host's units always are. */
  readonly sandboxId?: string;
  /** Called when a network has become known. The unit then repeats what it wants, because held changes are dropped. */
  readonly repeat: () => void;
}

interface Wanted {
  readonly name: string;
  readonly networks: readonly string[];
  readonly objects: readonly KernelObject[];
  /** The tables that the unit has whenever it has any objects. */
  readonly tables: readonly KernelObject[];
}

/** A unit that follows other nodes' records on some networks. */
export interface LearntUnit {
  /** Runs `apply`, unless the change is held back. */
  change(networks: readonly string[], apply: () => void): void;
  /** Like `Kernel.reconcile`. Resolves to false if the change is held back. */
  reconcile(wanted: Wanted, signal: AbortSignal): Promise<boolean>;
  /** Ends a unit whose objects are being removed, so that nobody waits for it. */
  close(): void;
}

const sweepRetryMs = 15_000;

export class RestartBarrier {
  readonly #deps: RestartBarrierDeps;
  readonly #recovery = new Hub<void>();
  readonly #adopting = new Set<string>();
  /** The units that are held back, each with the networks of its last change. */
  readonly #held = new Map<LearntUnit, readonly string[]>();
  readonly #progress = new Condition();
  #isRecovered = false;

  constructor(deps: RestartBarrierDeps) {
    this.#deps = deps;
  }

  /** Whether all containers of the previous process have been adopted, so that this host's own tasks are known. */
  get isRecovered(): boolean {
    return this.#isRecovered;
  }

  recovered(): void {
    this.#isRecovered = true;
    this.#recovery.emit();
    this.#progress.notify();
  }

  /** Says that the sandbox is from the previous process. That concerns the units that are opened until the disposal. */
  adopt(sandboxId: string): Disposable {
    this.#adopting.add(sandboxId);
    return { [Symbol.dispose]: () => this.#adopting.delete(sandboxId) };
  }

  openUnit({ sandboxId, repeat }: UnitOptions): LearntUnit {
    const { kernel } = this.#deps;
    const known = new Set<string>();
    const waits = new Map<string, Disposable>();

    const isHeldBack = (networks: readonly string[]) => {
      if (!this.#held.has(unit)) return false;
      this.#held.set(unit, networks);
      const unknown = new Set(networks).difference(known);
      for (const id of unknown) waits.getOrInsertComputed(id, () => this.whenKnown(id, () => onKnown(id)));
      return unknown.size > 0;
    };
    const onKnown = (networkId: string) => {
      known.add(networkId);
      repeat();
    };
    const release = () => {
      if (!this.#held.delete(unit)) return;
      for (const wait of waits.values()) wait[Symbol.dispose]();
      this.#progress.notify();
    };

    const unit: LearntUnit = {
      change: (networks, apply) => {
        if (isHeldBack(networks)) return;
        apply();
        release();
      },
      reconcile: async ({ name, networks, objects, tables }, signal) => {
        if (isHeldBack(networks)) return false;
        // The kernel's layer removes only what a unit has claimed in this process.
        if (this.#held.has(unit) && objects.length === 0) await kernel.reconcile(name, tables, signal);
        await kernel.reconcile(name, objects, signal);
        release();
        return true;
      },
      close: release,
    };
    if (sandboxId === undefined || this.#adopting.has(sandboxId)) this.#held.set(unit, []);
    return unit;
  }

  /**
   * Runs `remove`, which removes what no unit claims, once the network is known. That is a timeout later if the peer table
   * cannot tell which nodes are missing. After a failure it is tried again.
   */
  sweep(networkId: string, remove: (signal: AbortSignal) => Promise<unknown>): Disposable {
    const { peerTable, clock, log } = this.#deps;
    const stack = new DisposableStack();
    const { signal } = stack.adopt(new AbortController(), (controller) => controller.abort(new Error("closed")));

    const onFailed = (error: unknown) => {
      if (signal.aborted) return;
      log.warn("cannot remove stale entries, trying again", { network: networkId, error });
      stack.use(clock.after(sweepRetryMs, attempt));
    };
    const attempt = () => void remove(signal).catch(onFailed); // never rejects
    const onKnown = () => {
      if (peerTable.knowsAbsentNodes === true) attempt();
      else stack.use(clock.after(resyncTimeoutMs, attempt));
    };
    stack.use(this.whenKnown(networkId, onKnown));
    return stack;
  }

  /** Calls `listener` once, when the network is known. This is for state outside the kernel, such as a proxy's backends. */
  whenKnown(networkId: string, listener: () => void): Disposable {
    const stack = new DisposableStack();
    const onSynced = () => {
      if (this.#isRecovered) listener();
      else stack.use(this.#recovery.listen(listener));
    };
    stack.use(this.#deps.peerTable.whenSynced(networkId, onSynced));
    return stack;
  }

  /** Resolves when no unit on the network is held back. Before recovery has ended, it is not known which units exist. */
  async released(networkId: string): Promise<void> {
    const isHeld = () => this.#held.values().some((networks) => networks.includes(networkId));
    while (!this.#isRecovered || isHeld()) await this.#progress.next();
  }
}
