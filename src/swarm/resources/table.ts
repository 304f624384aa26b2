import * as z from "zod";
import { Hub } from "../../base/async.ts";
import type { Log } from "../../base/log.ts";
import { type Change, Collection, type Seal, type Store } from "../../store/mod.ts";
import { decodeResources, type EncodedResource, type Resource, type ResourceKind, resourceId } from "./kind.ts";

const stored = z.object({ kind: z.string(), name: z.string(), json: z.string() });

/** The changes in one message of the manager. */
export interface ResourceUpdate {
  /** Whether `changed` has all resources, so that others are dropped. */
  readonly isComplete: boolean;
  readonly changed: readonly EncodedResource[];
  /** Ids of resources. */
  readonly removed: readonly string[];
}

/** The swarm's resources as a node knows them. */
export interface NodeResources {
  /** Reports the names of the kinds in which something was added, changed or removed. */
  readonly changes: Pick<Hub<ReadonlySet<string>>, "listen">;
  list<T>(kind: ResourceKind<T>): readonly Resource<T>[];
}

interface ResourceTableDeps {
  readonly store: Store;
  readonly seal: Seal;
  readonly log: Log;
}

/** This node's copy of the resources. It is stored, so it is in force after a restart without a manager. */
export class ResourceTable implements NodeResources, AsyncDisposable {
  readonly changes = new Hub<ReadonlySet<string>>((error) =>
    this.#deps.log.error("a listener has failed on a change of the swarm's resources", { error }),
  );
  readonly #deps: ResourceTableDeps;
  readonly #records: Collection<EncodedResource>;
  readonly #resources = new Map<string, EncodedResource>();
  /** Ids of resources whose record is out of date. */
  readonly #unsaved = new Set<string>();
  #saving: Promise<void> = Promise.resolve();

  constructor(deps: ResourceTableDeps) {
    this.#deps = deps;
    const codec = { version: 1, upgrade: (json: unknown) => stored.parse(json) };
    this.#records = new Collection({ store: deps.store, seal: deps.seal, prefix: "node-resource", codec });
  }

  async load(): Promise<void> {
    for (const { id, value } of await this.#records.list()) this.#resources.set(id, value);
  }

  list<T>(kind: ResourceKind<T>): readonly Resource<T>[] {
    return decodeResources(kind, this.#resources.values());
  }

  /** Takes effect at once, and is stored afterwards: a full disk does not hold a change back. */
  update({ isComplete, changed, removed }: ResourceUpdate): void {
    const dropped = new Set(isComplete ? this.#resources.keys() : removed);
    const kinds = new Set<string>();
    for (const resource of changed) {
      const id = resourceId(resource.kind, resource.name);
      dropped.delete(id);
      if (this.#resources.get(id)?.json === resource.json) continue;
      this.#resources.set(id, resource);
      this.#unsaved.add(id);
      kinds.add(resource.kind);
    }
    for (const id of dropped) {
      const resource = this.#resources.get(id);
      if (resource === undefined) continue;
      this.#resources.delete(id);
      this.#unsaved.add(id);
      kinds.add(resource.kind);
    }
    if (this.#unsaved.size > 0) this.#saving = this.#saving.then(() => this.#save());
    if (kinds.size > 0) this.changes.emit(kinds);
  }

  /** Forgets all resources, because the node is in no swarm. */
  async clear(): Promise<void> {
    this.update({ isComplete: true, changed: [], removed: [] });
    await this.#saving;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#saving;
  }

  /** Never rejects. What could not be written is written with the manager's next message. */
  async #save(): Promise<void> {
    const ids = [...this.#unsaved];
    this.#unsaved.clear();
    if (ids.length === 0) return;
    try {
      await this.#deps.store.commit(ids.map((id) => this.#changeOf(id)));
    } catch (error) {
      for (const id of ids) this.#unsaved.add(id);
      this.#deps.log.warn("cannot store the swarm's resources", { error });
    }
  }

  #changeOf(id: string): Change {
    const resource = this.#resources.get(id);
    return resource === undefined ? this.#records.deleteChange(id) : this.#records.putChange(id, resource);
  }
}
