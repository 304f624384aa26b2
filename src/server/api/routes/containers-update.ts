import * as z from "zod";
import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { decodeBody, integer, text } from "../../../lib/api/go-json.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import type { ApiModules, Route } from "../modules.ts";
import { limitOr, parseResources, resourceFields } from "../parse/resources.ts";
import { deviceLimitFields } from "../shapes/host-config.ts";

export const containerUpdateRoutes: readonly Route[] = [
  { method: "POST", path: "/containers/{id}/update", handle: update },
];

const body = z.object({
  ...resourceFields,
  RestartPolicy: z
    .object({ Name: text, MaximumRetryCount: integer })
    .nullish()
    .transform((value) => value ?? { Name: "", MaximumRetryCount: 0 }),
});

const list = z.array(z.unknown()).nullish();
/** This tells a list that is missing, which changes nothing, from an empty one. */
const sentLists = z.object({
  BlkioWeightDevice: list,
  BlkioDeviceReadBps: list,
  BlkioDeviceWriteBps: list,
  BlkioDeviceReadIOps: list,
  BlkioDeviceWriteIOps: list,
});

async function update(call: Call, modules: ApiModules): Promise<Reply> {
  const raw = checkListSizes(await call.json());
  const [sent, lists] = [decodeBody(body, raw), decodeBody(sentLists, raw)];
  const replaced = deviceLimitFields.filter(([field]) => call.version >= 55 && Array.isArray(lists[field]));
  const record = modules.containers.find(call.params["id"] ?? "");
  const { Name: name, MaximumRetryCount: maximumRetryCount } = sent.RestartPolicy;
  const warnings = await modules.containers.update(record.id, {
    // compat: an update can change this limit since 1.40.
    resources: parseResources({ ...sent, PidsLimit: call.version < 40 ? undefined : limitOr(sent.PidsLimit, 0) }),
    deviceLimits: replaced.map(([, kind]) => kind),
    restartPolicy: name === "" ? undefined : { name, maximumRetryCount },
  });
  return json({ Warnings: warnings.length === 0 ? null : warnings });
}
