/**
 * `weft lookups`: the DNS queries of services on all nodes. A manager sums up the failed ones and explains them, or
 * follows all queries of one service. `network/dns/` records them on each host.
 */
export { type FailureReport, readFailedLookups } from "./failures.ts";
export { type FollowReport, followLookups } from "./follow.ts";
