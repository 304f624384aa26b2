import type { Node } from "../../wire/gen/swarm_objects_pb.ts";

/**
 * The label of nodes whose disk has no space for more containers. Containers that run there stay. It is an engine
 * label, because every manager shows these.
 */
export const fullDiskLabel = { name: "weft.disk", value: "full" } as const;

export const fullDiskText =
  "its disk is full, so it gets no new tasks; docker system df on it shows what takes the space";

export function hasFullDisk({ description }: Node): boolean {
  return description?.engine?.labels[fullDiskLabel.name] === fullDiskLabel.value;
}
