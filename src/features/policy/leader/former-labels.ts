// Remembers what protected the removed services and networks of a stack. Without that, `docker stack rm` and a
// deployment of an old file would open them.
import * as z from "zod";
import { textMap } from "../../../lib/wire/json/fields.ts";
import {
  type Draft,
  dropOldest,
  type ResourceKind,
  readResource,
  resourceId,
  servicesByStack,
  type View,
  writeResource,
} from "../../../swarm/shared/mod.ts";

const formerService = z.object({
  name: z.string(),
  /** Its protecting labels. Each list of rules is stored as `none`, because it can be long. */
  labels: textMap,
  ports: z
    .array(z.object({ protocol: z.string(), publishedPort: z.number(), targetPort: z.number().exactOptional() }))
    .readonly(),
  volumes: z.array(z.string()).readonly(),
});
export type FormerService = z.infer<typeof formerService>;

const schema = z.object({
  /** The oldest come first. Those that nothing protected are listed too, so that they are taken for no other's heir. */
  services: z.array(formerService).readonly(),
  /** The names of the networks that enforced `weft.allow.from`. */
  networks: z.array(z.string()).readonly(),
});
export type FormerLabels = z.infer<typeof schema>;

/** Named after the stack. */
export const formerLabelsKind: ResourceKind<FormerLabels> = { name: "former-labels", noun: "former labels", schema };

export function formerLabelsOf(view: Pick<View, "get">, stack: string): FormerLabels {
  return readResource(view, formerLabelsKind, stack) ?? { services: [], networks: [] };
}

/** Limits a stack that gives each job a new name, and a swarm that gives each preview a new stack. */
const limits = { services: 1000, removedStacks: 100 };

/** Beyond the limits, the oldest go first, and open services before protected ones. */
export function writeFormerLabels(draft: Draft, stack: string, { services, networks }: FormerLabels): void {
  const id = resourceId(formerLabelsKind.name, stack);
  if (services.length + networks.length === 0) {
    if (draft.get("resource", id) !== undefined) draft.delete("resource", id);
    return;
  }
  const kept = services.toSorted((a, b) => Number(wasProtected(a)) - Number(wasProtected(b))).slice(-limits.services);
  const json = JSON.stringify({ services: kept, networks: networks.slice(-limits.services) });
  writeResource(draft, { kind: formerLabelsKind.name, name: stack, json });
  const isNeeded = (name: string) => draft.find(servicesByStack, name, 1).length > 0;
  dropOldest(draft, formerLabelsKind, { limit: limits.removedStacks, isNeeded });
}

export function wasProtected({ labels }: Pick<FormerService, "labels">): boolean {
  return Object.keys(labels).length > 0;
}
