import * as z from "zod";
import type { Operations } from "../../../lib/api/schema.ts";

/** The last frame of a capture. docs/protocols/node-calls.md describes the others. */
export interface CaptureSummary {
  /** The packets that fit the filter, but were not read in time. */
  readonly droppedPackets: number;
  /** Whether the capture has ended because the container did. */
  readonly hasContainerStopped: boolean;
}

export const captureOperations = {
  "POST /weft/containers/{id}/capture": {
    summary: "Capture the packets of a container, or of a task on any node, until the client's input ends",
    query: z.object({
      filter: z.string().optional().describe("A filter as for tcpdump."),
      pcap: z.boolean().optional().describe("Send a pcap file instead of tcpdump's lines."),
      wire: z.boolean().optional().describe("Capture its VXLAN packets on the host instead. It takes no filter."),
      privileged: z.boolean().optional().describe("Needed for a container without `NET_RAW`."),
    }),
    stream: "connection",
  },
} satisfies Operations;
