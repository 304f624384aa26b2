import type { Clock } from "../../../lib/base/clock.ts";
import type { Log } from "../../../lib/base/log.ts";
import { resourcesByKind } from "../state/indexes.ts";
import type { ObjectChange, ObjectStore, View } from "../state/objects.ts";
import { ReconcileLoop } from "../state/reconcile-loop.ts";
import { type EncodedResource, encodedResourceOf, resourceId } from "./kind.ts";
import { writeResource } from "./write.ts";

/** Resources that follow from other records. Users cannot write them. */
export interface Derivation {
  /** The loop's name in logs and in the doctor. */
  readonly name: string;
  /** The names of the kinds. Their resources are removed unless `derive` returns them. */
  readonly kinds: readonly string[];
  isAffectedBy(change: ObjectChange): boolean;
  derive(view: View): readonly EncodedResource[];
}

export interface DeriveOptions {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly log: Log;
}

/** A loop of the leader that keeps the resources as they are derived. */
export function deriveResources(options: DeriveOptions, derivation: Derivation): Disposable {
  const { objects } = options;
  const stack = new DisposableStack();
  const loop = stack.use(
    new ReconcileLoop(() => reconcile(objects, derivation), { ...options, name: derivation.name }),
  );
  stack.use(
    objects.changes.listen((changes) => {
      if (changes.some((change) => derivation.isAffectedBy(change))) loop.trigger();
    }),
  );
  loop.trigger();
  return stack;
}

async function reconcile(objects: ObjectStore, derivation: Derivation): Promise<void> {
  const wanted = derivation.derive(objects);
  const stored = derivation.kinds.flatMap((kind) => objects.find(resourcesByKind, kind));
  const stale = new Map(stored.map((one) => [one.id, encodedResourceOf(one)]));
  const changed = wanted.filter(({ kind, name, json }) => stale.get(resourceId(kind, name))?.json !== json);
  for (const { kind, name } of wanted) stale.delete(resourceId(kind, name));
  const removed = [...stale.keys()];

  while (changed.length + removed.length > 0) {
    await objects.write((draft) => {
      while (changed.length + removed.length > 0 && !draft.isFull) {
        const resource = changed.pop();
        if (resource !== undefined) writeResource(draft, resource);
        else draft.delete("resource", removed.pop() ?? "");
      }
    });
  }
}
