import * as z from "zod";
import { EngineError } from "../../base/errors.ts";
import { Secret } from "../../base/secret.ts";
import { type Call, json, type Reply, type Route } from "../call.ts";
import type { ApiModules } from "../modules.ts";
import { decodeBody } from "../parse/go-json.ts";

/** Weft's own API for `weft secret update` and `weft config update`: new data under the old name. */
export const weftDataRoutes: readonly Route[] = (["secret", "config"] as const).map((kind) => ({
  method: "POST",
  path: `/weft/${kind}s/{id}/data`,
  handle: (call, modules) => putVersion(kind, call, modules),
}));

const dataBody = z.object({ data: z.string() });

async function putVersion(kind: "secret" | "config", call: Call, { swarm }: ApiModules): Promise<Reply> {
  const control = swarm.control();
  const { data } = decodeBody(dataBody, await call.json(), `${kind} data`);
  const bytes = Buffer.from(data, "base64");
  if (bytes.toString("base64") !== data) throw new EngineError("invalid", `${kind} data is not base64`);
  return json(await control.putVersion(kind, call.params["id"] ?? "", new Secret(bytes)));
}
