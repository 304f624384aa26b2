import type { Clock } from "../../../lib/base/clock.ts";
import type { Log } from "../../../lib/base/log.ts";
import { KernelError } from "../kernel.ts";

const retryMs = 1000;

interface ListenerDeps {
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * A watcher's listener reads the kernel's state, and the kernel may refuse that, as when it lacks memory. The error
 * would end weftd, because nobody waits for the call. So the listener is called again until it has read the change.
 */
export class RetryingListener implements Disposable {
  readonly #listener: () => void;
  readonly #deps: ListenerDeps;
  /** Set while the last call has failed. */
  #retry: Disposable | undefined;

  constructor(listener: () => void, deps: ListenerDeps) {
    this.#listener = listener;
    this.#deps = deps;
  }

  call(): void {
    const { clock, log } = this.#deps;
    this.#retry?.[Symbol.dispose]();
    try {
      this.#listener();
      this.#retry = undefined;
    } catch (error) {
      if (!(error instanceof KernelError)) throw error;
      if (this.#retry === undefined) log.warn("cannot read a change of the network, trying again", { error });
      this.#retry = clock.after(retryMs, () => this.call());
    }
  }

  [Symbol.dispose](): void {
    this.#retry?.[Symbol.dispose]();
  }
}
