import { type Labels, policyLabelsIn } from "../../../core/network/mod.ts";
import {
  type Draft,
  driverOf,
  isIngress,
  type LeaderContext,
  networkRulesKind,
  ReconcileLoop,
  resourceId,
  type View,
  writeResource,
} from "../../../swarm/shared/mod.ts";

/** Sends an overlay's policy labels to all nodes. */
export function writeNetworkRules(draft: Draft, networkId: string, labels: Labels): void {
  const json = JSON.stringify({ labels: policyLabelsIn(labels) });
  writeResource(draft, { kind: networkRulesKind.name, name: networkId, json });
}

/**
 * Sends the rules of the overlays that were never changed, when a term begins. Its records may be older than what
 * nodes know, as after a restore, and a node keeps the rules that it has until it gets others.
 */
export function publishNetworkRules(term: LeaderContext): Disposable {
  const round = async () => {
    if (unpublished(term.objects).length === 0) return;
    await term.objects.write((draft) => {
      for (const { id, spec } of unpublished(draft)) {
        if (draft.isFull) {
          loop.trigger();
          return;
        }
        writeNetworkRules(draft, id, spec?.annotations?.labels ?? {});
      }
    });
  };
  const loop: ReconcileLoop = new ReconcileLoop(round, { ...term, name: "rules of networks" });
  loop.trigger();
  return loop;
}

function unpublished(view: Pick<View, "get" | "list">) {
  return view
    .list("network")
    .filter((network) => driverOf(network) === "overlay" && !isIngress(network))
    .filter(({ id }) => view.get("resource", resourceId(networkRulesKind.name, id)) === undefined);
}
