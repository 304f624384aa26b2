import { json, type Route } from "../call.ts";
import { encryptionResponse } from "../shapes/encryption.ts";

/** Weft's own API for `weft doctor encryption` and `weft rotate-keys`. */
export const weftEncryptionRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/weft/encryption",
    handle: async (_call, { networks, clock }) =>
      json(encryptionResponse(await networks.encryption(), clock.wall().getTime())),
  },
  {
    method: "POST",
    path: "/weft/rotate-keys",
    handle: async (_call, { swarm }) => json(await swarm.rotateNetworkKeys()),
  },
];
