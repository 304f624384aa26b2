import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { rebalanceBody } from "./bodies.ts";

const rebalanceMove = namedObject("RebalanceMove", {
  service: z.string().describe("The service's name."),
  slot: z.number().describe("The replica's number."),
  from: z.string().describe("The node's host name."),
  to: z.string().describe("The host name of the node that gets it."),
  order: z.enum(["start-first", "stop-first"]).describe("Whether its successor starts before it stops."),
  why: z.string().describe("Why it moves, in human-readable form."),
});

const rebalanceReport = namedObject("RebalanceReport", {
  moves: z.array(rebalanceMove),
  skipped: z.array(z.object({ service: z.string(), why: z.string() })).describe("Services that are left unchanged."),
});
export type RebalanceReport = JsonOf<typeof rebalanceReport>;

export const rebalanceOperations = {
  "POST /weft/rebalance": {
    summary: "Rebalance service tasks across nodes",
    body: rebalanceBody,
    response: rebalanceReport,
  },
} satisfies Operations;
