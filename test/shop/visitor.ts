import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../support/lab.ts";
import type { Client, Reply } from "./client.ts";
import { Ledger, type StoredOrder } from "./ledger.ts";

export const shopHost = "shop.example.com";

export interface Tally {
  sent: number;
  slowestMs: number;
  /** Each with its time, request and response. */
  readonly failures: string[];
}

/** A customer outside the swarm. Of five requests, one places an order with a picture, and two read one back. */
export class Visitor {
  readonly ledger = new Ledger();
  /** Where requests enter in turn, such as `http://192.0.2.11`. A step that stops a host takes it out. */
  entries: readonly string[];
  readonly #client: Client;
  #turn = 0;

  constructor(client: Client, entries: readonly string[]) {
    this.#client = client;
    this.entries = entries;
  }

  /** Requests a page at each entry. These requests are not counted. */
  get(path: string): Promise<readonly Reply[]> {
    return Promise.all(this.entries.map((entry) => this.#client.send({ url: `${entry}${path}`, host: shopHost })));
  }

  /** Sends requests at a fixed rate while `act` runs, however long their responses take. */
  async during(act: (tally: Readonly<Tally>) => Promise<unknown>): Promise<Tally> {
    const tally: Tally = { sent: 0, slowestMs: 0, failures: [] };
    const over = new AbortController();
    const visits = this.#visitUntil(tally, over.signal);
    try {
      await act(tally);
    } finally {
      over.abort();
      await visits;
    }
    return tally;
  }

  /** Waits until the worker has written all receipts, and lists what the shop has lost. Not for use in `during`. */
  async findMissing(): Promise<readonly string[]> {
    return await eventually("the shop lists its orders, each with a receipt", async () => {
      const [reply] = await this.get("/orders");
      if (reply?.status !== 200) return undefined;
      const stored: readonly StoredOrder[] = JSON.parse(reply.body);
      const missing = this.ledger.missingFrom(stored);
      return (missing.length > 0 || this.ledger.hasAllReceipts(stored)) && missing;
    });
  }

  async #visitUntil(tally: Tally, signal: AbortSignal): Promise<void> {
    const requestsPerSecond = Number(process.env["SHOP_RATE"] ?? 5);
    const visits: Promise<void>[] = [];
    for (let dueMs = performance.now(); !signal.aborted; dueMs += 1000 / requestsPerSecond) {
      await sleep(Math.max(0, dueMs - performance.now()));
      visits.push(this.#visit(tally));
    }
    await Promise.all(visits);
  }

  async #visit(tally: Tally): Promise<void> {
    const turn = this.#turn++;
    const placed = turn % 5 === 0 ? `order-${turn}` : undefined;
    const read = turn % 5 > 2 ? this.ledger.pick(turn) : undefined;
    const order = placed ?? read;
    const url = `${this.entries[turn % this.entries.length]}/${order === undefined ? "" : `orders/${order}`}`;
    const sentAt = new Date();
    tally.sent += 1;
    const { status, body } = await this.#client.send({ url, host: shopHost, body: placed && pictureOf(placed) });
    tally.slowestMs = Math.max(tally.slowestMs, Date.now() - sentAt.getTime());
    const isRight = status === (placed === undefined ? 200 : 201) && (read === undefined || body === pictureOf(read));
    if (!isRight) tally.failures.push(`${sentAt.toISOString()} ${url}: ${status} ${JSON.stringify(body.slice(0, 60))}`);
    else if (placed !== undefined) this.ledger.add(placed);
  }
}

function pictureOf(order: string): string {
  return `picture of ${order}\n`.repeat(100);
}
