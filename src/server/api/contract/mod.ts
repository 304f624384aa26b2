/**
 * The contract of the routes below `/weft`, for the server, the CLI and the dashboard. Schemas are exported as types
 * only, so that no program spends time or memory on building them.
 */

export { splitRoute } from "../../../lib/api/contract-routes.ts";
export { FrameDecoder } from "../../../lib/wire/http/frames.ts";
export type * from "./bug-report.ts";
export { multiplexHeaders, multiplexOptions, multiplexWindowBytes } from "./connections.ts";
export type * from "./data.ts";
export type * from "./encryption.ts";
export type * from "./features.ts";
export type * from "./firewall.ts";
export type * from "./rebalance.ts";
export type * from "./registries.ts";
export { anyTaskHeader, type InputOf, pathOf, type ResponseOf, type RouteName } from "./request.ts";
export type * from "./tasks.ts";
export type * from "./underlay.ts";
export type * from "./volumes.ts";
