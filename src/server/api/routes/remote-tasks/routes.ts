import type { Route } from "../../modules.ts";

/** Only for the container of `weft run`, which waits for its client. */
const oneOffRoutes: ReadonlySet<string> = new Set(["POST /containers/{id}/attach", "POST /containers/{id}/resize"]);

const captureRoute = "POST /weft/containers/{id}/capture";

/** All that a manager may do with a task on another node. Nothing here stops, changes or removes a container. */
const forwardedRoutes: ReadonlySet<string> = new Set([
  "GET /containers/{id}/json",
  "GET /containers/{id}/logs",
  "GET /containers/{id}/top",
  "GET /containers/{id}/stats",
  "HEAD /containers/{id}/archive",
  "GET /containers/{id}/archive",
  "PUT /containers/{id}/archive",
  "POST /containers/{id}/exec",
  "POST /exec/{id}/start",
  "POST /exec/{id}/resize",
  "GET /exec/{id}/json",
  captureRoute,
  ...oneOffRoutes,
]);

export function nameOf({ method, path }: Route): string {
  return `${method} ${path}`;
}

export function isForwarded(route: Route): boolean {
  return forwardedRoutes.has(nameOf(route));
}

export function isForOneOff(route: Route): boolean {
  return oneOffRoutes.has(nameOf(route));
}

export function isCapture(route: Route): boolean {
  return nameOf(route) === captureRoute;
}

/** Whether the id in its path is that of an exec, and not of a container. */
export function isAboutExec({ path }: Route): boolean {
  return path.startsWith("/exec/");
}
