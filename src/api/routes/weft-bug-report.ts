import { json, type Route } from "../call.ts";
import { bugReport, withoutSecrets } from "../shapes/bug-report.ts";

/** Weft's own API for `weft bugreport`. */
export const weftBugReportRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/weft/bugreport",
    handle: async ({ gone }, modules) => json(withoutSecrets(await bugReport(modules, gone))),
  },
];
