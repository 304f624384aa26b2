import * as z from "zod";
import { loginBody, logoutBody } from "./bodies.ts";
import { type JsonOf, namedObject, type Operations } from "./schema.ts";

const registryLogin = namedObject("RegistryLogin", {
  registry: z.string(),
  username: z.string(),
  updatedAt: z.string(),
});
export type RegistryLogin = JsonOf<typeof registryLogin>;

export const registryOperations = {
  "GET /weft/registries": { summary: "List the stored registry logins", response: z.array(registryLogin) },
  "POST /weft/registries": {
    summary: "Check a registry login and store it",
    body: loginBody,
    response: z.object({ server: z.string() }),
  },
  "POST /weft/registries/remove": {
    summary: "Delete a registry login",
    body: logoutBody,
    response: z.object({ server: z.string() }),
  },
} satisfies Operations;
