// A route can lose its protection in two changes, of which the first only closes it. A lock keeps what it had before.
import { isProtected } from "../middlewares.ts";
import type { Entry } from "../model.ts";
import type { RequestedGuards, RouteAccess, ServiceAccess } from "./access.ts";
import { aliasStacksOf } from "./sign-in-aliases.ts";

/** The facts that decide which requests a route got. */
export interface FormerRoute extends Pick<RouteAccess, "isServed" | "guards"> {
  /** Without its middlewares, which can hold credentials and long lists. */
  readonly entry: Entry;
  /** A protected route wins over another of the same priority. */
  readonly isProtected: boolean;
}

/** The protection that a service had before it was removed or suspended. */
export interface FormerProtection {
  readonly routers: readonly RequestedGuards[];
  /** The names of its sign-in services. */
  readonly signIns: readonly string[];
  /** The stack of each sign-in that it called by an alias. */
  readonly aliasStacks: Readonly<Record<string, string>>;
  readonly routes: readonly FormerRoute[];
}

/** Whether the service has no served route, or lacks a middleware. Its labels then do not show what protected it. */
export function isSuspended({ routes, requested }: ServiceAccess): boolean {
  return (
    !routes.some(({ isServed }) => isServed) || requested.some(({ guards }) => guards.includes("unknown middleware"))
  );
}

/** Undefined if nothing protects the service. */
export function protectionOf(access: ServiceAccess): FormerProtection | undefined {
  const { routes, requested } = access;
  if (requested.every(({ guards }) => guards.length === 0)) return undefined;
  const signIns = routes.flatMap((route) => route.signIns.map(({ name }) => name));
  return {
    routers: requested,
    signIns: [...new Set(signIns)],
    aliasStacks: aliasStacksOf(access),
    routes: routes.map(formerRouteOf),
  };
}

export function formerRouteOf({ entry: { middlewares, ...entry }, isServed, guards }: RouteAccess): FormerRoute {
  const { isPlain, passesTls } = entry.options;
  const options = { ...(isPlain && { isPlain }), ...(passesTls && { passesTls }) };
  return { entry: { ...entry, options }, isServed, guards, isProtected: isProtected(middlewares) };
}

/** Former routes as those of a present service, for comparing their guards with the present ones. */
export function restoredRoutes(
  routes: readonly (FormerRoute & { readonly signIns?: readonly string[] })[],
  { owner, cluster }: Pick<RouteAccess, "owner" | "cluster">,
): readonly RouteAccess[] {
  return routes.map(({ entry, isServed, guards, isProtected: winsTies, signIns = [] }, index) => ({
    key: `former ${index}`,
    owner,
    id: "",
    createdMs: 0,
    cluster,
    entry: winsTies ? { ...entry, middlewares: [{ kind: "closed" }] } : entry,
    isServed,
    guards,
    signIns: signIns.map((name) => ({ name, stack: "", calledAs: name })),
  }));
}
