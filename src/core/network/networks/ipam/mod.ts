/**
 * Picks free subnets from pools and free addresses from subnets. Pure: the caller derives what is taken from stored
 * records, and stores the result. The cluster's allocator uses it too.
 */
export type { DefaultPool } from "../../model/config.ts";
export { ipam, isAssignable, poolUsage } from "./allocate.ts";
export {
  findGatewayOverlaps,
  type GatewayOverlap,
  type GatewayUser,
  gatewayConflict,
  gatewayUsers,
} from "./gateway-overlap.ts";
export type * from "./ipam.ts";
export { globalDefaultPools, localDefaultPools, sitesAround, ulaPool } from "./pools.ts";
