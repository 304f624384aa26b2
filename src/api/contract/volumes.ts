import * as z from "zod";
import { useVolumeBody, volumeBody } from "./bodies.ts";
import { type JsonOf, namedObject, type Operations } from "./schema.ts";

const volumeStatus = namedObject("VolumeStatus", {
  name: z.string(),
  service: z.string(),
  node: z.string().nullable().describe("The node with the service's data; null if the next task chooses it."),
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
  "GET /weft/volumes": { summary: "List the local volumes of services", response: z.array(volumeStatus) },
  "POST /weft/volumes/use": {
    summary: "Choose the node whose copy of a volume has the data",
    body: useVolumeBody,
    response: z.array(volumeStatus),
  },
  "POST /weft/volumes/start-empty": {
    summary: "Let waiting tasks start with an empty volume",
    body: volumeBody,
    response: z.array(volumeStatus),
  },
} satisfies Operations;
