import { decodeBody } from "../../../lib/api/go-json.ts";
import { Secret } from "../../../lib/base/secret.ts";
import { addReceiverBody, nameBody, testReceiverBody } from "../../../server/api/contract/bodies.ts";
import type { Route } from "../../../server/api/modules.ts";
import { jsonRoute } from "../../../lib/api/contract-routes.ts";

/** Weft's own API for `weft notify`. */
export const weftNotificationRoutes: readonly Route[] = [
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
