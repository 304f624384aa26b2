import { networkInterfaces } from "node:os";
import type { Route } from "../modules.ts";
import { bugReport } from "../shapes/bug-report.ts";
import { withoutSecrets } from "../shapes/without-secrets.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft bugreport`. */
export const weftBugReportRoutes: readonly Route[] = [
  jsonRoute("GET /weft/bugreport", async ({ gone }, modules) => {
    const defaultNetworkMode = "default";
    const otherNames = [defaultNetworkMode, ...Object.keys(networkInterfaces())];
    return await withoutSecrets(await bugReport(modules, gone), otherNames);
  }),
];
