import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";

const transferRate = namedObject("TransferRate", {
  bitsPerSecond: z.number().nullable().describe("The payload of one TCP connection; null if it was not measured."),
  problem: z.string().nullable().describe("Why it was not measured, and what to do."),
});

const throughputReport = namedObject("ThroughputReport", {
  from: z.string().describe("The name of the node that has sent, and `to` of the one that has received."),
  to: z.string().describe("The name of the node that has received."),
  network: z.string().describe("The overlay that was measured."),
  plain: transferRate.describe("Between the hosts' own addresses."),
  overlay: transferRate.describe("Through that overlay."),
  isDirect: z.boolean().describe("Whether the overlay sends TCP between these nodes without VXLAN."),
  advice: z.string().nullable().describe("Set if the overlay is slow, or if the sender's card may make it slow."),
});
export type ThroughputReport = JsonOf<typeof throughputReport>;

export const throughputOperations = {
  "POST /weft/throughput": {
    summary: "Measure the throughput from one node to another",
    query: z.object({
      from: z.string().describe("A node's name or ID, like `to`."),
      to: z.string().describe("The name or ID of the node that receives."),
      network: z.string().optional().describe("An overlay with a container on both nodes. The default is ingress."),
      seconds: z.number().optional().describe("The length of each of the two transfers: 1 to 30, by default 3."),
      port: z.number().optional().describe("The TCP port at `from` for the plain transfer, by default 7947."),
    }),
    response: throughputReport,
  },
} satisfies Operations;
