import * as z from "zod";
import { type Call, json, type Reply, type Route } from "../call.ts";
import { invalid } from "../errors.ts";
import type { ApiModules } from "../modules.ts";

const volume = { name: z.string().min(1), service: z.string().min(1).optional() };
const useBody = z.strictObject({ ...volume, node: z.string().min(1) });
const startEmptyBody = z.strictObject(volume);

/** Weft's own API for `weft volume`. A change responds with the volume's entries of the list. */
export const weftVolumeRoutes: readonly Route[] = [
  { method: "GET", path: "/weft/volumes", handle: async (_call, { swarm }) => json(await swarm.control().volumes()) },
  { method: "POST", path: "/weft/volumes/use", handle: rebinding(useBody) },
  { method: "POST", path: "/weft/volumes/start-empty", handle: rebinding(startEmptyBody) },
];

function rebinding(body: z.ZodType<z.infer<typeof startEmptyBody> & { readonly node?: string }>) {
  return async (call: Call, { swarm }: ApiModules): Promise<Reply> => {
    const control = swarm.control();
    const parsed = body.safeParse(await call.json());
    if (!parsed.success) throw invalid(`invalid request for a volume: ${z.prettifyError(parsed.error)}`);
    const { name, service = "", node } = parsed.data;
    await control.rebindVolume({ name, service, nodeId: node === undefined ? "" : (await swarm.findNode(node)).id });
    return json((await control.volumes()).filter((status) => status.name === name));
  };
}
