import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Route } from "../modules.ts";

/** Answers for requests that the CLI sends beside others, and refusals for features that Weft does not have. */
export const unsupportedRoutes: readonly Route[] = [
  { method: "GET", path: "/plugins", handle: () => json([]) },
  { method: "GET", path: "/plugins/{name...}/json", handle: noPlugin },
  ...refuse("checkpoints of running containers", [
    "GET /containers/{id}/checkpoints",
    "POST /containers/{id}/checkpoints",
    "DELETE /containers/{id}/checkpoints/{checkpoint}",
  ]),
  ...refuse("managed plugins; start network and IPAM plugins yourself, and weftd finds their sockets", [
    "POST /plugins/pull",
    "POST /plugins/create",
    "GET /plugins/privileges",
    ...["enable", "disable", "set", "push", "upgrade"].map((action) => `POST /plugins/{name...}/${action}`),
    "DELETE /plugins/{name...}",
  ]),
  ...refuse("attaching by websocket", ["GET /containers/{id}/attach/ws"]),
  ...refuse("cluster volumes", ["PUT /volumes/{name}"]),
];

function noPlugin(call: Call): Reply {
  throw new EngineError("not-found", `plugin ${JSON.stringify(call.params["name"])} not found`);
}

function refuse(what: string, endpoints: readonly string[]): readonly Route[] {
  return endpoints.map((endpoint) => {
    const [method, path] = endpoint.split(" ") as [Route["method"], string];

    const handle = (): Reply => {
      throw new EngineError("unsupported", `not supported by this version of weftd: ${what}`);
    };
    return { method, path, handle };
  });
}
