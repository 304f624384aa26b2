import * as z from "zod";
import type { RegistryAuth } from "../../engine.ts";
import type { Reference } from "../reference.ts";
import { openRepository, type RegistryOptions, refusal } from "./client.ts";
import { RegistryError } from "./errors.ts";
import { readAll } from "./transport.ts";

const maxResponseBytes = 4 << 20;
const maxTags = 10_000;
const listed = z.object({ tags: z.array(z.string()).nullish() });

/** Fetches all tags of a repository, page by page (distribution spec, "Listing tags"). */
export async function listTags(
  reference: Reference,
  auth: RegistryAuth | undefined,
  options: RegistryOptions,
  signal: AbortSignal,
): Promise<readonly string[]> {
  using repository = await openRepository(reference, auth, options, signal);
  const tags: string[] = [];
  for (let path: string | undefined = "/tags/list"; path !== undefined && tags.length < maxTags;) {
    const response = await repository.ask({ method: "GET", path }, signal);
    if (response.status !== 200) throw await refusal(response);
    const text = (await readAll(response, maxResponseBytes)).toString("utf8");
    tags.push(...parseTags(text));
    const next = /<([^>]+)>;\s*rel="?next"?/.exec(String(response.headers["link"] ?? ""))?.[1];
    path = next === undefined ? undefined : repository.resolve(next);
  }
  return tags;
}

function parseTags(text: string): readonly string[] {
  try {
    return listed.parse(JSON.parse(text)).tags ?? [];
  } catch (cause) {
    throw new RegistryError(200, [], `the registry returned an invalid tag list: ${String(cause)}`);
  }
}
