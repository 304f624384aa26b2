import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { acceptDataBody, drainBody, moveVolumeBody, useVolumeBody, volumeBody } from "./bodies.ts";
import { backupStatus } from "./features.ts";

const volumeMove = namedObject("VolumeMove", {
  volumes: z.array(z.string()).describe("The volumes that move together."),
  from: z.string().describe("The node that had them."),
  to: z.string().nullable().describe("Null if a drain found no suitable node."),
  phase: z
    .enum(["copying", "failed", "moved", "stopped"])
    .describe("The services run while it is `copying`, and are `stopped` in turn for the final sync."),
  isDrain: z.boolean().describe("Whether a drain started it."),
  error: z.string().describe("Why it `failed`. Once it has `moved`, why the old copies are not renamed yet."),
  oldCopies: z.array(z.string()).describe("The new names of the old copies on the source node."),
});
export type VolumeMove = JsonOf<typeof volumeMove>;

const sizeBytes = z
  .number()
  .nullable()
  .optional()
  .describe("On disk. Only with `size`; null if the node cannot measure it.");

const leftoverCopy = namedObject("LeftoverCopy", {
  name: z.string().describe("The name of the copy's volume."),
  node: z.string().describe("The host name of its node."),
  nodeId: z.string().describe("The ID of that node."),
  isPartial: z.boolean().describe("Whether the move lost its source before this copy was complete."),
  sizeBytes,
  isRestored: z.boolean().optional().describe("Whether it is from a restore that is running or was interrupted."),
});

const drainStatus = namedObject("DrainStatus", {
  state: z.enum(["drained", "draining", "failed"]).describe("It is `draining` in all lines but the last."),
  remaining: z.array(z.string()).describe("The volumes and tasks that the node still has, in human-readable form."),
});

const nodeDrain = namedObject("NodeDrain", {
  nodeId: z.string(),
  node: z.string().describe("Its host name."),
  state: drainStatus.shape.state.describe("Only a node that is `drained` may be shut down."),
  remaining: drainStatus.shape.remaining,
});
export type NodeDrain = JsonOf<typeof nodeDrain>;

const volumeStatus = namedObject("VolumeStatus", {
  name: z.string().describe("The volume."),
  service: z.string().describe("The service that uses it."),
  node: z.string().nullable().describe("The node with the service's data; null if the next task chooses it."),
  nodeId: z.string().nullable().describe("The ID of that node."),
  sizeBytes,
  move: volumeMove.nullable().describe("The last move to or from that node."),
  backup: backupStatus
    .nullable()
    .optional()
    .describe("Null unless the swarm has backups and a service keeps this copy."),
  isOrphaned: z.boolean().optional().describe("Whether it was kept, and all its services are removed."),
  taskNode: z.string().nullable().describe("The node of the service's task; null if it has none."),
  otherCopies: z.array(z.string()).describe("The other nodes that have a volume of this name."),
  leftoverCopies: z.array(leftoverCopy).optional().describe("The copies that moves and restores have left behind."),
  supersededCopies: z
    .array(
      namedObject("SupersededCopy", {
        node: z.string().describe("The host name of its node."),
        name: z.string().describe("The name of the copy's volume."),
      }),
    )
    .optional()
    .describe(
      "Copies that were given up for this one, and may have other writes. Their nodes rename them when they can.",
    ),
  state: z
    .enum(["in use", "pending", "unused", "waiting"])
    .describe("The task is `waiting` for its data, or `pending` for any other reason."),
  reason: z.string().describe("The task's message in one of these two states."),
});
export type VolumeStatus = JsonOf<typeof volumeStatus>;

export const volumeOperations = {
  "GET /weft/volumes": {
    summary: "List the local volumes of services",
    query: z.object({ size: z.boolean().optional().describe("Measure their sizes, with a 20-second timeout.") }),
    response: z.array(volumeStatus),
  },
  "POST /weft/volumes/use": {
    summary: "Choose which node's copy of a volume to use",
    body: useVolumeBody,
    response: z.array(volumeStatus),
  },
  "POST /weft/volumes/move": {
    summary: "Move a volume and its services to another node",
    body: moveVolumeBody,
    response: z.object({
      move: volumeMove
        .nullable()
        .describe("Null if the volume is already on that node. Any move away from it is cancelled."),
    }),
  },
  "POST /weft/volumes/start-empty": {
    summary: "Let waiting tasks start with an empty volume",
    body: volumeBody,
    response: z.array(volumeStatus),
  },
  "POST /weft/volumes/accept": {
    summary: "Start a service that waits for data which was not backed up",
    body: acceptDataBody,
    response: z.object({ sources: z.array(z.string()).describe("The volumes and paths for which it has waited.") }),
  },
  "GET /weft/drains": {
    summary: "Show how far each node with the availability `drain` has got",
    response: z.array(nodeDrain),
  },
  "POST /weft/drain": {
    summary: "Drain a node, and stream the progress until its tasks and kept volumes have left",
    body: drainBody,
    stream: "lines",
    response: drainStatus,
  },
} satisfies Operations;
