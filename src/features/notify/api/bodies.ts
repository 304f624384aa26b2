import * as z from "zod";

export const addReceiverBody = z.object({
  url: z.string().describe("It is stored as a secret, and is in no response."),
  name: z.string().optional().describe("The default is the format."),
  format: z
    .string()
    .optional()
    .describe("`webhook`, `ntfy`, `slack`, `discord` or `heartbeat`. By default the URL decides."),
});
export const testReceiverBody = z.object({
  name: z.string().optional().describe("Without it, all receivers get one."),
});
