import * as z from "zod";
import { entryMessage, guardKinds } from "../../http-routing/mod.ts";
import { sides } from "../../network/mod.ts";
import { textMap } from "../../wire/json/fields.ts";
import type { ResourceKind } from "./kind.ts";

const guards = z.array(z.enum(guardKinds)).readonly();

const routeSchema = z.object({ entry: entryMessage, isServed: z.boolean(), isProtected: z.boolean(), guards });

const removedSchema = z.object({
  name: z.string(),
  closed: z.array(z.enum(sides)).readonly(),
  /** The guards of its HTTP routes. */
  routers: z
    .array(z.object({ router: z.string(), guards }))
    .readonly()
    .optional(),
  signIns: z.array(z.string()).readonly().optional(),
  aliasStacks: z.record(z.string(), z.string()).optional(),
  routes: z.array(routeSchema).readonly().optional(),
});

const lockSchema = z.object({
  /**
   * Services that were removed under the lock, or whose HTTP routes were suspended, the oldest first. They may only
   * return with the same protection.
   */
  removed: z.array(removedSchema).default([]),
  /** The HTTP routes that its services have given up, the oldest first. */
  history: z
    .array(routeSchema.extend({ service: z.string(), cluster: z.string(), signIns: z.array(z.string()).readonly() }))
    .readonly()
    .optional(),
});

export type PolicyLock = z.infer<typeof lockSchema>;

/** Named after a stack, or a service that is in none. It is no label, because a deploy replaces all labels. */
export const policyLockKind: ResourceKind<PolicyLock> = { name: "policy-lock", noun: "lock", schema: lockSchema };

const networkRulesSchema = z.object({ labels: textMap });

/**
 * The policy labels of an overlay that were changed after its creation, named by its id. Nodes otherwise know a network
 * from the copy in their attachment, which never changes.
 */
export const networkRulesKind: ResourceKind<z.infer<typeof networkRulesSchema>> = {
  name: "network-rules",
  noun: "network's rules",
  schema: networkRulesSchema,
};
