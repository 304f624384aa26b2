import * as z from "zod";
import type { Operations } from "../../../lib/api/schema.ts";
import { deployPlanBody } from "./bodies.ts";

export const deployCheckOperations = {
  "POST /weft/deploy/check": {
    summary: "Check changes of services without making them",
    body: deployPlanBody,
    response: z.object({
      refusals: z
        .array(
          z.object({
            service: z.string().describe("The service's name."),
            reason: z.string().describe("The error that the change would get."),
          }),
        )
        .describe("The changes that the manager would refuse."),
      updateNotes: z
        .array(
          z.object({
            service: z.string().describe("The service's name."),
            text: z.string().describe("In human-readable form."),
            isWarning: z.boolean().describe("Whether it is shown as a warning."),
          }),
        )
        .optional()
        .describe("What visitors meet when the tasks are replaced."),
      networkProblems: z
        .array(
          z.object({
            network: z.string().describe("The network's name."),
            text: z.string().describe("In human-readable form."),
            isRefusal: z.boolean().describe("Whether the network would be refused."),
          }),
        )
        .optional()
        .describe("Settings that are refused or have no effect, each once."),
      portWarnings: z
        .array(
          z.object({
            service: z.string().describe("The service's name."),
            text: z.string().describe("In human-readable form."),
          }),
        )
        .optional()
        .describe("Ports that may be open at more or fewer addresses than meant."),
    }),
  },
} satisfies Operations;
