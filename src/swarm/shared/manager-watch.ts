import type { Clock } from "../../lib/base/clock.ts";

/** How many probes in a row must fail. One may be lost or time out while we are busy. */
const fewestMisses = 2;
const probeIntervalMs = 1000;

export interface ManagerWatchOptions {
  readonly clock: Clock;
  /** Checks whether a host's kernel answers. Its time follows the link. Never rejects. */
  readonly probe: (host: string, signal: AbortSignal) => Promise<boolean>;
  readonly onGone: (host: string) => void;
  readonly onBack: (host: string) => void;
}

interface Watched {
  misses: number;
  isGone: boolean;
  timer: Disposable | undefined;
}

/**
 * Finds out whether managers' hosts run. Managers report other silent hosts, but nobody reports theirs, and a
 * connection to a host without power stays open for minutes.
 *
 * A host is asked when its next heartbeat is overdue. After two probes without a response it counts as gone.
 * Whether it answered or is gone, it is asked again every second until the next heartbeat.
 */
export class ManagerWatch implements Disposable {
  readonly #options: ManagerWatchOptions;
  readonly #hosts = new Map<string, Watched>();
  readonly #closed = new AbortController();

  constructor(options: ManagerWatchOptions) {
    this.#options = options;
  }

  /** Hosts of managers that do not answer. */
  get gone(): readonly string[] {
    return [...this.#hosts].filter(([, { isGone }]) => isGone).map(([host]) => host);
  }

  /** Notes that a manager's host has responded. @param silenceMs the time until its next heartbeat is overdue. */
  markAlive(host: string, silenceMs: number): void {
    if (this.#closed.signal.aborted) return;
    const watched = this.#hosts.getOrInsertComputed(host, () => ({ misses: 0, isGone: false, timer: undefined }));
    this.#answered(host, watched);
    this.#scheduleProbe(host, watched, silenceMs);
  }

  /** Watches only these hosts from now on. The others have no managers any more. */
  retain(hosts: ReadonlySet<string>): void {
    for (const [host, watched] of this.#hosts) {
      if (hosts.has(host)) continue;
      watched.timer?.[Symbol.dispose]();
      this.#hosts.delete(host);
      this.#answered(host, watched);
    }
  }

  [Symbol.dispose](): void {
    this.#closed.abort(new Error("closed"));
    for (const { timer } of this.#hosts.values()) timer?.[Symbol.dispose]();
    this.#hosts.clear();
  }

  #scheduleProbe(host: string, watched: Watched, delayMs: number): void {
    watched.timer?.[Symbol.dispose]();
    const timer = this.#options.clock.after(delayMs, () => {
      // Errors need no handling here, because probes never reject.
      void this.#options.probe(host, this.#closed.signal).then((answers) => {
        // The host has responded, or was forgotten or closed in the meantime.
        if (watched.timer !== timer || this.#hosts.get(host) !== watched) return;
        if (answers) this.#answered(host, watched);
        else this.#missed(host, watched);
        this.#scheduleProbe(host, watched, answers || watched.isGone ? probeIntervalMs : 0);
      });
    });
    watched.timer = timer;
  }

  #answered(host: string, watched: Watched): void {
    watched.misses = 0;
    if (!watched.isGone) return;
    watched.isGone = false;
    this.#options.onBack(host);
  }

  #missed(host: string, watched: Watched): void {
    watched.misses++;
    if (watched.isGone || watched.misses < fewestMisses) return;
    watched.isGone = true;
    this.#options.onGone(host);
  }
}
