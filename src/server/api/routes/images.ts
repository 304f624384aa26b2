// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { createdMs, type ImageSummary, usesImage } from "../../../core/engine/mod.ts";
import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { type ApiVersion, hasDockersRules } from "../../../lib/api/version.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import { isKnownToComposeById } from "../compose-labels.ts";
import { Filters } from "../filters.ts";
import type { ApiModules, Route } from "../modules.ts";
import { parsePlatformQuery } from "../parse/platform.ts";
import { parseUntil, pruneBoundary } from "../parse/until.ts";
import { historyLine, imageInspect, imageManifests, imageSummary } from "../shapes/image.ts";
import { neededImages, serviceUsing } from "./local-image.ts";

export const imageRoutes: readonly Route[] = [
  { method: "GET", path: "/images/json", handle: list },
  { method: "POST", path: "/images/prune", handle: prune },
  { method: "GET", path: "/images/{name...}/json", handle: inspect },
  { method: "GET", path: "/images/{name...}/history", handle: history },
  { method: "GET", path: "/images/{name...}/attestations", handle: attestations },
  { method: "POST", path: "/images/{name...}/tag", handle: tag },
  { method: "DELETE", path: "/images/{name...}", handle: remove },
];

async function list(call: Call, modules: ApiModules): Promise<Reply> {
  const sent = Filters.parse(call.query.text("filters"), [
    "before",
    "dangling",
    "label",
    "label!",
    "reference",
    "since",
    "until",
  ]);
  // compat: old clients send this parameter instead of the filter `reference`.
  const name = call.version < 41 ? call.query.text("filter") : "";
  const filters = name === "" ? sent : sent.with("reference", name);
  if (call.version >= 54 && call.query.flag("identity") && !call.query.flag("manifests")) {
    throw invalid("conflicting options: identity requires manifests=1");
  }
  const images = await modules.images.list();
  const [before, since] = await Promise.all([
    creationTimes(filters.get("before"), modules),
    creationTimes(filters.get("since"), modules),
  ]);
  const dangling = filters.truth("dangling");
  const until = parseUntil(filters, modules.clock.wall());
  const usage = call.query.flag("shared-size") ? await modules.images.usage() : undefined;
  const wanted = images.filter((image) => {
    const created = createdMs(image);
    return (
      filters.labels(image.labels) &&
      isDanglingOrNot(image, dangling) &&
      filters.any("reference", (pattern) => namesOf(image).some((name) => referenceMatches(pattern, name))) &&
      until.every((time) => created < time) &&
      before.every((time) => created < time) &&
      since.every((time) => created > time)
    );
  });
  return json(
    wanted.map((image) => ({
      ...imageSummary(
        onlyNamed(image, filters),
        // compat: this count exists since 1.51.
        {
          containers: call.version < 51 ? -1 : usersOf(image, modules).length,
          sharedBytes: usage?.sharedBytes.get(image.id) ?? -1,
        },
        call.version,
      ),
      ...manifestsOf(image, call, modules),
    })),
  );
}

/** The ids of the containers that were made from an image. */
function usersOf(image: ImageSummary, modules: ApiModules): readonly string[] {
  return modules.containers
    .list()
    .filter(({ imageId }) => imageId === image.id)
    .map(({ id }) => id);
}

/** The manifests, for clients that request them. This exists since 1.47. */
function manifestsOf(image: ImageSummary, call: Call, modules: ApiModules): Readonly<Record<string, unknown>> {
  const isRequested = call.version >= 47 && call.query.flag("manifests");
  if (!isRequested) return {};
  const isCompose = call.headers["user-agent"]?.startsWith("compose/");
  if (isCompose && isKnownToComposeById(image, modules.containers.list())) return {};
  return { Manifests: imageManifests(image, usersOf(image, modules)) };
}

function namesOf(image: ImageSummary): readonly string[] {
  return [...image.repoTags, ...image.repoDigests];
}

/**
 * compat: an image that was pulled by digest has no tag, but still a name. It matches both `dangling=true` and
 * `dangling=false`.
 */
function isDanglingOrNot(image: ImageSummary, wanted: boolean | undefined): boolean {
  if (wanted === undefined) return true;
  return wanted ? image.repoTags.length === 0 : namesOf(image).length > 0;
}

/** compat: a search for one name shows only that name, even if the image has others. */
function onlyNamed(image: ImageSummary, filters: Filters): ImageSummary {
  if (filters.get("reference").length === 0) return image;
  const isNamed = (name: string) => filters.any("reference", (pattern) => referenceMatches(pattern, name));
  return { ...image, repoTags: image.repoTags.filter(isNamed), repoDigests: image.repoDigests.filter(isNamed) };
}

async function inspect(call: Call, modules: ApiModules): Promise<Reply> {
  const name = call.params["name"] ?? "";
  const platform = parsePlatformQuery(call.query.text("platform"));
  const image = await (platform === undefined ? modules.images.find(name) : modules.images.findFor(name, platform));
  const version = inspectVersionOf(call);
  return json({ ...imageInspect(image, modules.host.snapshotter, version), ...manifestsOf(image, call, modules) });
}

/**
 * docker-compose 1, which Debian 12 has, asks for the newest API version. It cannot recreate a container without the
 * image's `ContainerConfig`, which 1.44 was the last to have.
 */
function inspectVersionOf({ headers, version }: Call): ApiVersion {
  return headers["user-agent"]?.startsWith("docker-compose/1.") ? Math.min(version, 44) : version;
}

async function history(call: Call, modules: ApiModules): Promise<Reply> {
  const platform = parsePlatformQuery(call.query.text("platform"));
  const entries = await modules.images.history(call.params["name"] ?? "", platform === undefined ? {} : { platform });
  return json(entries.map(historyLine));
}

/** An empty list would claim that the image has none. dockerd refuses this too, unless it uses containerd's store. */
function attestations(): Reply {
  throw new EngineError("unsupported", "Weft's image store does not support attestations: read them from the registry");
}

async function tag(call: Call, modules: ApiModules): Promise<Reply> {
  const [repository, name] = [call.query.text("repo"), call.query.text("tag")];
  await modules.images.tag(call.params["name"] ?? "", name === "" ? repository : `${repository}:${name}`);
  return empty(201);
}

async function remove(call: Call, modules: ApiModules): Promise<Reply> {
  const removed = await modules.images.remove(call.params["name"] ?? "", {
    force: call.query.flag("force"),
    noPrune: call.query.flag("noprune"),
    serviceUsing: (id) => serviceUsing(id, modules),
    usedBy: (id) =>
      modules.containers
        .list()
        .filter((record) => (hasDockersRules(call.version) ? usesImage(record, id) : record.imageId === id)),
  });
  return json(removed.map((one) => ("untagged" in one ? { Untagged: one.untagged } : { Deleted: one.deleted })));
}

async function prune(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), ["dangling", "label", "label!", "until"]);
  const onlyDangling = filters.truth("dangling") ?? true;
  const until = pruneBoundary(filters, modules.clock.wall(), call.version).getTime();
  const needed = await neededImages(modules);
  const needs = await modules.swarm.taskNeeds();
  const { removed, reclaimedBytes } = await modules.images.prune({
    isWanted: (image) =>
      !needed.has(image.id) &&
      !needs.hasImage(image) &&
      (!onlyDangling || image.repoTags.length === 0) &&
      filters.labels(image.labels) &&
      createdMs(image) <= until,
    usedBy: (id) => modules.containers.list().filter((record) => usesImage(record, id)),
    removesUnusedTags: hasDockersRules(call.version),
  });
  const deleted = removed.map((one) => ("untagged" in one ? { Untagged: one.untagged } : { Deleted: one.deleted }));
  return json({ ImagesDeleted: deleted.length === 0 ? null : deleted, SpaceReclaimed: reclaimedBytes });
}

function creationTimes(terms: readonly string[], modules: ApiModules): Promise<readonly number[]> {
  return Promise.all(terms.map(async (term) => createdMs(await modules.images.find(term))));
}

/** Whether a name matches a pattern such as `name` or `name:tag`, in which `*` and `?` do not match a slash. */
export function referenceMatches(pattern: string, name: string): boolean {
  const source = pattern
    .replace(/[.+^${}()|\\]/g, "\\$&")
    .replaceAll("*", "[^/]*")
    .replaceAll("?", "[^/]");
  let regex: RegExp;
  try {
    regex = new RegExp(`^${source}$`);
  } catch {
    throw invalid("syntax error in pattern");
  }
  const at = name.indexOf("@");
  const colon = name.lastIndexOf(":");
  const repository = at !== -1 ? name.slice(0, at) : colon > name.lastIndexOf("/") ? name.slice(0, colon) : name;
  return regex.test(name) || regex.test(repository);
}
