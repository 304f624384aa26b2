import { architectureOf } from "../../../lib/base/architectures.ts";
import { shell } from "../../../lib/base/foreign-text.ts";
import type { Node } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { View } from "../../shared/state/objects.ts";
import { isLostNode, nodeNameOf, volumeRecordOf } from "../../shared/volumes/locations.ts";
import { keptVolumesOf } from "../../shared/volumes/mounts.ts";
import { constraintsOf, meetsConstraints } from "../scheduler/constraints.ts";
import { allowedBy } from "../scheduler/platforms.ts";

/**
 * Why an update would stop a service for good: its new constraints or platforms exclude the node that has a kept volume,
 * or its new platforms exclude all nodes that it may use.
 */
export function constraintProblemOf(
  view: View,
  { before, spec }: { readonly before: ServiceSpec | undefined; readonly spec: ServiceSpec },
): string | undefined {
  if (before === undefined) return undefined;
  const [wasAllowed, isAllowed] = [allowedBy(before.task?.placement), allowedBy(spec.task?.placement)];
  const constraints = constraintsOf(spec.task?.placement);

  for (const name of keptVolumesOf(spec)) {
    const binding = volumeRecordOf(view, name).bindings.find(({ service }) => service === spec.annotations?.name);
    const node = view.get("node", binding?.location?.nodeId ?? "");
    // New constraints may be a step of the recovery from a lost node.
    if (node === undefined || binding?.isTentative || isLostNode(view, node.id)) continue;
    if (!wasAllowed(node) || isAllowed(node)) continue;
    const subject = `node ${nodeNameOf(view, node.id)}, which has its volume "${name}"`;
    if (meetsConstraints(node, constraints)) return platformProblem(spec, { node, subject });
    const remedy = `first deploy constraints that allow both nodes, and run: ${shell`weft volume move ${name} NODE`}`;
    return `its constraints exclude ${subject}; ${remedy}`;
  }

  const nodes = view.list("node");
  const node = nodes.find((one) => wasAllowed(one) && meetsConstraints(one, constraints));
  if (node === undefined || nodes.some(isAllowed)) return undefined;
  return platformProblem(spec, { node, subject: "any node that it may use" });
}

function platformProblem(
  spec: ServiceSpec,
  { node, subject }: { readonly node: Node; readonly subject: string },
): string {
  const wanted = (spec.task?.placement?.platforms ?? []).map(({ os, architecture }) => `${os}/${architecture}`);
  const { os = "", architecture = "" } = node.description?.platform ?? {};
  const needed = `${os}/${architectureOf(architecture)}`;
  const remedy = `use an image for ${needed}, or build it on a manager with that processor. To run it in an emulator, set platform: ${needed}`;
  return `it is now for ${wanted.join(" and ")}, and cannot run on ${subject}; ${remedy}`;
}
