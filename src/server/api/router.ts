import { setOwn } from "../../lib/base/records.ts";
import type { Route } from "./modules.ts";

interface Compiled {
  readonly route: Route;
  readonly pattern: RegExp;
  readonly names: readonly string[];
}

/** In these paths a container may be named by a link, as in `/containers/web/db/json`. */
const aboutContainer = /^\/containers\/\{id\}\/\w/;

/** Finds routes by method and path, in the order of the list. */
export class Router {
  readonly #byMethod = new Map<string, Compiled[]>();

  constructor(routes: readonly Route[]) {
    for (const route of routes) {
      const names: string[] = [];
      const one = aboutContainer.test(route.path) ? "([^/]+(?:/[^/]+)?)" : "([^/]+)";
      const source = route.path.replace(/\{(\w+)(\.\.\.)?\}/g, (_whole, name: string, rest: string | undefined) => {
        names.push(name);
        return rest === undefined ? one : "(.+)";
      });
      const list = this.#byMethod.getOrInsert(route.method, []);
      list.push({ route, pattern: new RegExp(`^${source}$`), names });
    }
  }

  find(
    method: string,
    path: string,
  ): { readonly route: Route; readonly params: Readonly<Record<string, string>> } | undefined {
    for (const { route, pattern, names } of this.#byMethod.get(method) ?? []) {
      const match = pattern.exec(path);
      if (match === null) continue;
      const params: Record<string, string> = {};
      for (const [i, name] of names.entries()) {
        const value = decode(match[i + 1] as string);
        if (value === undefined) return undefined;
        setOwn(params, name, value);
      }
      return { route, params };
    }
    return undefined;
  }
}

function decode(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}
