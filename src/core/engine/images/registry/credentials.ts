import * as z from "zod";
import { parseJson } from "../../../../lib/base/json.ts";
import { text, withFieldNames } from "../../../../lib/wire/json/go-fields.ts";
import type { RegistryAuth } from "../../engine.ts";

/** The credentials for a registry, as clients send them. */
export const authBody = z.object({
  username: text,
  password: text,
  /** `user:password` in base64, as in the client's config.json. */
  auth: text,
  serveraddress: text,
  identitytoken: text,
  registrytoken: text,
});

/** Parses `X-Registry-Auth`, which is JSON in base64url. compat: invalid values count as no credentials. */
export function parseRegistryAuth(header: string | readonly string[] | undefined): RegistryAuth | undefined {
  if (typeof header !== "string" || header === "") return undefined;
  const value = parseJson(Buffer.from(header, "base64url").toString("utf8"));
  if (value === undefined) return undefined;
  const { data } = authBody.safeParse(withFieldNames(authBody, value));
  if (data === undefined) return undefined;
  const [user = "", secret = ""] = Buffer.from(data.auth, "base64").toString().split(/:(.*)/s);
  const credentials = {
    username: data.username || user,
    password: data.password || secret,
    identityToken: data.identitytoken,
    registryToken: data.registrytoken,
  };
  if (Object.values(credentials).every((part) => part === "")) return undefined;
  return { ...credentials, serverAddress: data.serveraddress };
}
