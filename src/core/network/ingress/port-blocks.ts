import { KeyedMutex } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { KeyedLoop } from "../../../lib/base/reconcile.ts";
import { type MeshContext, PortBlock, type PortBlockDeps } from "./port-block.ts";
import type { KeysByBlock } from "./port-owners.ts";
import type { PublishedMeshPort } from "./published-port.ts";

/** A change of more blocks than this is a bulk change. */
const fewBlocks = 4;

/**
 * Brings the mesh's ports into the kernel, one block at a time. Bulk changes have a queue of their own, which takes
 * turns with the other. So a service with thousands of ports delays another by one block at most.
 */
export class PortBlocks {
  readonly #deps: PortBlockDeps;
  readonly #context: MeshContext;
  /** There are at most some hundred for each protocol, so empty ones stay. */
  readonly #blocks = new Map<string, PortBlock>();
  readonly #small: KeyedLoop<PortBlock>;
  readonly #bulk: KeyedLoop<PortBlock>;
  readonly #mutex = new KeyedMutex();

  constructor(deps: PortBlockDeps & { readonly clock: Clock }, context: MeshContext) {
    this.#deps = deps;
    this.#context = context;
    const options = {
      clock: deps.clock,
      // A block logs each port's error itself.
      onRefused: () => {},
      keysPerTurn: 16,
    };
    this.#small = new KeyedLoop({
      ...options,
      apply: (block, signal) => this.#program(block, { isBulk: false }, signal),
    });
    this.#bulk = new KeyedLoop({
      ...options,
      apply: (block, signal) => this.#program(block, { isBulk: true }, signal),
    });
  }

  /** Marks ports that may have changed. */
  mark(ports: readonly KeysByBlock[]): void {
    const blocks = new Set<PortBlock>();
    for (const [name, keys] of ports.flatMap((some) => [...some])) {
      const block = this.#blocks.getOrInsertComputed(name, () => new PortBlock(this.#deps, this.#context, name));
      block.mark(keys);
      blocks.add(block);
    }
    const loop = blocks.size > fewBlocks ? this.#bulk : this.#small;
    loop.mark(blocks);
  }

  /** Marks the ports that are open only at some addresses. */
  markLimited(): void {
    const limited = [...this.#blocks].map(([name, block]) => [name, block.limitedKeys()] as const);
    this.mark([new Map(limited.filter(([, keys]) => keys.length > 0))]);
  }

  published(): readonly PublishedMeshPort[] {
    return [...this.#blocks.values()].flatMap(({ published }) => [...published.values()]);
  }

  refused(): readonly (readonly [key: string, error: unknown])[] {
    return [...this.#blocks.values()].flatMap(({ refused }) => [...refused]);
  }

  /** Resolves when no marks are left. Does not wait for retries. */
  async settle(): Promise<void> {
    while (!this.#small.isIdle || !this.#bulk.isIdle) await Promise.all([this.#small.settle(), this.#bulk.settle()]);
  }

  /** Stops following marks. The kernel stays as it is. */
  async stop(): Promise<void> {
    await Promise.all([this.#small.stop(), this.#bulk.stop()]);
  }

  /** Unpublishes all ports. Idempotent; after a failure it continues where it stopped. */
  async close(signal: AbortSignal): Promise<void> {
    await this.stop();
    for (const block of this.#blocks.values()) await block.close(signal);
  }

  /** @throws if a port was refused, so that the loop tries the block again. */
  async #program(block: PortBlock, { isBulk }: { readonly isBulk: boolean }, signal: AbortSignal): Promise<void> {
    await this.#mutex.run("", () => block.program(signal));
    // The blocks of a bulk change share one search at its end, for which no other service should wait.
    if (!isBulk && !this.#bulk.isIdle) void this.#context.flows.cutNewPorts(); // never rejects
    if (block.refused.size > 0) throw new EngineError("unavailable", "some ports were refused");
  }
}
