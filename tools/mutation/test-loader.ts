import { registerHooks } from "node:module";
import { pathToFileURL } from "node:url";
import { dependentsOf } from "../checks/imports.ts";
import { beginFile, type DeclaredTest, declaredTests } from "./node-test.ts";

const testModule = import.meta.resolve("./node-test.ts");

/** Imports test files, and returns their tests without running them. */
export class TestLoader {
  readonly #urls: readonly string[];
  readonly #imports = new Map<string, readonly string[]>();
  #outdated: ReadonlySet<string> = new Set();
  #reloads = 0;

  constructor(files: readonly string[]) {
    this.#urls = files.map((file) => pathToFileURL(file).href);
  }

  /** Call this once, before `reload`. */
  load(): Promise<readonly DeclaredTest[]> {
    registerHooks({
      resolve: (name, context, next) => {
        const found = next(name === "node:test" ? testModule : name, context);
        const { parentURL = "" } = context;
        if (this.#reloads === 0) this.#imports.set(parentURL, [...(this.#imports.get(parentURL) ?? []), found.url]);
        // With another query, Node takes a module for a new one.
        return this.#outdated.has(found.url) ? { ...found, url: `${found.url}?${this.#reloads}` } : found;
      },
    });
    return this.#importAll();
  }

  /** The tests with new copies of `file` and of all modules that depend on it. The earlier copies stay as they are. */
  reload(file: string): Promise<readonly DeclaredTest[]> {
    this.#reloads += 1;
    this.#outdated = dependentsOf(this.#imports, [pathToFileURL(file).href, ...this.#urls]);
    return this.#importAll();
  }

  async #importAll(): Promise<readonly DeclaredTest[]> {
    declaredTests.length = 0;
    for (const url of this.#urls) {
      beginFile();
      await import(url);
    }
    return [...declaredTests];
  }
}
