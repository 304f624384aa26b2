import * as z from "zod";
import { type JsonOf, missingNode, namedObject, type Operations } from "../../../../lib/api/schema.ts";

const flowEnd = namedObject("FlowEnd", {
  kind: z
    .enum(["address", "client", "container", "domain", "host", "many", "service"])
    .describe(
      "`client` is a source that is not a container, `domain` a name that a container resolved, and `many` all peers that did not fit in the log.",
    ),
  name: z.string().describe("Its name or address."),
  stack: z.string().optional().describe("The stack or Compose project, and the service's name in it."),
  service: z.string().optional().describe("The service's name in that stack."),
  addressClass: z
    .enum(["host", "private", "internet", "special"])
    .optional()
    .describe("Set for a destination outside the source's networks."),
  aliases: z.array(z.string()).optional().describe("Other names that the source resolved to the same address."),
  mayHaveName: z
    .boolean()
    .optional()
    .describe("Set for an address if some of the source's DNS lookups were not recorded."),
});
export type FlowEnd = JsonOf<typeof flowEnd>;

export const flow = namedObject("Flow", {
  from: flowEnd,
  to: flowEnd,
  protocol: z
    .string()
    .describe("`tcp`, `udp`, `sctp`, `icmp` or a number; `dns` for a lookup; empty if the row combines several."),
  port: z.number().describe("0 if there is none."),
  side: z
    .enum(["clients", "from", "to"])
    .describe("The label that decided the verdict: `weft.allow.to`, `.from` or `.clients`."),
  verdict: z
    .enum(["allowed", "audited", "refused", "unknown"])
    .describe("`unknown` marks connections whose records were dropped."),
  connections: z.number().describe("New connections; an estimate on networks with more than 100 a second."),
  firstSeenMs: z.number().describe("Milliseconds since 1970, like `lastSeenMs`."),
  lastSeenMs: z.number().describe("Milliseconds since 1970."),
  needsNoRule: z.boolean().optional().describe("Set if no rule is suggested for it, as for probes of `weft doctor`."),
});
export type Flow = JsonOf<typeof flow>;

const flowsReport = namedObject("FlowsReport", {
  flows: z.array(flow),
  missingNodes: z.array(missingNode).describe("The nodes whose flows are not included."),
});
export type FlowsReport = JsonOf<typeof flowsReport>;

export const flowsOperations = {
  "GET /weft/flows": {
    summary: "List allowed and denied connections",
    query: z.object({
      name: z.string().optional().describe("A service, container, stack or external host."),
      since: z.string().optional().describe("Only flows seen since this time: RFC 3339 or Unix time."),
      refused: z.boolean().optional().describe("Only denied flows, including those that audit mode let through."),
      follow: z.boolean().optional().describe("Stream new flows, one report per line."),
    }),
    response: flowsReport,
  },
} satisfies Operations;
