/** An order in the response to `GET /orders`. */
export interface StoredOrder {
  readonly id: string;
  readonly picture: boolean;
  readonly receipt: boolean;
}

/** The orders that the shop has acknowledged. */
export class Ledger {
  readonly #orders: string[] = [];

  get size(): number {
    return this.#orders.length;
  }

  add(order: string): void {
    this.#orders.push(order);
  }

  /** An order to read back. Consecutive turns are spread over old and new ones. */
  pick(turn: number): string | undefined {
    return this.#orders[(turn * 7919) % this.size];
  }

  /** Accepts the loss of the orders since the ledger had this size, as after a restore. */
  truncate(size: number): void {
    this.#orders.splice(size);
  }

  /** A line for each acknowledged order without its row, and for each row without its picture. */
  missingFrom(stored: readonly StoredOrder[]): readonly string[] {
    const rows = new Set(stored.map(({ id }) => id));
    return [
      ...this.#orders.filter((id) => !rows.has(id)).map((id) => `the row of ${id}`),
      ...stored.filter(({ picture }) => !picture).map(({ id }) => `the picture of ${id}`),
    ];
  }

  hasAllReceipts(stored: readonly StoredOrder[]): boolean {
    const open = new Set(stored.filter(({ receipt }) => !receipt).map(({ id }) => id));
    return !this.#orders.some((id) => open.has(id));
  }
}
