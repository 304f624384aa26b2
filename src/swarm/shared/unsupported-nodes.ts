import type { Node } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { nameOfNode } from "./node-name.ts";
import { runsDockerd } from "./node-release.ts";

/** Says which nodes cannot take part, followed by the consequence; undefined if all can. */
export function unsupportedNodesWarning(nodes: readonly Node[], consequence: string): string | undefined {
  const names = nodes.filter(runsDockerd).map(nameOfNode);
  if (names.length === 0) return undefined;
  const subject = names.length === 1 ? `node ${names[0]} runs` : `nodes ${names.slice(0, 10).join(", ")} run`;
  return `${subject} dockerd: ${consequence}`;
}
