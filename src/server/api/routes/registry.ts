import { authBody, parseRegistryAuth } from "../../../core/engine/mod.ts";
import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { Filters } from "../filters.ts";
import type { ApiModules, Route } from "../modules.ts";

/** The endpoints that ask registries for the CLI: `docker login`, and lookups without a pull. */
export const registryRoutes: readonly Route[] = [
  { method: "POST", path: "/auth", handle: logIn },
  { method: "GET", path: "/distribution/{name...}/json", handle: lookUp },
  { method: "GET", path: "/images/search", handle: search },
];

async function logIn(call: Call, modules: ApiModules): Promise<Reply> {
  const body = decodeBody(authBody, await call.json());
  const { status, identityToken } = await modules.images.logIn(
    {
      username: body.username,
      password: body.password,
      identityToken: body.identitytoken,
      serverAddress: body.serveraddress,
    },
    call.gone,
  );
  return json({ IdentityToken: identityToken, Status: status });
}

async function lookUp(call: Call, modules: ApiModules): Promise<Reply> {
  const auth = parseRegistryAuth(call.headers["x-registry-auth"]);
  const found = await modules.images.distribution(call.params["name"] ?? "", auth, call.gone);
  return json({
    Descriptor: { mediaType: found.mediaType, digest: found.digest, size: found.sizeBytes },
    Platforms: found.platforms.map(({ os, architecture, variant }) => ({
      architecture,
      os,
      ...(variant === "" ? {} : { variant }),
    })),
  });
}

async function search(call: Call, modules: ApiModules): Promise<Reply> {
  const { query } = call;
  const text = query.text("limit");
  // compat: dockerd's words, here and below
  if (text !== "" && !/^\+?\d+$/.test(text)) throw invalid("invalid limit specified");
  const filters = Filters.parse(query.text("filters"), ["is-automated", "is-official", "stars"]);
  const stars = filters.get("stars").map((value) => {
    if (!/^[+-]?\d+$/.test(value)) throw invalid(`invalid filter 'stars=${value}'`);
    return Number(value);
  });
  const isOfficial = filters.truth("is-official");
  // compat: the result is always empty, because Docker Hub does not build images itself any more, whatever its answers
  // say.
  if (filters.truth("is-automated") === true) return json([]);
  const auth = parseRegistryAuth(call.headers["x-registry-auth"]);
  const found = await modules.images.search({ term: query.text("term"), limit: Number(text), auth }, call.gone);
  return json(
    found
      .filter((one) => isOfficial === undefined || one.isOfficial === isOfficial)
      .filter((one) => stars.every((min) => one.stars >= min))
      .map((one) => ({
        star_count: one.stars,
        is_official: one.isOfficial,
        name: one.name,
        is_automated: false,
        description: one.description,
      })),
  );
}
