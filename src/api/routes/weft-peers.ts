import * as z from "zod";
import { json, type Route } from "../call.ts";
import { decodeBody } from "../parse/go-json.ts";

const addBody = z.object({
  name: z.string(),
  publicKey: z.string(),
  networks: z.array(z.string().min(1)).min(1).max(100),
  via: z.array(z.object({ node: z.string().min(1), host: z.string().optional() })).default([]),
  port: z.int().min(1).max(65535).optional(),
  range: z.string().optional(),
});
const removeBody = z.object({ name: z.string() });

/** Weft's own API for `weft peer`. Only managers serve it. */
export const weftPeerRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/weft/peers",
    handle: async (call, { swarm, edge }) => {
      await swarm.checkRecords(call.gone);
      return json(await edge.peers.list(call.gone));
    },
  },
  {
    method: "POST",
    path: "/weft/peers",
    handle: async (call, { edge }) =>
      json(await edge.peers.add(decodeBody(addBody, await call.json(), "peer"), call.signal)),
  },
  {
    method: "POST",
    path: "/weft/peers/remove",
    handle: async (call, { edge }) => {
      const { name } = decodeBody(removeBody, await call.json(), "peer");
      return json({ unconfirmed: await edge.peers.remove(name, call.signal) });
    },
  },
];
