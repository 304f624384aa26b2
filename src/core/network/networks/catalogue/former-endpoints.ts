import type { Endpoint } from "../../model/model.ts";

const maxNames = 10_000;

/**
 * The names of the latest endpoints that went without a user's request, such as those of tasks. A client may have
 * listed one a moment ago, and may disconnect it now.
 */
export class FormerEndpoints {
  /** The oldest comes first. */
  readonly #keys = new Set<string>();

  add({ networkId, containerName }: Pick<Endpoint, "networkId" | "containerName">): void {
    const key = keyOf(networkId, containerName);
    this.#keys.delete(key);
    this.#keys.add(key);

    const [oldest = ""] = this.#keys;
    if (this.#keys.size > maxNames) this.#keys.delete(oldest);
  }

  has(networkId: string, name: string): boolean {
    return this.#keys.has(keyOf(networkId, name));
  }
}

function keyOf(networkId: string, name: string): string {
  return `${networkId} ${name}`;
}
