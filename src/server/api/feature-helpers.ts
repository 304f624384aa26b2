import type { RouteModules } from "../../swarm/feature/mod.ts";
import type { ApiModules } from "./modules.ts";
import { parseServiceSpec } from "./parse/service.ts";
import { publishForContainer } from "./routes/container-event.ts";
import { serviceStatus } from "./shapes/service.ts";

/** The functions of Docker's API that features need, which cannot import it. */
export function helpersForFeatures(
  modules: Pick<ApiModules, "events" | "clock">,
): Pick<RouteModules, "parseServiceSpec" | "serviceStatus" | "publishForContainer"> {
  return { parseServiceSpec, serviceStatus, publishForContainer: (...event) => publishForContainer(modules, ...event) };
}
