/**
 * Networks for containers on several hosts without a swarm: the hosts share a Consul or an etcd, in the records of
 * dockerd up to version 20.10. Only the store decides which networks, addresses, names and hosts there are.
 */
export { type ClusterStore, openClusterStore } from "./open.ts";
export { type ClusterStoreSettings, parseClusterStore } from "./settings.ts";
