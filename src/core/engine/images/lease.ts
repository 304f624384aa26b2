import { KeyedMutex } from "../../../lib/base/async.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Random } from "../../../lib/base/random.ts";
import { type Containerd, ifAbsent } from "../containerd/mod.ts";
import { engineLabel } from "../lifecycle/labels.ts";

const ownerLabel = "weft.lease";
const ownerValue = "images";

/**
 * A containerd client whose calls run under a lease: what they create or use is not deleted as garbage while the work
 * lasts.
 */
export interface Leased {
  readonly containerd: Containerd;
  /** Keeps an existing object from being deleted. Only check after this call whether the object exists. */
  keep(resource: { readonly id: string; readonly type: string }): Promise<void>;
  /** Says that the work creates temporary objects. They are deleted when the lease is released. */
  leavesGarbage(): void;
}

/**
 * One lease for all parallel image work, which its last user deletes. It is shared because pulls share layers: a
 * finished pull must not take layers away that another one still needs.
 */
export class WorkLease {
  readonly #containerd: Containerd;
  readonly #engineId: string;
  readonly #random: Random;
  readonly #log: Log;
  readonly #mutex = new KeyedMutex();
  #current: { readonly id: string; readonly leased: Leased; hasGarbage: boolean } | undefined;
  #users = 0;

  constructor(deps: { containerd: Containerd; random: Random; log: Log; engineId: string }) {
    this.#containerd = deps.containerd;
    this.#engineId = deps.engineId;
    this.#random = deps.random;
    this.#log = deps.log;
  }

  /**
   * Deletes the leases of a killed weftd, but not those of another data root. The unfinished work under them is deleted
   * at once. Leases of release 0.1.0 do not name their data root and are deleted too.
   */
  async removeStale(signal: AbortSignal): Promise<void> {
    const { leases } = await this.#containerd.leases.list(
      { filters: [`labels."${ownerLabel}"==${ownerValue}`] },
      { signal },
    );
    const own = leases.filter(({ labels }) => [undefined, this.#engineId].includes(labels[engineLabel]));
    for (const [index, { id }] of own.entries()) await this.#delete(id, index === own.length - 1);
  }

  async run<T>(work: (leased: Leased) => Promise<T>): Promise<T> {
    const lease = await this.#mutex.run("", () => this.#enter());
    try {
      return await work(lease.leased);
    } catch (error) {
      lease.hasGarbage = true;
      throw error;
    } finally {
      await this.#mutex.run("", () => this.#leave());
    }
  }

  async #enter(): Promise<{ readonly leased: Leased; hasGarbage: boolean }> {
    this.#users += 1;
    if (this.#current !== undefined) return this.#current;
    const id = `weft-images-${newHexId(this.#random).slice(0, 16)}`;
    try {
      // The lease never expires, because one slow client may use it for days.
      await this.#containerd.leases.create({ id, labels: { [ownerLabel]: ownerValue, [engineLabel]: this.#engineId } });
    } catch (error) {
      this.#users -= 1;
      throw error;
    }
    const leased: Leased = {
      containerd: this.#containerd.withLease(id),
      keep: async (resource) => {
        await this.#containerd.leases.addResource({ id, resource });
      },
      leavesGarbage: () => {
        current.hasGarbage = true;
      },
    };
    const current = { id, leased, hasGarbage: false };
    this.#current = current;
    return current;
  }

  async #leave(): Promise<void> {
    this.#users -= 1;
    const current = this.#current;
    if (this.#users > 0 || current === undefined) return;
    this.#current = undefined;
    try {
      // Failed work leaves garbage too, which is deleted now.
      await this.#delete(current.id, current.hasGarbage);
    } catch (error) {
      this.#log.warn("cannot delete a lease; retrying at the next start", { lease: current.id, error });
    }
  }

  async #delete(id: string, sync: boolean): Promise<void> {
    await this.#containerd.leases.delete({ id, sync }).catch(ifAbsent(undefined));
  }
}
