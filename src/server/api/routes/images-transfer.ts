import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { parseRegistryAuth } from "../../../core/engine/mod.ts";
import type { Call, Reply } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { ApiModules, Route } from "../modules.ts";
import { parsePlatformQuery } from "../parse/platform.ts";
import { withTransferProgress } from "./images-create.ts";

/** The endpoints for `docker save` and `docker push`. */
export const imageTransferRoutes: readonly Route[] = [
  { method: "GET", path: "/images/get", handle: (call, modules) => save(call, modules, call.query.all("names")) },
  { method: "GET", path: "/images/{name...}/get", handle: (call, modules) => save(call, modules, [nameOf(call)]) },
  { method: "POST", path: "/images/{name...}/push", handle: push },
];

async function save(call: Call, modules: ApiModules, names: readonly string[]): Promise<Reply> {
  const wanted = names.flatMap((name) => name.split(",")).filter((name) => name !== "");
  const platforms = call.query.all("platform");
  if (platforms.length > 1) throw invalid("images have one platform with Weft: save one platform at a time");
  const platform = parsePlatformQuery(platforms[0] ?? "");
  const archive = await modules.images.save(wanted, platform === undefined ? {} : { platform }, call.gone);
  return {
    kind: "stream",
    contentType: "application/x-tar",
    run: (out) => pipeline(Readable.from(archive, { objectMode: false }), out, { end: false }),
  };
}

/** Pushes an image. As in Docker, this stops when the client disconnects. */
async function push(call: Call, modules: ApiModules): Promise<Reply> {
  const tag = call.query.text("tag");
  const auth = parseRegistryAuth(call.headers["x-registry-auth"]);
  const platform = parsePlatformQuery(call.query.text("platform"));
  return await withTransferProgress(call, (progress) =>
    modules.images.push(
      tag === "" ? nameOf(call) : `${nameOf(call)}:${tag}`,
      { progress, ...(auth === undefined ? {} : { auth }), ...(platform === undefined ? {} : { platform }) },
      call.gone,
    ),
  );
}

function nameOf(call: Call): string {
  return call.params["name"] ?? "";
}
