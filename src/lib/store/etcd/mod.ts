/**
 * The store that several hosts share: etcd's members as child processes, the election of a leader among them, and
 * records that all can read and the leader writes. Connections between hosts are carried by whoever opens a member.
 */
export { EtcdClient, encode } from "./client.ts";
export { type Elected, Election, leaderKey } from "./election.ts";
export { EtcdMember } from "./member.ts";
export { findEtcds, mayJoin, newestOf } from "./program.ts";
export { monitorQuota, reclaimSpace } from "./quota.ts";
export { SharedStore } from "./shared-store.ts";
export { mayFollow } from "./upgrade.ts";
