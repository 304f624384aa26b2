import type { Route } from "../modules.ts";
import { encryptionResponse } from "../shapes/encryption.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft doctor encryption` and `weft rotate-keys`. */
export const weftEncryptionRoutes: readonly Route[] = [
  jsonRoute("GET /weft/encryption", async (_call, { networks, clock }) =>
    encryptionResponse(await networks.encryption(), clock.wall().getTime()),
  ),
  jsonRoute("POST /weft/rotate-keys", async (_call, { swarm }) => await swarm.rotateNetworkKeys()),
];
