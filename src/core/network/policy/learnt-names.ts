import * as z from "zod";
import type { Clock } from "../../../lib/base/clock.ts";
import { anyAddress, type IpAddress, parseIp } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { Collection, type Seal, type Store } from "../../../lib/store/mod.ts";
import { indexByName } from "./name-index.ts";
import type { RuleList } from "./verdict.ts";

/** The most pairs of a name and an address for one service or container. */
export const maxLearntPairs = 4096;
/** Choosing what to evict reads all names, so it frees space for this many more. */
export const freedPairs = 256;
/** A name with more addresses than this keeps changing them, so its oldest are the least likely to be in use. */
const stableAddresses = 64;

/** Names that no rule needs yet are stored in batches. A crash loses those of at most this time. */
const saveDelayMs = 5000;
/** Stands for an answer without addresses, such as an SRV record. No rule for a name opens it. */
const noAddress = anyAddress[4];

const pairSchema = z.object({ workloadId: z.string(), name: z.string(), address: z.string().transform(parseIp) });
type Pair = z.infer<typeof pairSchema>;

interface LearntName {
  readonly name: string;
  /** The latest come last. */
  readonly pairs: Map<IpAddress, Pair>;
  /** It is higher for a name that was looked up later. */
  rank: number;
}

interface Learnt {
  /** Its order means nothing, because a large map gets slow if the same key is deleted and set again and again. */
  readonly byName: Map<string, LearntName>;
  /** The latest names come last. */
  readonly byAddress: Map<IpAddress, string[]>;
  size: number;
}

interface LearntNamesDependencies {
  readonly store: Store;
  readonly seal: Seal;
  readonly clock: Clock;
  readonly log: Log;
}

const none: ReadonlyMap<IpAddress, readonly string[]> = new Map();

/**
 * The addresses that workloads got for DNS names, with or without a policy. They have no time to live, because programs
 * keep addresses for as long as they run. They are stored, so that a restart of weftd cuts nothing.
 */
export class LearntNames implements AsyncDisposable {
  readonly #deps: LearntNamesDependencies;
  readonly #records: Collection<Pair>;
  readonly #workloads = new Map<string, Learnt>();
  readonly #unsaved = new Map<Pair, "put" | "delete">();
  #lastRank = 0;
  #saveTimer: Disposable | undefined;
  #saving: Promise<void> = Promise.resolve();

  constructor(deps: LearntNamesDependencies) {
    this.#deps = deps;
    const codec = { version: 1, upgrade: (json: unknown) => pairSchema.parse(json) };
    this.#records = new Collection({ store: deps.store, seal: deps.seal, prefix: "policy-name", codec });
  }

  /** @param isPresent whether a workload still has a container on this host. */
  async load(isPresent: (workloadId: string) => boolean): Promise<void> {
    const stored = (await this.#records.list()).toSorted((a, b) => a.revision - b.revision);
    for (const { value } of stored) this.#insert(value);
    for (const id of [...this.#workloads.keys()]) if (!isPresent(id)) this.forget(id);
  }

  /** The names of each address. The map and its lists change with later look-ups. */
  of(workloadId: string): ReadonlyMap<IpAddress, readonly string[]> {
    return this.#workloads.get(workloadId)?.byAddress ?? none;
  }

  lookedUp(workloadId: string): readonly string[] {
    const learnt = this.#workloads.get(workloadId);
    return learnt === undefined ? [] : oldestFirst(learnt).map(({ name }) => name);
  }

  /** Whether some of the workload's names may have been evicted. */
  isFull(workloadId: string): boolean {
    return (this.#workloads.get(workloadId)?.size ?? 0) >= maxLearntPairs - freedPairs;
  }

  /**
   * @param lists the rules for the workload's calls, which decide what is evicted.
   * @returns whether any of the addresses is new for the name.
   */
  add(workloadId: string, name: string, addresses: readonly IpAddress[], lists: readonly RuleList[] = []): boolean {
    // A server may look up the name of each of its clients.
    const kept = addresses.length > 0 || name.endsWith(".arpa") ? addresses : [noAddress];
    const added = kept.map((address) => ({ workloadId, name, address })).filter((pair) => this.#insert(pair));
    for (const pair of added) this.#save(pair, "put");
    const learnt = this.#workloads.get(workloadId);
    if (learnt !== undefined && learnt.size > maxLearntPairs) {
      const evicted = chooseEvicted(learnt, lists, learnt.size - maxLearntPairs + freedPairs);
      for (const pair of evicted) this.#evict(learnt, pair);
    }
    if (added.length > 0 && lists.length > 0) this.#flush();
    return added.length > 0;
  }

  forget(workloadId: string): void {
    for (const { pairs } of this.#workloads.get(workloadId)?.byName.values() ?? []) {
      for (const pair of pairs.values()) this.#save(pair, "delete");
    }
    this.#workloads.delete(workloadId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#flush();
    await this.#saving;
  }

  /** Makes the pair the latest. @returns whether it is new. */
  #insert(pair: Pair): boolean {
    const { workloadId, name, address } = pair;
    const learnt = this.#workloads.getOrInsertComputed(workloadId, nothingLearnt);
    const entry = learnt.byName.getOrInsertComputed(name, () => ({ name, pairs: new Map(), rank: 0 }));
    this.#lastRank += 1;
    entry.rank = this.#lastRank;

    const known = entry.pairs.get(address);
    if (known !== undefined) entry.pairs.delete(address);
    entry.pairs.set(address, known ?? pair);

    const names = learnt.byAddress.getOrInsertComputed(address, () => []);
    if (known === undefined) learnt.size += 1;
    else names.splice(names.lastIndexOf(name), 1);
    names.push(name);
    return known === undefined;
  }

  #evict(learnt: Learnt, pair: Pair): void {
    const { name, address } = pair;
    const pairs = learnt.byName.get(name)?.pairs;
    if (pairs?.size === 1) learnt.byName.delete(name);
    else pairs?.delete(address);
    const names = learnt.byAddress.get(address) ?? [];
    // Thousands of names may share an address, and only `splice` moves them all.
    if (names[0] === name) names.shift();
    else names.splice(names.indexOf(name), 1);
    if (names.length === 0) learnt.byAddress.delete(address);
    this.#save(pair, "delete");
    learnt.size -= 1;
  }

  #save(pair: Pair, kind: "put" | "delete"): void {
    // A pair's second change undoes the first. Short-lived containers thus write nothing.
    if (!this.#unsaved.delete(pair)) this.#unsaved.set(pair, kind);
    this.#saveTimer ??= this.#deps.clock.after(saveDelayMs, () => this.#flush());
  }

  #flush(): void {
    this.#saveTimer?.[Symbol.dispose]();
    this.#saveTimer = undefined;
    this.#saving = this.#saving.then(() => this.#commit());
  }

  /** Never rejects. What cannot be written is learnt again with the next lookup after a restart. */
  async #commit(): Promise<void> {
    // A pair that was evicted and learnt again has two changes, of which the later counts.
    const byId = new Map(this.#unsaved.entries().map(([pair, kind]) => [idOf(pair), { pair, kind }]));
    const changes = [...byId].map(([id, { pair, kind }]) =>
      kind === "put" ? this.#records.putChange(id, pair) : this.#records.deleteChange(id),
    );
    this.#unsaved.clear();
    if (changes.length === 0) return;
    try {
      await this.#deps.store.commit(changes);
    } catch (error) {
      this.#deps.log.warn("cannot store the addresses of allowed names", { error });
    }
  }
}

function nothingLearnt(): Learnt {
  return { byName: new Map(), byAddress: new Map(), size: 0 };
}

function oldestFirst({ byName }: Learnt): readonly LearntName[] {
  return [...byName.values()].sort((a, b) => a.rank - b.rank);
}

function idOf({ workloadId, address, name }: Pair): string {
  return `${workloadId}/${address}/${name}`;
}

/**
 * Pairs are grouped by the rule that covers their name; those without a rule are one more group. The largest group loses
 * first, so look-ups of other names cost a database's name nothing.
 */
function chooseEvicted(learnt: Learnt, lists: readonly RuleList[], count: number): readonly Pair[] {
  const names = oldestFirst(learnt);
  if (lists.length === 0) return leastNeeded(names, count);
  const rulesFor = indexByName(lists.flatMap(({ rules }) => rules));
  const groups = Map.groupBy(names, ({ name }) => rulesFor(name)[0]);
  const ranked = [...groups.values()].flatMap((group) => {
    const size = group.reduce((sum, { pairs }) => sum + pairs.size, 0);
    const chosen = leastNeeded(group, count);
    return chosen.map((pair, index) => ({ pair, groupSize: size - index }));
  });
  return ranked
    .sort((a, b) => b.groupSize - a.groupSize)
    .slice(0, count)
    .map(({ pair }) => pair);
}

/** The old addresses of names that keep changing them, and then the names that were not looked up for longest. */
function leastNeeded(names: readonly LearntName[], count: number): readonly Pair[] {
  const changing = names.filter(({ pairs }) => pairs.size > stableAddresses);
  const chosen = changing.flatMap(({ pairs }) => [...pairs.values()].slice(0, -stableAddresses));
  for (const { pairs } of names) {
    if (chosen.length >= count) break;
    chosen.push(...[...pairs.values()].slice(-stableAddresses));
  }
  return chosen.slice(0, count);
}
