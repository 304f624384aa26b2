import type { Clock } from "../../../lib/base/clock.ts";
import { isUnreadable, unless } from "../../../lib/base/missing.ts";
import { signalQuietly } from "../../../lib/base/process-group.ts";
import { sigkill } from "../signals.ts";
import { shimOf } from "./shim.ts";

/**
 * The number of bytes that may wait in files before a container that writes faster than its log is slowed down. All of
 * it is logged before an exit is reported, so that must be possible within a second.
 */
const highBytes = 4 << 20;
const lowBytes = 3 << 20;
const behindBytes = 1 << 20;
/** A stopped shim cannot report an exit, so it may run for a moment after each such interval. */
const pulseMs = 2000;
/** After a request to the shim it runs for at least this long. */
const liftMs = 100;
/** After a container was killed its shim runs for at least this long, because it has to notice and report the end. */
const endMs = 5000;

/**
 * Limits how much output waits in a container's files. If there is too much, the shim that fills them is stopped
 * (SIGSTOP), so that the container waits as it would for a pipe. This does not outlast the daemon: the next one lets
 * every shim continue.
 */
export class Throttle {
  readonly #containerId: string;
  readonly #clock: Clock;
  readonly #initPid: () => number | undefined;
  readonly #backlog = new Map<string, number>();
  #stopped: { readonly shim: number; readonly pulse: Disposable } | undefined;
  #liftedUntil = 0;

  constructor(options: {
    readonly containerId: string;
    readonly clock: Clock;
    /** The pid of the container's first process while it runs. The shim is its parent. */
    readonly initPid: () => number | undefined;
  }) {
    this.#containerId = options.containerId;
    this.#clock = options.clock;
    this.#initPid = options.initPid;
  }

  /** Called with the number of bytes of a stream that wait. */
  waiting(stream: string, bytes: number): void {
    this.#backlog.set(stream, bytes);
    const total = this.#total();
    if (total > highBytes) this.#stop();
    else if (total < lowBytes) this.resume();
  }

  /** Whether more output waits than can be read in a moment. */
  get isBehind(): boolean {
    return this.#total() > behindBytes;
  }

  /** Lets the shim run for a moment. Called before a request to it. */
  lift(): void {
    this.#liftFor(liftMs);
  }

  /** Lets the shim run until `ended` resolves. It must not reject. */
  liftUntil(ended: Promise<void>): void {
    this.#liftFor(Number.POSITIVE_INFINITY);
    void ended.then(() => {
      this.#liftedUntil = this.#clock.now() + liftMs;
    });
  }

  /**
   * Sends a signal directly to the first process of a container whose log is behind. If the shim had to pass it on, the
   * container could meanwhile write output that takes many seconds to log.
   * @returns false if the shim has to send the signal.
   */
  signal(number: number): boolean {
    const pid = this.#initPid();
    if (!this.isBehind || pid === undefined || findShim(this.#containerId, pid) === undefined) return false;
    signalQuietly(pid, number);
    if (number === sigkill) this.#liftFor(endMs);
    return true;
  }

  #liftFor(ms: number): void {
    this.#liftedUntil = Math.max(this.#liftedUntil, this.#clock.now() + ms);
    this.resume();
  }

  /** Lets the shim continue if this daemon has stopped it. */
  resume(): void {
    const stopped = this.#stopped;
    if (stopped === undefined) return;
    this.#stopped = undefined;
    stopped.pulse[Symbol.dispose]();
    signalQuietly(stopped.shim, "SIGCONT");
  }

  #total(): number {
    return [...this.#backlog.values()].reduce((sum, each) => sum + each, 0);
  }

  #stop(): void {
    if (this.#stopped !== undefined || this.#clock.now() < this.#liftedUntil) return;
    const shim = findShim(this.#containerId, this.#initPid());
    if (shim === undefined) return;
    // If there is still too much output then, the next write stops the shim again.
    const pulse = this.#clock.after(pulseMs, () => this.resume());
    this.#stopped = { shim, pulse };
    signalQuietly(shim, "SIGSTOP");
  }
}

/**
 * Lets a shim continue that an earlier daemon stopped before it died. Called when weftd starts, before containerd asks
 * the shims.
 */
export function releaseShim(containerId: string, initPid: number): void {
  const shim = findShim(containerId, initPid);
  if (shim !== undefined) signalQuietly(shim, "SIGCONT");
}

/** An error here would end weftd. Without the shim's pid, output is only not slowed down for a moment. */
function findShim(containerId: string, initPid: number | undefined): number | undefined {
  return unless(isUnreadable, () => shimOf(containerId, initPid));
}
