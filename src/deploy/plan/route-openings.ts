import type { RouteOpening } from "../../api/contract/mod.ts";
import { EngineError, hasCode } from "../../base/errors.ts";
import { shell, visible } from "../../base/foreign-text.ts";
import type { DockerApi } from "../observe/docker-api.ts";
import type { SwarmState } from "../observe/observe.ts";
import { type Change, type Deployment, specFor } from "./plan.ts";

/**
 * The HTTP routes that a deployment would open.
 * @throws {EngineError} `conflict` if a lock would stop the deployment halfway.
 */
export async function checkRouteOpenings(
  api: DockerApi,
  plan: Deployment & { readonly swarm: SwarmState; readonly changes: readonly Change[] },
): Promise<readonly RouteOpening[]> {
  const { stack, changes } = plan;
  const body = {
    services: stack.services.map((service) => specFor(service, plan)),
    removed: changes.flatMap(({ action, kind, name }) => (action === "remove" && kind === "service" ? name : [])),
  };
  const { openings } = await api
    .call<{ readonly openings: readonly RouteOpening[] }>("POST", "/weft/http/openings", body)
    .catch((error: unknown) => {
      // Release 0.3.0 lacks this route.
      if (hasCode(error, "unsupported")) return { openings: [] };
      throw error;
    });
  const refused = openings
    .filter(({ lock }) => lock !== "")
    .map((one) => {
      const remedy = `correct the labels, or run '${shell`weft policy unlock ${one.lock}`}'`;
      return `\n  ${visible(`${describe(one)}, and ${one.lock} is locked: ${remedy}`)}`;
    });
  if (refused.length === 0) return openings;
  throw new EngineError("conflict", `cannot deploy ${stack.name}; nothing was changed:${refused.join("")}`);
}

/** The lines for the plan. */
export function formatRouteOpenings(openings: readonly RouteOpening[]): string {
  return openings.map((one) => `Warning: ${visible(describe(one))}\n`).join("");
}

function describe({ route, service, effect }: RouteOpening): string {
  return `HTTP route ${route} of ${service} ${effect}`;
}
