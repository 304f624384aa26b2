import { Code, ConnectError } from "@connectrpc/connect";
import type { Kernel, KernelObject, Netns } from "../../src/core/kernel/mod.ts";
import { KeyedMutex } from "../../src/lib/base/async.ts";
import type { Clock } from "../../src/lib/base/clock.ts";
import { EngineError } from "../../src/lib/base/errors.ts";
import type { Random } from "../../src/lib/base/random.ts";
import type { Change, Store } from "../../src/lib/store/mod.ts";
import type { World } from "./gossip-world.ts";

/** The longest time for a call into the kernel or the disk. Other events can happen during the call. */
const slowestCallMs = 2;
const start = Date.UTC(2026, 0, 1);
/** The troubles of a machine without faults. */
export const calm = { clockOffsetMs: 0, slowestDiskMs: slowestCallMs, isDiskFull: false, frozenUntil: 0 };

/**
 * One life of a weftd. When it is killed, everything by which it reaches the world stops answering, as for a real
 * process: none of its clean-up, catch clauses and timers run any more.
 */
export class WeftProcess {
  readonly clock: Clock;
  /** The faults of the machine. Tests change them at any time. */
  readonly troubles = { ...calm };
  readonly #world: World;
  readonly #random: Random;
  readonly #killed = new AbortController();
  readonly #closed = new AbortController();
  readonly #units = new KeyedMutex();
  #callsLeft = Number.POSITIVE_INFINITY;
  #onCrash = () => {};
  #written: Promise<unknown> = Promise.resolve();

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    this.clock = this.#openClock();
  }

  get isRunning(): boolean {
    return !this.#killed.signal.aborted;
  }

  /** Aborts when the process ends and its sockets are closed. Nothing inside the process may listen to this. */
  get ended(): AbortSignal {
    return this.#killed.signal;
  }

  /** Aborts when the host's kernel closes the sockets of an ended process. A host without power closes nothing. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  kill(how: "process" | "power" = "process"): void {
    // The other side of its connections gets this error.
    const reset = new ConnectError("connection reset by peer", Code.Unavailable);
    this.#killed.abort(reset);
    if (how === "process") this.#closed.abort(reset);
  }

  /** Calls `crash` right after the `count`-th call into kernel or store from now. */
  crashAfter(count: number, crash: () => void): void {
    this.#callsLeft = count;
    this.#onCrash = crash;
  }

  kernel(real: Kernel): Kernel {
    const withReal = <T>(call: () => T, otherwise: T) => (this.isRunning ? call() : otherwise);
    return {
      // Calls for one unit keep their order, as the kernel promises.
      reconcile: (unit: string, desired: readonly KernelObject[], signal: AbortSignal) =>
        this.#units.run(unit, () => this.#call(() => real.reconcile(unit, desired, signal))),
      failures: () => real.failures(),
      sweep: (directory, signal) => this.#call(() => real.sweep(directory, signal)),
      sweepPeers: (ns, signal) => this.#call(() => real.sweepPeers(ns, signal)),
      sweepSecurity: (ns, own, signal) => this.#call(() => real.sweepSecurity(ns, own, signal)),
      securityProblem: (ns) => real.securityProblem(ns),
      tableMismatch: (ns, tables) => real.tableMismatch(ns, tables),
      tableError: (table) => real.tableError(table),
      loadModules: (feature) => real.loadModules(feature),
      acceptsTable: (table) => this.#call(() => real.acceptsTable(table)),
      nftMap: (ns, table, name) => this.#call(() => real.nftMap(ns, table, name)),
      countTranslations: (ns, signal) => this.#call(() => real.countTranslations(ns, signal)),
      nftCounters: (ns, table) => this.#call(() => real.nftCounters(ns, table)),
      securityAssociations: (ns, reqid) => real.securityAssociations(ns, reqid),
      links: (ns: Netns) => real.links(ns),
      peers: (ns: Netns) => real.peers(ns),
      routes: (ns: Netns) => real.routes(ns),
      sourceAddressFor: (ns, destination) => real.sourceAddressFor(ns, destination),
      routingRules: (ns) => real.routingRules(ns),
      trackedConnections: (ns) => real.trackedConnections(ns),
      conntrackUsage: (ns) => real.conntrackUsage(ns),
      watchRules: (ns, listener) => real.watchRules(ns, listener),
      tcpConnections: () => [],
      tcpListeners: () => [],
      countUnaccepted: () => 0,
      watchPacketLog: (ns, group, listener) => real.watchPacketLog(ns, group, listener),
      watchAddresses: (ns, listener) => real.watchAddresses(ns, () => withReal(listener, undefined)),
      watchLinks: (ns, isWanted, listener) => real.watchLinks(ns, isWanted, () => withReal(listener, undefined)),
      openSocket: (ns, socket) => real.openSocket(ns, socket),
      openUnbound: (ns, type) => real.openUnbound(ns, type),
      flushConntrack: (ns, match, signal) => withReal(() => real.flushConntrack(ns, match, signal), Promise.resolve(0)),
      flushUdpFlowsFrom: (ns, source, signal) =>
        withReal(() => real.flushUdpFlowsFrom(ns, source, signal), Promise.resolve()),
      ensureDnsChains: (ns, chains) => withReal(() => real.ensureDnsChains(ns, chains), undefined),
      neighbourLink: (ns, packet) => real.neighbourLink(ns, packet),
      watchForwarding: (ns, listener) => real.watchForwarding(ns, listener),
      ensureRedirect: (redirect, matches) => real.ensureRedirect(redirect, matches),
      removeRedirect: (redirect) => real.removeRedirect(redirect),
      redirectsFrom: (linkIndex) => real.redirectsFrom(linkIndex),
      setReturns: (from, links) => real.setReturns(from, links),
      addReturns: (from, link) => real.addReturns(from, link),
      outerEndsOf: (path) => real.outerEndsOf(path),
      shapedBytes: () => real.shapedBytes(),
      linkIndex: (ns, name) => real.linkIndex(ns, name),
      sendFrames: (ns, linkIndex, frames) => withReal(() => real.sendFrames(ns, linkIndex, frames), undefined),
      announce: (ns, link, ip, mac) => withReal(() => real.announce(ns, link, ip, mac), undefined),
    };
  }

  store(real: Store): Store {
    return {
      get: (key) => this.#call(() => real.get(key)),
      list: (prefix) => this.#call(() => real.list(prefix)),
      commit: (changes: readonly Change[]) => {
        // Writes end in the order in which they began, as in the real store.
        const before = this.#written;
        const commit = async () => {
          await before;
          if (this.troubles.isDiskFull) throw new EngineError("exhausted", "no space left on device");
          return this.isRunning ? await real.commit(changes) : forever<never>();
        };
        const done = this.#call(commit, this.troubles.slowestDiskMs);
        this.#written = done.catch(() => {});
        return done;
      },
      scrub: () => this.#call(() => real.scrub()),
      watch: (prefix, listener) => real.watch(prefix, (events) => this.isRunning && listener(events)),
    };
  }

  /**
   * Takes some time, then happens completely. If the process has been killed by then, it does not happen at all and
   * never returns.
   */
  async #call<T>(act: () => Promise<T>, slowestMs = slowestCallMs): Promise<T> {
    await this.#pause(this.#random.below(slowestMs * 1000) / 1000);
    if (!this.isRunning) return forever();
    const result = await act();
    this.#callsLeft -= 1;
    if (this.#callsLeft === 0) this.#onCrash();
    return this.isRunning ? result : forever();
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((done) => this.#after(delayMs, done));
  }

  /** Sets a timer, which is late if the process is frozen. */
  #after(delayMs: number, run: () => void): Disposable {
    const due = () => {
      const frozenMs = this.troubles.frozenUntil - this.#world.now;
      if (frozenMs > 0) timer = this.#world.after(frozenMs, due);
      else run();
    };
    let timer = this.#world.after(delayMs, due);
    return { [Symbol.dispose]: () => timer[Symbol.dispose]() };
  }

  #openClock(): Clock {
    const now = () => this.#world.now;
    const after = (delayMs: number, run: () => void) =>
      this.#after(delayMs, () => {
        if (this.isRunning) run();
      });
    return {
      now,
      wall: () => new Date(start + now() + this.troubles.clockOffsetMs),
      after,
      timeout(delayMs) {
        const timeout = new AbortController();
        after(delayMs, () => timeout.abort(new DOMException("timed out", "TimeoutError")));
        return timeout.signal;
      },
      sleep(delayMs, signal) {
        return new Promise((resolve, reject) => {
          if (signal.aborted) return reject(signal.reason);
          const timer = after(delayMs, () => {
            signal.removeEventListener("abort", onAbort);
            resolve();
          });
          const onAbort = () => {
            timer[Symbol.dispose]();
            reject(signal.reason);
          };
          signal.addEventListener("abort", onAbort, { once: true });
        });
      },
    };
  }
}

function forever<T>(): Promise<T> {
  return new Promise(() => {});
}
