import * as z from "zod";
import { invalid } from "../../../lib/base/errors.ts";
import { readmitBody } from "../contract/bodies.ts";
import type { Route } from "../modules.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft readmit`. */
export const weftReadmitRoutes: readonly Route[] = [
  jsonRoute("POST /weft/readmit", async (call, { swarm }) => {
    const parsed = readmitBody.safeParse(await call.json());
    if (!parsed.success) throw invalid(`invalid request to readmit a node: ${z.prettifyError(parsed.error)}`);
    const { id } = await swarm.findNode(parsed.data.node);
    return { isReady: await swarm.readmitNode(id, call.gone) };
  }),
];
