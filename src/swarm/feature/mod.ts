/** The interface of a feature, and the modules that it gets. `daemon/features.ts` lists the features. */
export type * from "./feature.ts";
export type * from "./modules.ts";
