import { architectureOf } from "../../../lib/base/architectures.ts";
import type { Node } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { Placement, Platform } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { constraintsOf, meetsConstraints } from "./constraints.ts";

/** Returns a test of whether a placement's constraints and platforms allow a node, whatever its state and load. */
export function allowedBy(placement: Placement | undefined): (node: Node) => boolean {
  const constraints = constraintsOf(placement);
  const platforms = placement?.platforms ?? [];
  return (node) => meetsConstraints(node, constraints) && runsOn(platforms, node.description?.platform);
}

/** Whether the node has one of the wanted platforms. An empty field means any, an empty list every node. */
export function runsOn(wanted: readonly Platform[], node: Platform | undefined): boolean {
  if (wanted.length === 0) return true;
  if (node === undefined) return false;
  return wanted.some(
    ({ os, architecture }) =>
      (os === "" || os === node.os) &&
      (architecture === "" || architectureOf(architecture) === architectureOf(node.architecture)),
  );
}
