import * as z from "zod";
import type { Call, Route } from "../call.ts";
import { useVolumeBody, volumeBody } from "../contract/bodies.ts";
import { invalid } from "../errors.ts";
import type { ApiModules } from "../modules.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft volume`. A change responds with the volume's entries of the list. */
export const weftVolumeRoutes: readonly Route[] = [
  jsonRoute("GET /weft/volumes", async (_call, { swarm }) => await swarm.control().volumes()),
  jsonRoute("POST /weft/volumes/use", rebinding(useVolumeBody)),
  jsonRoute("POST /weft/volumes/start-empty", rebinding(volumeBody)),
];

function rebinding(body: z.ZodType<z.infer<typeof volumeBody> & { readonly node?: string }>) {
  return async (call: Call, { swarm }: ApiModules) => {
    const control = swarm.control();
    const parsed = body.safeParse(await call.json());
    if (!parsed.success) throw invalid(`invalid request for a volume: ${z.prettifyError(parsed.error)}`);
    const { name, service = "", node } = parsed.data;
    await control.rebindVolume({ name, service, nodeId: node === undefined ? "" : (await swarm.findNode(node)).id });
    return (await control.volumes()).filter((status) => status.name === name);
  };
}
