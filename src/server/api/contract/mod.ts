/**
 * The contract of the routes below `/weft`, for the server, the CLI and the dashboard. Schemas are exported as types
 * only, so that no program spends time or memory on building them.
 */

export { FrameDecoder } from "../../../lib/wire/http/frames.ts";
export type * from "../../../features/edge/api/addresses-contract.ts";
export type * from "../../../features/backups/host/api/contract.ts";
export type * from "./bug-report.ts";
export type * from "../../../features/capture/api/contract.ts";
export { multiplexHeaders, multiplexOptions, multiplexWindowBytes } from "./connections.ts";
export type * from "./data.ts";
export type * from "../../../features/doctor/api/contract.ts";
export type * from "./encryption.ts";
export type * from "./firewall.ts";
export type * from "../../../features/policy/flow-log/api/contract.ts";
export type * from "../../../features/edge/api/forward-contract.ts";
export type * from "../../../features/http-routing/api/contract.ts";
export type * from "../../../features/doctor/api/links-contract.ts";
export type * from "../../../features/lookups/api/contract.ts";
export type * from "../../../features/networks/api/contract.ts";
export type * from "../../../features/notify/api/contract.ts";
export type * from "../../../features/edge/api/peers-contract.ts";
export type * from "../../../features/policy/api/contract.ts";
export type * from "./rebalance.ts";
export type * from "./registries.ts";
export { anyTaskHeader, type InputOf, pathOf, type ResponseOf, type RouteName, splitRoute } from "./request.ts";
export type * from "../../../features/backups/swarm/api/contract.ts";
export type * from "./tasks.ts";
export type * from "../../../features/throughput/api/contract.ts";
export type * from "../../../features/traffic/api/contract.ts";
export type * from "./underlay.ts";
export type * from "./volumes.ts";
