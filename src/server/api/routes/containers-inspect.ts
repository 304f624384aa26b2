import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import type { ApiModules, Route } from "../modules.ts";
import { containerInspect } from "../shapes/container.ts";
import { networkFinder } from "./network-finder.ts";

export const containerInspectRoutes: readonly Route[] = [
  { method: "GET", path: "/containers/{id}/json", handle: inspect },
];

async function inspect(call: Call, modules: ApiModules): Promise<Reply> {
  const record = await modules.containers.findLaunched(call.params["id"] ?? "");
  const sizes = call.query.flag("size") ? await modules.images.containerBytes(record) : undefined;
  return json({
    ...containerInspect(record, {
      sandbox: record.sandboxId === undefined ? undefined : modules.networks.sandbox(record.sandboxId),
      findNetwork: await networkFinder(modules),
      version: call.version,
      settings: modules.settings(),
      snapshotter: modules.host.snapshotter,
      hasAppArmor: modules.host.hasAppArmor,
      cgroupVersion: modules.host.cgroupVersion,
      execIds: modules.containers.execs.idsOf(record.id),
    }),
    ...(sizes === undefined ? {} : { SizeRw: sizes.writtenBytes, SizeRootFs: sizes.totalBytes }),
  });
}
