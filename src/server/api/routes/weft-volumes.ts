import type * as z from "zod";
import { parseBody } from "../../../lib/api/bodies.ts";
import type { Call } from "../../../lib/api/call.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { VolumeCalls } from "../../../lib/wire/gen/node_volumes_pb.ts";
import { missingDataKind, type Swarm, type VolumeStatus } from "../../../swarm/shared/mod.ts";
import { acceptDataBody, moveVolumeBody, useVolumeBody, volumeBody } from "../contract/bodies.ts";
import type { ApiModules, Route } from "../modules.ts";
import { jsonRoute } from "./contract-route.ts";

/** How long one node may take to measure its volumes. */
const measureMs = 20_000;

/** Weft's own API for `weft volume`. A change of records responds with the volume's entries of the list. */
export const weftVolumeRoutes: readonly Route[] = [
  jsonRoute("GET /weft/volumes", async (call, { swarm }) => {
    await swarm.checkRecords(call.gone);
    const statuses = await swarm.control().volumes();
    return call.query.flag("size") ? await withSizes(statuses, swarm, call.gone) : statuses;
  }),
  jsonRoute("POST /weft/volumes/use", rebinding(useVolumeBody)),
  jsonRoute("POST /weft/volumes/start-empty", rebinding(volumeBody)),
  jsonRoute("POST /weft/volumes/accept", async (call, { swarm }) => {
    const { service } = await parseBody(call, acceptDataBody, "a volume");
    await swarm.checkRecords(call.gone);
    const control = swarm.control();
    const name = (await control.findService(service)).spec?.annotations?.name;
    const missing = (await control.resources(missingDataKind)).find((one) => one.name === name);
    if (missing !== undefined) await control.removeResource(missingDataKind.name, missing.name);
    return missing?.value ?? { sources: [] };
  }),
  jsonRoute("POST /weft/volumes/move", async (call, { swarm }) => {
    const control = swarm.control();
    const { name, service = "", node, detach = false } = await parseBody(call, moveVolumeBody, "a volume");
    const id = await control.moveVolume({ name, service, nodeId: (await swarm.findNode(node)).id });
    return { move: id === "" ? null : await control.volumeMove(id, { wait: !detach }, call.gone) };
  }),
];

function rebinding(body: z.ZodType<z.infer<typeof volumeBody> & { readonly node?: string }>) {
  return async (call: Call, { swarm }: ApiModules) => {
    const control = swarm.control();
    const { name, service = "", node } = await parseBody(call, body, "a volume");
    await control.rebindVolume({ name, service, nodeId: node === undefined ? "" : (await swarm.findNode(node)).id });
    return (await control.volumes()).filter((status) => status.name === name);
  };
}

/** Each node measures one volume at a time, because that keeps its disk busy. */
async function withSizes(statuses: readonly VolumeStatus[], swarm: Pick<Swarm, "askNodes">, signal: AbortSignal) {
  const sizes = new Map<string, number>();
  const copies = [...statuses, ...statuses.flatMap(({ leftoverCopies }) => leftoverCopies)];
  const byNode = Map.groupBy(copies, ({ nodeId }) => nodeId);
  await swarm.askNodes(
    {
      service: VolumeCalls,
      nodes: ({ id }) => byNode.has(id),
      timeoutMs: measureMs,
      async ask(client, until, { id }) {
        for (const name of new Set(byNode.get(id)?.map((copy) => copy.name))) {
          try {
            const { bytes } = await client.measureVolume({ name }, until);
            if (Number.isSafeInteger(bytes) && bytes >= 0) sizes.set(`${id} ${name}`, bytes);
          } catch (error) {
            // Only this volume's size stays unknown.
            if (until.aborted || !(error instanceof EngineError)) throw error;
          }
        }
      },
    },
    signal,
  );
  const sized = <T extends (typeof copies)[number]>(copy: T) => ({
    ...copy,
    sizeBytes: sizes.get(`${copy.nodeId} ${copy.name}`) ?? null,
  });
  return statuses.map((status) => ({ ...sized(status), leftoverCopies: status.leftoverCopies.map(sized) }));
}
