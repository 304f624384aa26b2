// A route can lose its protection in two changes, of which the first only closes it. A lock keeps what it had before.
import type { RequestedGuards, ServiceAccess } from "./access.ts";

/** The protection that a service had before it was removed or suspended. */
export interface FormerProtection {
  readonly routers: readonly RequestedGuards[];
  /** The names of its sign-in services. */
  readonly signIns: readonly string[];
}

/** Whether the service has no served route, or lacks a middleware. Its labels then do not show what protected it. */
export function isSuspended({ routes, requested }: ServiceAccess): boolean {
  return (
    !routes.some(({ isServed }) => isServed) || requested.some(({ guards }) => guards.includes("unknown middleware"))
  );
}

/** Undefined if nothing protects the service. */
export function protectionOf({ routes, requested }: ServiceAccess): FormerProtection | undefined {
  if (requested.every(({ guards }) => guards.length === 0)) return undefined;
  const signIns = routes.flatMap((route) => route.signIns.map(({ name }) => name));
  return { routers: requested, signIns: [...new Set(signIns)] };
}
