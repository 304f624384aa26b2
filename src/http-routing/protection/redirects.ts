// The redirects of Docker's labels are answered before any route is looked up, whatever its priority.
import { type Redirect, routesOf } from "../model.ts";
import { isSameStack, ownerOf, type RouteAccess, type ServiceAccess } from "./access.ts";

export interface Diversion {
  /** Such as `shop.example.com/old`. */
  readonly route: string;
  readonly from: RouteAccess;
  /** The name of the service with the redirect. */
  readonly by: string;
}

/** The routes of other stacks whose requests a service's new redirects take. Pure. */
export function diversionsOf(
  { old, next }: { readonly old: ServiceAccess | undefined; readonly next: ServiceAccess },
  routesOn: (host: string) => readonly RouteAccess[],
): readonly Diversion[] {
  const keyOf = ({ cluster }: ServiceAccess, { host, path, to }: Redirect) => `${cluster} ${host}${path} ${to}`;
  const known = new Set(old?.redirects.map((one) => keyOf(old, one)));
  const owner = ownerOf(next.service);
  return next.redirects.flatMap((redirect) => {
    const { host, path, to } = redirect;
    const route = `${host}${path}`;
    const isToHttps = to === `https://${route}`.replace(/\/$/, "");
    if (known.has(keyOf(next, redirect)) || isToHttps) return [];
    const routes = routesOn(host).filter(({ cluster }) => cluster === next.cluster);
    return divertedRoutes(path, routes)
      .filter((from) => from.owner.name !== owner.name && !isSameStack(from.owner, owner))
      .map((from) => ({ route, from, by: owner.name }));
  });
}

/** As with routes, a path below an unprotected one does not count. Longer routes win, unless they have conditions. */
function divertedRoutes(path: string, routes: readonly RouteAccess[]): readonly RouteAccess[] {
  const around = routes.filter(({ entry }) => routesOf("", entry).some((prefix) => `${path}/`.startsWith(prefix)));
  const longest = around.reduce((most, { entry }) => Math.max(most, entry.path.length), 0);
  return [
    ...around.filter(
      ({ entry, guards, isServed }) =>
        entry.path.length === longest && (guards.length > 0 || (isServed && entry.path === path)),
    ),
    ...routes.filter(
      ({ entry }) => entry.conditions !== undefined && entry.path.startsWith(path === "/" ? path : `${path}/`),
    ),
  ];
}
