import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { loginBody, logoutBody } from "./bodies.ts";

const registryLogin = namedObject("RegistryLogin", {
  registry: z.string().describe("The registry, or a path in it."),
  username: z.string().describe("The user at the registry."),
  updatedAt: z.string().describe("When it was stored, in RFC 3339."),
});
export type RegistryLogin = JsonOf<typeof registryLogin>;

export const registryOperations = {
  "GET /weft/registries": { summary: "List stored registry credentials", response: z.array(registryLogin) },
  "POST /weft/registries": {
    summary: "Verify and store registry credentials",
    body: loginBody,
    response: z.object({ server: z.string().describe("The registry for which they are stored.") }),
  },
  "POST /weft/registries/remove": {
    summary: "Delete registry credentials",
    body: logoutBody,
    response: z.object({ server: z.string().describe("The registry whose credentials were deleted.") }),
  },
} satisfies Operations;
