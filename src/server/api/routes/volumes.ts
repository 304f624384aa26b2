import * as z from "zod";
import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { anything, decodeBody, text, textMap } from "../../../lib/api/go-json.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { Filters } from "../filters.ts";
import { ShapedList } from "../json-response.ts";
import type { ApiModules, Route } from "../modules.ts";
import { volumeJson } from "../shapes/volume.ts";
import { publishPrune } from "./container-event.ts";
import { checkVolumeLabelNames } from "./label-names.ts";

export const volumeRoutes: readonly Route[] = [
  { method: "GET", path: "/volumes", handle: list },
  { method: "POST", path: "/volumes/create", handle: create },
  { method: "POST", path: "/volumes/prune", handle: prune },
  { method: "GET", path: "/volumes/{name}", handle: inspect },
  { method: "DELETE", path: "/volumes/{name}", handle: remove },
];

export const createBody = z.object({
  Name: text,
  Driver: text,
  DriverOpts: textMap,
  Labels: textMap,
  ClusterVolumeSpec: anything,
});

async function list(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), ["dangling", "driver", "label", "label!", "name"]);
  const dangling = filters.truth("dangling");
  const used = new Set(modules.containers.list().flatMap(({ mounts }) => mounts.map(({ name }) => name)));
  const volumes = (await modules.volumes.list()).filter(
    (volume) =>
      filters.match("name", volume.name) &&
      filters.exact("driver", volume.driver) &&
      filters.labels(volume.labels) &&
      (dangling === undefined || dangling !== (used.has(volume.name) || modules.volumes.isKept(volume.name))),
  );
  return json({ Volumes: new ShapedList(volumes, volumeJson), Warnings: null });
}

async function inspect(call: Call, modules: ApiModules): Promise<Reply> {
  return json(volumeJson(await modules.volumes.find(call.params["name"] ?? "")));
}

async function create(call: Call, modules: ApiModules): Promise<Reply> {
  const body = decodeBody(createBody, checkListSizes(await call.json()));
  if (body.ClusterVolumeSpec !== undefined && body.ClusterVolumeSpec !== null) {
    throw new EngineError("unsupported", "cluster volumes are not supported by this version");
  }
  await checkVolumeLabelNames({ name: body.Name, labels: body.Labels }, modules);
  const volume = await modules.volumes.create({
    name: body.Name === "" ? undefined : body.Name,
    driver: body.Driver === "" ? "local" : body.Driver,
    labels: body.Labels,
    options: body.DriverOpts,
  });
  return json(volumeJson(volume), 201);
}

async function remove(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.volumes.remove(call.params["name"] ?? "", call.query.flag("force"));
  return empty();
}

async function prune(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), ["all", "label", "label!"]);
  // compat: since 1.42 only anonymous volumes are removed, unless `all` is set.
  const all = filters.truth("all") ?? call.version < 42;
  const needs = await modules.swarm.taskNeeds();
  const { deleted, reclaimedBytes } = await modules.volumes.prune(
    // compat: volumes with driver options refer to storage elsewhere and never count as unused.
    (volume) =>
      (all || volume.anonymous) &&
      !needs.hasVolume(volume.name) &&
      volume.driver === "local" &&
      Object.keys(volume.options).length === 0 &&
      filters.labels(volume.labels),
  );
  publishPrune(modules, "volume", reclaimedBytes);
  return json({ VolumesDeleted: deleted, SpaceReclaimed: reclaimedBytes });
}
