import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { addAddressBody, addressProgramBody, removeAddressBody } from "./bodies.ts";

const addressStatus = namedObject("AddressStatus", {
  address: z.string().describe("The floating IPv4 or IPv6 address."),
  link: z.string().optional().describe("The interface for the address. Defaults to the one whose subnet contains it."),
  program: z
    .string()
    .optional()
    .describe(
      "The program that a node runs when it acquires the address. Only nodes that have it can hold the address.",
    ),
  holder: z.string().nullable().describe("Null if no node holds it, or one is still running its program."),
  standby: z.array(z.string()).describe("The nodes that it can fail over to."),
  unable: z
    .array(z.object({ node: z.string().describe("Its host name."), reason: z.string().describe("Why it cannot.") }))
    .describe("The nodes that cannot hold it."),
});
export type AddressStatus = JsonOf<typeof addressStatus>;

export const addressOperations = {
  "GET /weft/addresses": { summary: "List the floating addresses", response: z.array(addressStatus) },
  "POST /weft/addresses": {
    summary: "Add a floating address",
    body: addAddressBody,
    response: addressStatus.extend({ warnings: z.array(z.string()).describe("Remarks for the user.") }),
  },
  "POST /weft/addresses/remove": {
    summary: "Remove a floating address",
    body: removeAddressBody,
    response: z.object({}),
  },
  "GET /weft/http/addresses": {
    summary: "List the public addresses of the working HTTP proxies",
    response: z.object({
      program: z.string().describe("The leader runs it when they change. Empty for none."),
      nodes: z
        .array(
          z.object({
            node: z.string().describe("Its host name."),
            addresses: z.array(z.string()).describe("Its public IPv4 and IPv6 addresses."),
            problem: z.string().describe("Why its IPv4 address, or any, is unknown."),
          }),
        )
        .describe("The nodes with a working proxy."),
    }),
  },
  "POST /weft/http/addresses": {
    summary: "Run a program with these addresses, now and whenever they change",
    body: addressProgramBody,
    response: z.object({}),
  },
} satisfies Operations;
