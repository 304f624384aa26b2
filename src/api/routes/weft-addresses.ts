import * as z from "zod";
import { json, type Route } from "../call.ts";
import { decodeBody } from "../parse/go-json.ts";

const addBody = z.object({ address: z.string(), link: z.string().optional(), program: z.string().optional() });
const removeBody = z.object({ address: z.string() });

/** Weft's own API for `weft address`. Every node lists the addresses; only managers change them. */
export const weftAddressRoutes: readonly Route[] = [
  { method: "GET", path: "/weft/addresses", handle: async (_call, { edge }) => json(edge.addresses.list()) },
  {
    method: "POST",
    path: "/weft/addresses",
    handle: async (call, { edge }) =>
      json(await edge.addresses.add(decodeBody(addBody, await call.json(), "address"), call.signal)),
  },
  {
    method: "POST",
    path: "/weft/addresses/remove",
    handle: async (call, { edge }) => {
      await edge.addresses.remove(decodeBody(removeBody, await call.json(), "address").address);
      return json({});
    },
  },
];
