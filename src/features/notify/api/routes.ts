import { nameBody } from "../../../lib/api/bodies.ts";
import type { RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { Secret } from "../../../lib/base/secret.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import type { Notifications } from "../notifications.ts";
import { addReceiverBody, testReceiverBody } from "./bodies.ts";
import type { notificationOperations } from "./contract.ts";

type Modules = RouteModules & { readonly notifications: Notifications };
const { jsonRoute } = contractRoutes<typeof notificationOperations, Modules>();

/** Weft's own API for `weft notify`. */
export const notificationRoutes: readonly RouteFor<Modules>[] = [
  jsonRoute("GET /weft/notifications", async (call, { notifications }) => ({
    receivers: await notifications.list(call.gone),
    warnings: [],
  })),
  jsonRoute("POST /weft/notifications", async (call, { notifications }) => {
    const { url, name, format } = decodeBody(addReceiverBody, await call.json(), "receiver");
    const receiver = await notifications.add({ url: new Secret(url), name, format }, call.gone);
    return { receiver, warnings: [] };
  }),
  jsonRoute("POST /weft/notifications/remove", async (call, { notifications }) => {
    const { name } = decodeBody(nameBody, await call.json(), "receiver");
    await notifications.remove(name, call.gone);
    return { name };
  }),
  jsonRoute("POST /weft/notifications/test", async (call, { notifications }) => {
    const { name } = decodeBody(testReceiverBody, await call.json(), "receiver");
    return await notifications.test(name, call.gone);
  }),
];
