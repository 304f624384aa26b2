import * as z from "zod";
import { text } from "../../../lib/wire/json/go-fields.ts";
import { check, DocumentError, maxLayers } from "./codec.ts";
import { DocumentBudget } from "./document-budget.ts";

/** A directory of an archive from before Docker 1.10: one layer, with the configuration up to it. */
export interface LegacyLayer {
  /** The content of its file `json`. */
  readonly json: unknown;
  /** The digest of its `layer.tar`. */
  readonly diffId: string;
}

export interface LegacyImage {
  readonly configBytes: Uint8Array;
  /** The directories of its layers, base first. */
  readonly layerIds: readonly string[];
  readonly names: readonly string[];
}

const repositoriesSchema = z.record(z.string(), z.record(z.string(), z.string()));
const layerSchema = z.looseObject({
  parent: text,
  created: text,
  author: text,
  comment: text,
  container_config: z.looseObject({ Cmd: z.array(z.string()).nullish() }).nullish(),
});

/**
 * Converts the images of an archive without `manifest.json`: those that the file `repositories` names, and those that
 * are no other's parent. Pure.
 *
 * @param layers by the names of their directories.
 * @throws {DocumentError}
 */
export function legacyImages(layers: ReadonlyMap<string, LegacyLayer>, repositories: unknown): readonly LegacyImage[] {
  const parsed = new Map(
    [...layers].map(([id, { json, diffId }]) => [id, { id, diffId, json: check(`${id}/json`, layerSchema, json) }]),
  );
  const names = Object.entries(check("repositories", repositoriesSchema, repositories)).flatMap(([name, tags]) =>
    Object.entries(tags).map(([tag, id]) => ({ id, name: `${name}:${tag}` })),
  );
  const namesById = Map.groupBy(names, ({ id }) => id);
  const parents = new Set([...parsed.values()].map(({ json }) => json.parent));
  const tops = new Set([...namesById.keys(), ...[...parsed.keys()].filter((id) => !parents.has(id))]);
  if (tops.size === 0) throw new DocumentError("archive", "its layers' parents form a cycle");
  const budget = new DocumentBudget();
  return [...tops].map((top) => {
    const chain = [];
    for (let id = top; id !== "" || chain.length === 0;) {
      const layer = parsed.get(id);
      if (layer === undefined)
        throw new DocumentError("archive", `layer ${JSON.stringify(id)} is referenced but missing`);
      if (chain.unshift(layer) > maxLayers) throw new DocumentError("archive", `more than ${maxLayers} layers`);
      id = layer.json.parent;
    }
    const config = {
      ...Object.fromEntries(Object.entries(chain.at(-1)?.json ?? {}).filter(isImageField)),
      rootfs: { type: "layers", diff_ids: chain.map(({ diffId }) => diffId) },
      history: chain.map(({ json: { created, author, comment, container_config: step } }) =>
        Object.fromEntries(
          Object.entries({ created, author, comment, created_by: step?.Cmd?.join(" ") ?? "" }).filter(isImageField),
        ),
      ),
    };
    const configBytes = Buffer.from(JSON.stringify(config));
    budget.spend(configBytes.length);
    return {
      configBytes,
      layerIds: chain.map(({ id }) => id),
      names: (namesById.get(top) ?? []).map(({ name }) => name),
    };
  });
}

function isImageField([name, value]: readonly [string, unknown]): boolean {
  return value !== "" && !["id", "parent", "Size", "parent_id", "layer_id", "throwaway"].includes(name);
}
