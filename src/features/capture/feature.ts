import type { Feature } from "../../swarm/feature/mod.ts";
import { captureRoutes } from "./api/routes.ts";

export const captureFeature: Feature = { routes: captureRoutes };
