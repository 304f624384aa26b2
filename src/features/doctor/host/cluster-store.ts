import type { Check, Finding } from "../model.ts";
import { cause } from "./check.ts";

export const clusterStoreCheckName = "cluster store";

/** @param failure why the store does not respond; undefined if it does. Pure. */
export function diagnoseClusterStore(
  node: string,
  failure: string | undefined,
): { readonly findings: readonly Finding[]; readonly checks: readonly Check[] } {
  const name = clusterStoreCheckName;
  if (failure === undefined) return { findings: [], checks: [{ name, outcome: "ok", detail: "no request fails" }] };

  const found = cause("WEFT419", "error", {
    what: "the cluster store does not respond, so new containers cannot join its networks",
    evidence: [failure],
    remedy: "check that the store runs and has a leader, and that this host can reach the address of cluster-store",
  });
  return { findings: [{ ...found, node }], checks: [{ name, outcome: "problem", detail: found.what }] };
}
