import type { LocalPath } from "./compose/local-paths.ts";
import { parseProject } from "./compose/parse.ts";
import type { Stack } from "./stack/model.ts";
import { translateProject } from "./stack/translate.ts";

/** Translates a project `shop` in `/project`, given as `docker compose config --no-path-resolution` prints it. */
export function stackOf(project: object, paths: Readonly<Record<string, LocalPath>> = {}): Stack {
  const unresolved = JSON.stringify({ name: "shop", ...project });
  const parsed = parseProject({ unresolved, resolved: unresolved.replaceAll('"./', '"/project/') });
  const known = new Map(Object.entries(paths));
  return translateProject({ ...parsed, variables: new Map() }, (path) => known.get(path) ?? { kind: "empty" });
}
