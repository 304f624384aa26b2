import * as z from "zod";
import { EngineError } from "../../base/errors.ts";
import { Secret } from "../../base/secret.ts";
import { type Call, json, type Reply, type Route } from "../call.ts";
import type { ApiModules } from "../modules.ts";
import { decodeBody } from "../parse/go-json.ts";

/** Weft's own API for `weft registry`: the swarm's registry logins for services' tasks. */
export const weftRegistryRoutes: readonly Route[] = [
  { method: "GET", path: "/weft/registries", handle: list },
  { method: "POST", path: "/weft/registries", handle: logIn },
  { method: "POST", path: "/weft/registries/remove", handle: remove },
];

const loginBody = z.object({ server: z.string(), username: z.string(), password: z.string() });
const serverBody = z.object({ server: z.string() });

async function list(_call: Call, { swarm }: ApiModules): Promise<Reply> {
  const logins = await swarm.control().registries();
  return json(logins.map(({ updatedAt, ...login }) => ({ ...login, updatedAt: updatedAt.toISOString() })));
}

/** Stores the login only if the registry accepts it. */
async function logIn(call: Call, { swarm, images }: ApiModules): Promise<Reply> {
  const control = swarm.control();
  const { server, username, password } = decodeBody(loginBody, await call.json(), "registry login");
  if (username === "" || password === "") throw new EngineError("invalid", "username and password must not be empty");
  const { identityToken } = await images.logIn(
    { username, password, identityToken: "", serverAddress: server },
    call.gone,
  );
  const auth = { username, password, serveraddress: server };
  const kept = identityToken === "" ? auth : { username, identitytoken: identityToken, serveraddress: server };
  await control.saveRegistry(server, new Secret(JSON.stringify(kept)));
  return json({ server });
}

async function remove(call: Call, { swarm }: ApiModules): Promise<Reply> {
  const { server } = decodeBody(serverBody, await call.json(), "registry");
  await swarm.control().removeRegistry(server);
  return json({ server });
}
