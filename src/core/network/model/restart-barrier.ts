import { Hub } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { resyncTimeoutMs } from "../../gossip/mod.ts";
import type { PeerTable } from "./swarm.ts";

interface InheritedStateDeps {
  readonly peerTable: Pick<PeerTable, "whenSynced" | "knowsAbsentNodes">;
  readonly clock: Clock;
}

/**
 * Decides when the state of the previous weftd may go: balancing tables, published ports, overlay peers and the HTTP
 * proxy's backends. All of it stays until this process knows a network at least as well, which is when its own
 * containers are recovered and the other hosts' records have arrived. There is no timeout, so it stays for as long as
 * there is no gossip.
 */
export class InheritedState {
  readonly #deps: InheritedStateDeps;
  readonly #recovery = new Hub<void>();
  #isRecovered = false;

  constructor(deps: InheritedStateDeps) {
    this.#deps = deps;
  }

  /** Whether all containers of the previous process have been adopted, so that this host's own tasks are known. */
  get isRecovered(): boolean {
    return this.#isRecovered;
  }

  recovered(): void {
    this.#isRecovered = true;
    this.#recovery.emit();
  }

  /** Resolves when `isRecovered` is true. */
  async whenRecovered(): Promise<void> {
    if (this.#isRecovered) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    using _listener = this.#recovery.listen(resolve);
    await promise;
  }

  /** Calls `listener` once, when current knowledge of the network may overwrite the inherited state. */
  whenReplaceable(networkId: string, listener: () => void): Disposable {
    const stack = new DisposableStack();
    const onSynced = () => {
      if (this.#isRecovered) listener();
      else stack.use(this.#recovery.listen(listener));
    };
    stack.use(this.#deps.peerTable.whenSynced(networkId, onSynced));
    return stack;
  }

  /**
   * Calls `listener` once, when inherited entries that nobody has claimed may be removed. That is the same moment,
   * unless the peer table cannot tell which nodes are missing, as after an upgrade from a release without its snapshot.
   */
  whenSweepable(networkId: string, listener: () => void): Disposable {
    const { peerTable, clock } = this.#deps;
    const stack = new DisposableStack();
    const onReplaceable = () => {
      if (peerTable.knowsAbsentNodes === true) listener();
      else stack.use(clock.after(resyncTimeoutMs, listener));
    };
    stack.use(this.whenReplaceable(networkId, onReplaceable));
    return stack;
  }
}
