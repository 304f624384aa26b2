import type { Call } from "../../../lib/api/call.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { Secret } from "../../../lib/base/secret.ts";
import { dataBody } from "../contract/bodies.ts";
import type { ApiModules, Route } from "../modules.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft secret update` and `weft config update`: new data under the old name. */
export const weftDataRoutes: readonly Route[] = (["secret", "config"] as const).map((kind) =>
  jsonRoute(`POST /weft/${kind}s/{id}/data`, (call, modules) => putVersion(kind, call, modules)),
);

async function putVersion(kind: "secret" | "config", call: Call, { swarm }: ApiModules) {
  const control = swarm.control();
  const { data } = decodeBody(dataBody, await call.json(), `${kind} data`);
  const bytes = Buffer.from(data, "base64");
  if (bytes.toString("base64") !== data) throw new EngineError("invalid", `${kind} data is not base64`);
  return await control.putVersion(kind, call.params["id"] ?? "", new Secret(bytes));
}
