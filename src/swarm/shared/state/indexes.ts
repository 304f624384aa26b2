import { leaveGroup } from "../../../lib/base/groups.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type Claim, claimsOf } from "./claims.ts";
import type { Holder, Kind, Objects, TaskOwner } from "./object-records.ts";

/** Tasks by their owner. */
export class TaskIndex {
  readonly #ids: Readonly<Record<TaskOwner, Map<string, Set<string>>>> = {
    service: new Map(),
    node: new Map(),
    network: new Map(),
  };

  ids(owner: TaskOwner, id: string): ReadonlySet<string> {
    return this.#ids[owner].get(id) ?? none;
  }

  put(before: Task | undefined, after: Task | undefined): void {
    for (const owner of ["service", "node", "network"] as const) {
      for (const id of before === undefined ? [] : ownersOf(before, owner)) this.#delete(owner, id, before?.id ?? "");
      for (const id of after === undefined ? [] : ownersOf(after, owner)) {
        const known = this.#ids[owner].get(id);
        if (known === undefined) this.#ids[owner].set(id, new Set([after?.id ?? ""]));
        else known.add(after?.id ?? "");
      }
    }
  }

  #delete(owner: TaskOwner, id: string, taskId: string): void {
    const known = this.#ids[owner].get(id);
    known?.delete(taskId);
    if (known?.size === 0) this.#ids[owner].delete(id);
  }
}

const none: ReadonlySet<string> = new Set();

/** Finds the holders of claims. */
export class ClaimIndex {
  /** Nearly all claims have one holder, and a service may have thousands. So those get no map of their own. */
  readonly #single = new Map<Claim, ReadonlyMap<string, Holder>>();
  readonly #several = new Map<Claim, Map<string, Holder>>();

  holders(claim: Claim): ReadonlyMap<string, Holder> {
    return this.#single.get(claim) ?? this.#several.get(claim) ?? nobody;
  }

  put(kind: Kind, before: Objects[Kind] | undefined, after: Objects[Kind] | undefined): void {
    if (before !== undefined) this.#remove(kind, before);
    if (after !== undefined) this.#add(kind, after);
  }

  #remove(kind: Kind, before: Objects[Kind]): void {
    const key = `${kind}/${before.id}`;
    for (const claim of claimsOf(kind, before)) {
      if (this.#single.get(claim)?.has(key)) this.#single.delete(claim);
      else leaveGroup(this.#several, claim, key);
    }
  }

  #add(kind: Kind, after: Objects[Kind]): void {
    const key = `${kind}/${after.id}`;
    const holder = { kind, id: after.id };
    const alone: ReadonlyMap<string, Holder> = new Map([[key, holder]]);
    for (const claim of claimsOf(kind, after)) {
      const holders = this.holders(claim);
      if (holders.size === 0) {
        this.#single.set(claim, alone);
      } else if (!holders.has(key)) {
        this.#several.getOrInsertComputed(claim, () => new Map(holders)).set(key, holder);
        this.#single.delete(claim);
      }
    }
  }
}

const nobody: ReadonlyMap<string, Holder> = new Map();

export function ownersOf(task: Task, owner: TaskOwner): readonly string[] {
  if (owner === "network") return task.networks.flatMap(({ network }) => (network === undefined ? [] : [network.id]));
  const id = owner === "service" ? task.serviceId : task.nodeId;
  return id === "" ? [] : [id];
}
