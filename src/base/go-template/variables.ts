import { TemplateProblem } from "./limits.ts";

/** The variables that are visible where the parser is, with their slots. */
export class Variables {
  readonly #slots = new Map<string, number | undefined>([["$", 0]]);
  /** For each declaration in an open scope, the slot that its name had before. */
  readonly #shadowed: (readonly [name: string, slot: number | undefined])[] = [];
  #count = 1;

  declare(name: string): number {
    this.#shadowed.push([name, this.#slots.get(name)]);
    this.#slots.set(name, this.#count);
    return this.#count++;
  }

  slotOf(name: string): number {
    const slot = this.#slots.get(name);
    if (slot === undefined) throw new TemplateProblem(`undefined variable "${name}"`);
    return slot;
  }

  /** Disposing the scope ends the variables that were declared in it. */
  openScope(): Disposable {
    const start = this.#shadowed.length;
    return {
      [Symbol.dispose]: () => {
        for (const [name, slot] of this.#shadowed.splice(start).reverse()) this.#slots.set(name, slot);
      },
    };
  }
}
