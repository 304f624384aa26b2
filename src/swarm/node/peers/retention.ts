import type { IpAddress } from "../../../lib/base/ip.ts";
import { type AbsentHostDeps, watchAbsentHost } from "./absent-host.ts";
import type { RecordChange, RemoteRecords } from "./remote-records.ts";
import type { RecordsFile } from "./restart-files.ts";

/** A new snapshot is written after as many changes as the last one has records, but at least after these. */
const minChangesPerSnapshot = 100;

export interface RetentionDeps extends AbsentHostDeps {
  readonly snapshot: RecordsFile | undefined;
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
  /** Whether the last snapshot was written, so that changes can be appended. */
  #isSaved = false;
  #savedCount = 0;
  #changeCount = 0;

  constructor(records: RemoteRecords, deps: RetentionDeps) {
    this.#records = records;
    this.#deps = deps;
    const inherited = deps.snapshot?.read();
    this.hasSnapshot = inherited !== undefined;
    this.#isInformed = this.hasSnapshot;
    records.inherit(inherited ?? []);
    // A kill may have cut the last change short, so nothing is appended after it.
    if (this.hasSnapshot) this.#save();
    this.#listeners.use(records.changed.listen((change) => this.#append(change)));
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
    // Nothing was appended since a write has failed.
    if (!this.#isSaved && this.#changeCount > 0) this.#save();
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

  /** Runs before the change reaches the kernel, so the next process knows every record that has a route. */
  #append(change: RecordChange): void {
    if (!this.#isInformed) return;
    this.#changeCount += 1;
    const hasFailed = this.#isSaved && this.#deps.snapshot?.append(change) === false;
    if (hasFailed || this.#changeCount > Math.max(this.#savedCount, minChangesPerSnapshot)) this.#save();
  }

  #save(): void {
    const records = this.#records.visible();
    this.#savedCount = records.length;
    this.#changeCount = 0;
    this.#isSaved = this.#deps.snapshot?.write(records) === true;
  }
}
