import { cause, type HostCheck } from "./check.ts";

/** Only for a host that has a cluster store. */
export const clusterStoreCheck: HostCheck = {
  name: "cluster store",
  seen: ({ clusterStore }) => clusterStore?.failure ?? "no request fails",
  find: ([, { clusterStore }]) => {
    if (clusterStore?.failure === undefined) return [];

    const remedy = [
      "check that the store runs and has a leader, and that this host can reach the address of cluster-store",
      "If it refuses requests, check weftd's certificate or token",
    ].join(". ");
    const what = "the cluster store does not respond, so new containers cannot join its networks";
    return [cause("WEFT419", "error", { what, evidence: [clusterStore.failure], remedy })];
  },
};
