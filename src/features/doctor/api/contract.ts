import * as z from "zod";
import type { Operations } from "../../../lib/api/schema.ts";
import { doctorReport, networkReport, pathReport, serviceReport } from "../reports/mod.ts";

export type {
  Check,
  DoctorReport,
  ExaminedNode,
  Finding,
  NetworkDoctorReport,
  Note,
  PathReport,
  ServiceDoctorReport,
} from "../reports/mod.ts";

export const doctorOperations = {
  "GET /weft/doctor": {
    summary: "Diagnose problems on this host, or on all nodes",
    query: z.object({
      check: z.array(z.string()).optional().describe("Run only these checks. Repeat the parameter for each."),
      allNodes: z
        .boolean()
        .optional()
        .describe("On a manager: add the findings of all other nodes and of the links between them, each cause once."),
      quick: z
        .boolean()
        .optional()
        .describe(
          "With `allNodes`, for callers that look regularly: the other nodes send no test packets and search no files.",
        ),
      measure: z
        .boolean()
        .optional()
        .describe("With `false`, calls are not measured for two seconds. Only what the nodes have watched counts."),
    }),
    response: doctorReport,
  },
  "GET /weft/doctor/production": {
    summary: "List unmet items of the production checklist",
    response: doctorReport,
  },
  "GET /weft/doctor/service": {
    summary: "On a manager: test all tasks of a service, and its published ports and routes at every host",
    query: z.object({
      service: z.string().describe("The name or ID of the service."),
      port: z.number().optional().describe("Test only this TCP port: a published one, or one of the tasks."),
    }),
    response: serviceReport,
  },
  "GET /weft/doctor/network": {
    summary: "Compare a network's kernel state with the records, and check the links between its hosts",
    query: z.object({ network: z.string().describe("The name or ID of the network.") }),
    response: networkReport,
  },
  "GET /weft/doctor/path": {
    summary: "Diagnose why a container cannot reach another, or an outside server",
    query: z.object({
      from: z.string().describe("The source container, task or service."),
      to: z
        .string()
        .describe(
          "The destination, or an outside server as `HOST:PORT`. For a service, up to 16 of its tasks are tested.",
        ),
      port: z.number().optional().describe("Test only this TCP port."),
      allCallers: z
        .boolean()
        .optional()
        .describe(
          "If the source is a service, test from each of its tasks instead of one. Also measure the calls between the two.",
        ),
    }),
    response: pathReport,
  },
} satisfies Operations;
