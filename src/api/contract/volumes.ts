import * as z from "zod";
import { moveVolumeBody, useVolumeBody, volumeBody } from "./bodies.ts";
import { type JsonOf, namedObject, type Operations } from "./schema.ts";

const volumeMove = namedObject("VolumeMove", {
  volumes: z.array(z.string()).describe("The volumes that move together."),
  from: z.string(),
  to: z.string().nullable().describe("Null if a drain has found no node."),
  phase: z
    .enum(["copying", "failed", "moved", "stopped"])
    .describe("The services run while it is `copying`, and are `stopped` for the last changes."),
  isDrain: z.boolean().describe("Whether a drain has begun it."),
  error: z.string().describe("Why it has `failed`. After it has `moved`, why the old copies are not set aside yet."),
  oldCopies: z.array(z.string()).describe("The names that the volumes were given on the node that they have left."),
});
export type VolumeMove = JsonOf<typeof volumeMove>;

const volumeStatus = namedObject("VolumeStatus", {
  name: z.string(),
  service: z.string(),
  node: z.string().nullable().describe("The node with the service's data; null if the next task chooses it."),
  nodeId: z.string().nullable(),
  sizeBytes: z.number().nullable().optional().describe("On disk. Only with `size`; null if the node cannot tell."),
  move: volumeMove.nullable().describe("The last move to or from that node."),
  taskNode: z.string().nullable(),
  otherCopies: z.array(z.string()).describe("The other nodes that have a volume of this name."),
  state: z
    .enum(["displaced", "in use", "pending", "unused", "waiting"])
    .describe(
      "The task is `waiting` for the node with its data, `pending` for any other reason, or `displaced` to another node.",
    ),
  reason: z.string().describe("The task's message in one of these three states."),
});
export type VolumeStatus = JsonOf<typeof volumeStatus>;

export const volumeOperations = {
  "GET /weft/volumes": {
    summary: "List the local volumes of services",
    query: z.object({ size: z.boolean().optional().describe("Have the nodes measure them, for at most 20 seconds.") }),
    response: z.array(volumeStatus),
  },
  "POST /weft/volumes/use": {
    summary: "Choose the node whose copy of a volume has the data",
    body: useVolumeBody,
    response: z.array(volumeStatus),
  },
  "POST /weft/volumes/move": {
    summary: "Move a volume and its services to another node",
    body: moveVolumeBody,
    response: z.object({
      move: volumeMove
        .nullable()
        .describe("Null if the volume is on that node. A move away from it is then cancelled."),
    }),
  },
  "POST /weft/volumes/start-empty": {
    summary: "Let waiting tasks start with an empty volume",
    body: volumeBody,
    response: z.array(volumeStatus),
  },
} satisfies Operations;
