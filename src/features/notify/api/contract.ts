import * as z from "zod";
import { nameBody } from "../../../lib/api/bodies.ts";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { addReceiverBody, testReceiverBody } from "./bodies.ts";

const receiver = namedObject("NotificationReceiver", {
  name: z.string().describe("The receiver's name."),
  format: z.string().describe("`webhook`, `ntfy`, `slack`, `discord` or `heartbeat`."),
  openProblems: z.number().describe("The number of problems whose start it has got, and whose end it has not."),
  error: z.string().describe("Why the leader's last attempt has failed; empty if it has not."),
});
export type NotificationReceiver = JsonOf<typeof receiver>;

const warnings = z.array(z.string()).describe("Always empty.");

export const notificationOperations = {
  "GET /weft/notifications": {
    summary: "List the receivers of notifications, without their URLs",
    response: z.object({ receivers: z.array(receiver), warnings }),
  },
  "POST /weft/notifications": {
    summary: "Add a receiver of notifications",
    body: addReceiverBody,
    response: z.object({ receiver, warnings }),
  },
  "POST /weft/notifications/remove": {
    summary: "Remove a receiver of notifications",
    body: nameBody,
    response: z.object({ name: z.string().describe("The receiver that was removed.") }),
  },
  "POST /weft/notifications/test": {
    summary: "Send a test message from this manager",
    body: testReceiverBody,
    response: z.array(
      z.object({
        name: z.string().describe("The receiver's name."),
        error: z.string().describe("Empty if the receiver has accepted the message."),
      }),
    ),
  },
} satisfies Operations;
