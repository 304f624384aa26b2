import type { IpAddress } from "../../base/ip.ts";
import { type AbsentHostDeps, watchAbsentHost } from "./absent-host.ts";
import type { RemoteRecord, RemoteRecords } from "./remote-records.ts";
import type { RestartFile } from "./restart-files.ts";

/** The snapshot follows a change after a delay that limits its cost. The next process lacks what came in that time. */
const saveDelayMsPerRecord = 1;

export interface RetentionDeps extends AbsentHostDeps {
  readonly snapshot: RestartFile<RemoteRecord[]> | undefined;
}

/** Carries remote records over a restart of this daemon, and ends retained ones when their host is gone. */
export class Retention implements Disposable {
  /** Whether the previous process has left its records. */
  readonly hasSnapshot: boolean;
  readonly #records: RemoteRecords;
  readonly #deps: RetentionDeps;
  readonly #watches = new Map<IpAddress, AbortController>();
  readonly #listeners = new DisposableStack();
  #isWatching = false;
  /**
   * Whether the records are worth a snapshot. An empty one would make the next process believe that there are no
   * others.
   */
  #isInformed: boolean;
  #saving: Disposable | undefined;
  #savedCount = 0;

  constructor(records: RemoteRecords, deps: RetentionDeps) {
    this.#records = records;
    this.#deps = deps;
    const inherited = deps.snapshot?.read();
    this.hasSnapshot = inherited !== undefined;
    this.#isInformed = this.hasSnapshot;
    records.inherit(inherited ?? []);
    this.#listeners.use(records.changed.listen(() => this.#saveSoon()));
    this.#listeners.use(records.absences.listen(({ host, isAbsent }) => this.#setWatched(host, isAbsent)));
  }

  /** Hosts are only watched while gossip runs, because nothing else would bring their records back. */
  setWatching(isWatching: boolean): void {
    this.#isWatching = isWatching;
    for (const host of this.#records.absentHosts()) this.#setWatched(host, true);
  }

  /** Called after the first sync of a network. What it has not brought has probably ended while this daemon was away. */
  synced(networkId: string): void {
    for (const host of this.#records.absentHosts(networkId)) this.#deps.verify(host);
    if (this.#isInformed) return;
    this.#isInformed = true;
    // Without a snapshot, the next process would have to wait for a timeout.
    if (!this.#listeners.disposed) this.#save();
  }

  [Symbol.dispose](): void {
    this.#listeners.dispose();
    this.setWatching(false);
    if (this.#saving !== undefined) this.#save();
  }

  #setWatched(host: IpAddress, isAbsent: boolean): void {
    this.#watches.get(host)?.abort(new Error("the host is no longer watched"));
    this.#watches.delete(host);
    if (!isAbsent || !this.#isWatching) return;
    const watch = new AbortController();
    this.#watches.set(host, watch);
    this.#watchHost(host, watch.signal).catch((error: unknown) => {
      if (!watch.signal.aborted) throw error;
    });
  }

  async #watchHost(host: IpAddress, signal: AbortSignal): Promise<void> {
    // A host's records are lost together, and each of them starts the watch anew.
    await Promise.resolve();
    signal.throwIfAborted();
    for await (const state of watchAbsentHost(host, this.#deps, signal)) this.#records.setHostState(host, state);
    this.#records.release(host);
  }

  #saveSoon(): void {
    if (!this.#isInformed || this.#deps.snapshot === undefined || this.#listeners.disposed) return;
    this.#saving ??= this.#deps.clock.after(saveDelayMsPerRecord * this.#savedCount, () => this.#save());
  }

  #save(): void {
    this.#saving?.[Symbol.dispose]();
    this.#saving = undefined;
    const records = [...this.#records.visible()];
    this.#savedCount = records.length;
    this.#deps.snapshot?.write(records);
  }
}
