/**
 * Network policy: what the labels `weft.allow.…` mean, and the kernel's tables that enforce them. Each host filters for its
 * own containers. This file has the pure part, for other modules.
 */

export * from "../labels/policy.ts";
export * from "../labels/policy-rules.ts";
export { classOf, privateRanges, specialRanges } from "./address-classes.ts";
export type { ClientSources } from "./client-sources.ts";
export { type HostPolicy, type Participant, policyDigest } from "./host-policy.ts";
export * from "./identity.ts";
export type { PortWithPolicy } from "./namespace-planner.ts";
export * from "./placement.ts";
export * from "./protection.ts";
export * from "./verdict.ts";
