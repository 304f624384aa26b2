/** What a feature is to weftd, and what it gets. `daemon/features.ts` lists the features. */
export type * from "./feature.ts";
export type * from "./modules.ts";
