import * as z from "zod";
import { type JsonOf, missingNode, namedObject, type Operations } from "../../../lib/api/schema.ts";

const name = z.string().describe("Printable ASCII. Other bytes are written as `\\DDD`, in decimal.");

const failedLookup = namedObject("FailedLookup", {
  service: z.string().describe("The service that has asked."),
  name,
  count: z.number().describe("Failed queries for IPv4 addresses. It can be too low after a flood of other names."),
  answered: z.number().describe("The queries that got an address since the first failure, on `nodes`."),
  lastMinute: z
    .object({ failed: z.number().describe("Like `count`."), answered: z.number().describe("Like `answered`.") })
    .describe("The queries of the last minute."),
  status: z.string().describe("The last failure's response code, such as `NXDOMAIN`, or `NODATA` for an empty answer."),
  firstSeenMs: z.number().describe("Milliseconds since 1970, like `lastSeenMs`."),
  lastSeenMs: z.number().describe("Milliseconds since 1970."),
  nodes: z.array(z.string()).describe("The nodes on which it has failed."),
  isCurrent: z.boolean().describe("False if only tasks with earlier settings have asked last."),
  hint: z
    .object({
      kind: z
        .enum(["similar", "other-network", "no-task"])
        .describe("A service has a similar name, has this one on another network, or has no healthy task."),
      name: z.string().describe("The similar name, or else that of the service."),
      network: z.string().describe("The overlay on which that name exists."),
    })
    .nullable()
    .describe("The likely cause; null if other services' names show none."),
});

const lookupsReport = namedObject("LookupsReport", {
  failures: z.array(failedLookup).describe("Those with a hint come first, and then the most frequent."),
  missingNodes: z.array(missingNode).describe("The nodes whose lookups are not included."),
});
export type LookupsReport = JsonOf<typeof lookupsReport>;

const dnsQuery = namedObject("DnsQuery", {
  timeMs: z.number().describe("Milliseconds since 1970, by the node's clock."),
  task: z.string().describe("The name of the task's container."),
  type: z.string().describe("Such as `A`, `AAAA` or `PTR`."),
  name,
  status: z.string().describe("The response code, such as `NOERROR`, `NXDOMAIN` or `SERVFAIL`."),
  records: z.number().describe("The number of records in the answer."),
  addresses: z.array(z.string()).describe("The first eight addresses among them."),
  tookMs: z.number().optional().describe("How long the task has waited."),
});
export type DnsQuery = JsonOf<typeof dnsQuery>;

const dnsQueries = namedObject("DnsQueries", {
  node: z.string().describe("The host name of the node that has answered them."),
  queries: z.array(dnsQuery).describe("Empty in a node's first line, which means that it listens."),
  dropped: z.number().describe("The number of further queries that the node has left out."),
  error: z.string().nullable().describe("Why the node's queries are missing, until its next line."),
});
export type DnsQueries = JsonOf<typeof dnsQueries>;

export const lookupOperations = {
  "GET /weft/lookups": {
    summary: "List the DNS names that services did not get",
    query: z.object({ service: z.string().optional().describe("Its name or ID. By default all services.") }),
    response: lookupsReport,
  },
  "GET /weft/lookups/live": {
    summary: "Follow the DNS queries of a service",
    query: z.object({ service: z.string().describe("Its name or ID.") }),
    response: dnsQueries,
    stream: "lines",
  },
} satisfies Operations;
