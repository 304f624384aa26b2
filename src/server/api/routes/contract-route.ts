import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import type { operations } from "../contract/operations.ts";
import type { ApiModules } from "../modules.ts";

export const { jsonRoute, streamRoute, jsonLine } = contractRoutes<typeof operations, ApiModules>();
