import { nodeDownReason } from "../../../lib/problems/mod.ts";
import type { Node } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeRole, NodeStatus_State } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { NodePurpose } from "../../shared/swarm.ts";
import { onlyMatch } from "./lookups.ts";

/** Finds a node by its id, its host name or the name in its spec, or a unique beginning of its id. */
export function findNode(nodes: readonly Node[], term: string, purpose: NodePurpose = "use"): Node {
  const exact = nodes.find(({ id }) => id === term);
  if (exact !== undefined) return exact;

  const named = nodes.filter((node) => nameOf(node) === term);
  const found =
    named.length > 0 ? meantBy(named, purpose) : nodes.filter(({ id }) => term !== "" && id.startsWith(term));
  return onlyMatch(found, "node", term);
}

/** A host that joins again has a new node beside its former one. Its name means the new one, except in a removal. */
function meantBy(named: readonly Node[], purpose: NodePurpose): readonly Node[] {
  // Force can mean either, and whoever expels a running host must not be told that it is gone.
  if (purpose === "forced-removal") return named;
  const { former, current } = Object.groupBy(named, (node) => (isFormer(node, named) ? "former" : "current"));
  return (purpose === "removal" ? former : current) ?? named;
}

/** A former manager may have to be demoted, so a command that names it must not reach its successor. */
function isFormer({ role, status }: Node, named: readonly Node[]): boolean {
  if (role === NodeRole.MANAGER || status?.state !== NodeStatus_State.DOWN) return false;
  // dockerd and a host that was installed again do not announce that they leave.
  const hasSuccessor = named.some(
    (other) => other.status?.state === NodeStatus_State.READY && other.status.addr === status.addr,
  );
  return hasSuccessor || nodeDownReason(status.message) === "left";
}

function nameOf(node: Node): string {
  return node.description?.hostname || node.spec?.annotations?.name || "";
}
