import type { Node } from "../wire/gen/swarm_objects_pb.ts";

export function hostnameOf({ id, description }: Node): string {
  return description?.hostname ?? id;
}
