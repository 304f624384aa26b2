import type { ContainerRecord } from "../../../core/engine/mod.ts";
import { volumePath } from "../../../core/engine/mod.ts";
import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { cacheDescription, cacheId, cacheType } from "../build-cache.ts";
import type { ApiModules, Route } from "../modules.ts";
import { containerSummary } from "../shapes/container.ts";
import { buildCacheSums, containerSums, imageSums, type Sums, volumeSums } from "../shapes/disk-usage.ts";
import { imageSummary } from "../shapes/image.ts";
import { volumeJson } from "../shapes/volume.ts";
import { parseBoolParameter } from "./bool-parameter.ts";
import { namesByLinks } from "./link-names.ts";
import { networkFinder } from "./network-finder.ts";

export const diskUsageRoutes: readonly Route[] = [{ method: "GET", path: "/system/df", handle: diskUsage }];

const kinds = ["container", "image", "volume", "build-cache"];

/** Handles `docker system df`. Kinds that were not requested are null. */
async function diskUsage(call: Call, modules: ApiModules): Promise<Reply> {
  const requested = call.query.all("type");
  for (const kind of requested) if (!kinds.includes(kind)) throw invalid(`unknown object type: ${kind}`);
  const isWanted = (kind: string) => requested.length === 0 || requested.includes(kind);
  const records = modules.containers.list();
  const [images, containers, volumes, buildCache] = await Promise.all([
    isWanted("image") ? imagesUsage(call, modules, records) : { LayersSize: 0, Images: null },
    isWanted("container") ? containersUsage(call, modules, records) : null,
    isWanted("volume") ? volumesUsage(modules, records, call.signal) : null,
    isWanted("build-cache") ? buildCacheUsage(modules) : null,
  ]);
  const legacy = {
    ...images,
    Containers: containers,
    Volumes: volumes,
    BuildCache: buildCache,
    ...(call.version < 42 ? { BuilderSize: 0 } : {}),
  };
  if (call.version < 52) return json(legacy);
  // compat: since 1.52 there are totals for each kind. The old fields are sent too, unless the client chooses a format.
  const isVerbose = parseBoolParameter(call, "verbose");
  const withItems = (sums: Sums | undefined, items: unknown) =>
    sums === undefined ? undefined : { ...sums, ...(isVerbose ? { Items: items } : {}) };
  return json({
    ...(call.query.has("verbose") ? {} : legacy),
    ImageUsage: withItems(
      images.Images === null ? undefined : imageSums(images.Images, images.LayersSize),
      images.Images,
    ),
    ContainerUsage: withItems(containers === null ? undefined : containerSums(containers), containers),
    VolumeUsage: withItems(volumes === null ? undefined : volumeSums(volumes), volumes),
    BuildCacheUsage: withItems(buildCache === null ? undefined : buildCacheSums(buildCache), buildCache),
  });
}

/** The build cache as a single entry. */
async function buildCacheUsage({ builds }: ApiModules) {
  const cache = await builds.cache();
  if (cache === undefined) return [];
  const times = { CreatedAt: cache.createdAt.toISOString(), LastUsedAt: cache.lastUsedAt.toISOString() };
  return [
    {
      ID: cacheId,
      Type: cacheType,
      Description: cacheDescription,
      InUse: cache.isInUse,
      Shared: false,
      Size: cache.bytes,
      ...times,
      UsageCount: 1,
    },
  ];
}

async function imagesUsage(call: Call, modules: ApiModules, records: readonly ContainerRecord[]) {
  const [images, usage] = await Promise.all([modules.images.list(), modules.images.usage()]);
  return {
    LayersSize: usage.layersBytes,
    Images: images.map((image) =>
      imageSummary(
        image,
        {
          containers: records.filter((record) => record.imageId === image.id).length,
          sharedBytes: usage.sharedBytes.get(image.id) ?? 0,
        },
        call.version,
      ),
    ),
  };
}

async function containersUsage(call: Call, modules: ApiModules, records: readonly ContainerRecord[]) {
  const findNetwork = await networkFinder(modules);
  const nowMs = modules.clock.wall().getTime();
  const linkNames = namesByLinks(records);
  return await Promise.all(
    records.map(async (record) => ({
      ...containerSummary(record, {
        dataRoot: modules.settings().dataRoot,
        sandbox: record.sandboxId === undefined ? undefined : modules.networks.sandbox(record.sandboxId),
        findNetwork,
        version: call.version,
        nowMs,
        linkNames: linkNames.get(record.name) ?? [],
      }),
      ...(await containerSizes(record, modules)),
    })),
  );
}

/** The sizes of a container's files. compat: a size of zero is left out. */
export async function containerSizes(
  record: ContainerRecord,
  modules: ApiModules,
): Promise<Readonly<Record<string, number>>> {
  const { writtenBytes, totalBytes } = await modules.images.containerBytes(record);
  return {
    ...(writtenBytes === 0 ? {} : { SizeRw: writtenBytes }),
    ...(totalBytes === 0 ? {} : { SizeRootFs: totalBytes }),
  };
}

async function volumesUsage(modules: ApiModules, records: readonly ContainerRecord[], signal: AbortSignal) {
  const out: (Readonly<Record<string, unknown>> & {
    readonly UsageData: { readonly Size: number; readonly RefCount: number };
  })[] = [];
  const mounted = records.flatMap(({ mounts }) => [...new Set(mounts.map(({ name }) => name))]);
  const usesByName = Map.groupBy(mounted, (name) => name);
  // The volumes are measured one after another, because this keeps the disk busy.
  for (const volume of await modules.volumes.list()) {
    // compat: a volume with options is mounted from elsewhere, so it takes no space on this disk.
    if (Object.keys(volume.options).length > 0) continue;
    const users = usesByName.get(volume.name)?.length ?? 0;
    const refCount = users === 0 && modules.volumes.isKept(volume.name) ? 1 : users;
    const size = await volumePath(volume)
      .directoryBytes(signal)
      .catch(() => -1);
    out.push({ ...volumeJson(volume), UsageData: { Size: size, RefCount: refCount } });
  }
  return out;
}
