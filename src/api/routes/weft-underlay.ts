import * as z from "zod";
import { json, type Route } from "../call.ts";
import { decodeBody } from "../parse/go-json.ts";

const port = z.int().min(1).max(65535);
const requestBody = z.object({
  subnet: z.string().optional(),
  port: port.optional(),
  fallbackPort: port.or(z.literal(0)).optional(),
  allowsPartial: z.boolean().optional(),
});

/** Weft's own API for `weft underlay`. */
export const weftUnderlayRoutes: readonly Route[] = [
  { method: "GET", path: "/weft/underlay", handle: async (_call, { swarm }) => json(await swarm.underlay.status()) },
  {
    method: "POST",
    path: "/weft/underlay/enable",
    handle: async (call, { swarm }) => {
      await swarm.underlay.enable(decodeBody(requestBody, await call.json(), "underlay settings"));
      return json({});
    },
  },
  {
    method: "POST",
    path: "/weft/underlay/disable",
    handle: async (_call, { swarm }) => {
      await swarm.underlay.disable();
      return json({});
    },
  },
];
