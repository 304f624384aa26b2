import type { Call } from "../../../lib/api/call.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { Secret } from "../../../lib/base/secret.ts";
import { loginBody, logoutBody } from "../contract/bodies.ts";
import type { ApiModules, Route } from "../modules.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft registry`: the swarm's registry logins for services' tasks. */
export const weftRegistryRoutes: readonly Route[] = [
  jsonRoute("GET /weft/registries", list),
  jsonRoute("POST /weft/registries", logIn),
  jsonRoute("POST /weft/registries/remove", remove),
];

async function list(call: Call, { swarm }: ApiModules) {
  await swarm.checkRecords(call.gone);
  const logins = await swarm.control().registries();
  return logins.map(({ updatedAt, ...login }) => ({ ...login, updatedAt: updatedAt.toISOString() }));
}

/** Stores the login only if the registry accepts it. */
async function logIn(call: Call, { swarm, images }: ApiModules) {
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
  return { server };
}

async function remove(call: Call, { swarm }: ApiModules) {
  const { server } = decodeBody(logoutBody, await call.json(), "registry");
  await swarm.control().removeRegistry(server);
  return { server };
}
