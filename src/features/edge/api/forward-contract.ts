import * as z from "zod";
import { namedObject, type Operations } from "../../../lib/api/schema.ts";

const forwardTarget = namedObject("ForwardTarget", {
  id: z.string().describe("The container's ID."),
  name: z.string().describe("Its name."),
  nodeId: z.string().describe("The ID of its node."),
  hostname: z.string().describe("The name of that node."),
});

const targetQuery = z.object({ target: z.string().describe("A service or container.") });

export const forwardOperations = {
  "GET /weft/forward": {
    summary: "Find the container to which connections would be forwarded",
    query: targetQuery,
    response: forwardTarget,
  },
  "POST /weft/forward": {
    summary: "Open a TCP connection to a container",
    query: targetQuery.extend({ port: z.number().describe("The container's TCP port.") }),
    stream: "connection",
  },
} satisfies Operations;
