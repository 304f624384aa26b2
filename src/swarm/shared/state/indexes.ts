// The indexes of the swarm's objects that several modules use. Others are declared beside their only user.
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import type { KeysOf } from "../../../lib/store/mod.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { networksOfService } from "./claims.ts";
import type { Kind, Objects, TaskOwner } from "./object-records.ts";
import { effectiveNameOf } from "./one-off.ts";
import { taskName } from "./tasks.ts";

/** A way to find objects of one kind with `View.find`. It is declared once, and the store builds it at its first use. */
export interface Index<K extends Kind> {
  readonly kind: K;
  readonly keysOf: KeysOf<Objects[K]>;
}

export function indexOf<K extends Kind>(kind: K, keysOf: KeysOf<Objects[K]>): Index<K> {
  return { kind, keysOf };
}

export const tasksBy: Readonly<Record<TaskOwner, Index<"task">>> = {
  service: indexOf("task", ({ serviceId }) => (serviceId === "" ? [] : [serviceId])),
  node: indexOf("task", ({ nodeId }) => (nodeId === "" ? [] : [nodeId])),
  network: indexOf("task", networkIdsOf),
};

function networkIdsOf({ networks }: Task): readonly string[] {
  return networks.flatMap(({ network }) => network?.id ?? []);
}

export type NamedKind = Exclude<Kind, "cluster" | "node" | "volume" | "move">;

function ownName({ spec }: Objects[Exclude<NamedKind, "task">]): readonly string[] {
  return [spec?.annotations?.name ?? ""];
}

export const byName: { readonly [K in NamedKind]: Index<K> } = {
  service: indexOf("service", ownName),
  network: indexOf("network", ownName),
  secret: indexOf("secret", ownName),
  config: indexOf("config", ownName),
  resource: indexOf("resource", ownName),
  task: indexOf("task", (task) => [taskName(task)]),
};

/** A one-off service has the name of the service that it stands for. */
export const servicesByEffectiveName = indexOf("service", ({ spec }) => [effectiveNameOf(spec?.annotations)]);

/** By the networks that their specs name. */
export const servicesByNetwork = indexOf("service", (service) =>
  networksOfService(service).map(({ target }) => target),
);

function ownStack({ spec }: Objects["service" | "config"]): readonly string[] {
  const stack = spec?.annotations?.labels[stackLabel];
  return stack === undefined ? [] : [stack];
}

export const servicesByStack = indexOf("service", ownStack);
export const configsByStack = indexOf("config", ownStack);

export const resourcesByKind = indexOf("resource", ({ spec }) => [spec?.kind ?? ""]);
