// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../lib/base/errors.ts";
import type { ContainerSpec } from "../model.ts";
import type { LiveContainer } from "./container.ts";

interface DirectoryListener {
  /** Called when a container is added, and when its name or networks may have changed. */
  onListed(container: LiveContainer): void;
  onRemoved(container: LiveContainer): void;
}

/** The containers of this host by id and name. Names have no leading slash. */
export class ContainerDirectory {
  readonly #byId = new Map<string, LiveContainer>();
  /** The containers that were created with links. There are few, and every start checks them. */
  readonly #linking = new Set<LiveContainer>();
  /** The ids by name, including containers that are being created. */
  readonly #names = new Map<string, string>();
  readonly #listener: DirectoryListener | undefined;

  constructor(listener?: DirectoryListener) {
    this.#listener = listener;
  }

  all(): readonly LiveContainer[] {
    return [...this.#byId.values()];
  }

  linking(): Iterable<LiveContainer> {
    return this.#linking;
  }

  get(id: string): LiveContainer | undefined {
    return this.#byId.get(id);
  }

  /**
   * Looks for a full id, then a name, then a link (`web/db`), then a unique prefix of an id.
   * @throws {EngineError} `not-found`, `invalid`.
   */
  find(term: string): LiveContainer {
    const name = term.startsWith("/") ? term.slice(1) : term;
    const exact = this.#byId.get(term) ?? this.#byId.get(this.#names.get(name) ?? "") ?? this.#linkedAs(name);
    if (exact !== undefined) return exact;
    const matches = /^[0-9a-f]+$/.test(term) ? this.all().filter(({ id }) => id.startsWith(term)) : [];
    const [only, another] = matches;
    if (another !== undefined) throw new EngineError("invalid", `Multiple IDs found with provided prefix: ${term}`);
    if (only === undefined) throw new EngineError("not-found", `No such container: ${term}`);
    return only;
  }

  /** The container that `other` calls `alias`, from a path like `other/alias`. */
  #linkedAs(path: string): LiveContainer | undefined {
    const [, name = "", alias] = /^([^/]+)\/([^/]+)$/.exec(path) ?? [];
    const other = this.#byId.get(this.#names.get(name) ?? "");
    const link = other && linksOf(other.record.spec).find((one) => one.alias === alias);
    return link && this.linked(link.term);
  }

  /** The same as `find`, but undefined if the container is missing or the prefix ambiguous. */
  lookUp(term: string): LiveContainer | undefined {
    try {
      return this.find(term);
    } catch (error) {
      if (error instanceof EngineError) return undefined;
      throw error;
    }
  }

  /**
   * The container that a stored link leads to. The name of a removed one, such as `db`, must not find another whose id
   * begins so. Links that came from Docker may have an id instead of a name.
   */
  linked(term: string): LiveContainer | undefined {
    const named = this.#byId.get(this.#names.get(term.replace(/^\//, "")) ?? "");
    return named ?? (/^[0-9a-f]{12,}$/.test(term) ? this.lookUp(term) : undefined);
  }

  ownerOf(name: string): string | undefined {
    return this.#names.get(name);
  }

  /** Reserves a name for an id before the container exists. */
  reserve(name: string, id: string): void {
    this.#names.set(name, id);
  }

  /** Releases a name, unless another container has it by now. */
  release(name: string, id: string): void {
    if (this.#names.get(name) === id) this.#names.delete(name);
  }

  /** Adds a container. It gets its name unless another container has it. */
  add(container: LiveContainer): void {
    this.#byId.set(container.id, container);
    const { name, spec } = container.record;
    if (spec.host.links.length > 0) this.#linking.add(container);
    if (!this.#names.has(name)) this.#names.set(name, container.id);
    this.refresh(container);
  }

  /** Notifies the listener that a container's name or networks may have changed. */
  refresh(container: LiveContainer): void {
    if (this.#byId.has(container.id)) this.#listener?.onListed(container);
  }

  remove(container: LiveContainer): void {
    this.#byId.delete(container.id);
    this.#linking.delete(container);
    this.#listener?.onRemoved(container);
    this.release(container.record.name, container.id);
  }
}

export function linksOf(spec: ContainerSpec): readonly { readonly term: string; readonly alias: string }[] {
  // On a user-defined network the CLI also sends the links with the endpoint, where they are aliases.
  if ((spec.disconnectedMode ?? spec.networkMode) !== "bridge") return [];
  return spec.host.links.map((link) => {
    const [term = "", alias = term] = link.split(":");
    return { term, alias: alias.slice(alias.lastIndexOf("/") + 1) };
  });
}
