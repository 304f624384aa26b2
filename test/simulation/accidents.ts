import { pick } from "../faults/fault.ts";
import type { ClusterWorld } from "./cluster-world.ts";
import type { SimulatedHost } from "./simulated-host.ts";
import { calm, type WeftProcess } from "./weft-process.ts";

type Cut = (from: number, to: number) => boolean;
type Troubles = WeftProcess["troubles"];

const longestMs = 20_000;
const dayMs = 24 * 3600 * 1000;

const unplugged =
  (own: number): Cut =>
  (from, to) =>
    (from === own) !== (to === own);

/** The faults of a simulated cluster. Each ends by itself after a random time. */
export class Accidents {
  /** A line for each fault so far. */
  readonly told: string[] = [];
  readonly #world: ClusterWorld;
  readonly #start: (host: SimulatedHost) => void;
  readonly #cuts = new Set<Cut>();
  readonly #ends: Promise<void>[] = [];

  readonly #kinds: Readonly<Record<string, (host: SimulatedHost, number: number) => void>> = {
    "weftd killed": (host) => this.#down(host, () => host.kill()),
    "weftd killed after some steps": (host) =>
      host.process.crashAfter(1 + this.#world.random.below(12), () => this.#down(host, () => host.kill())),
    "power cut": (host) => this.#down(host, () => host.powerOff()),
    "weftd frozen": (host) => host.freeze(this.#later(() => {})),
    "disk full": (host) => this.#trouble(host, "isDiskFull", true),
    "disk slow": (host) => this.#trouble(host, "slowestDiskMs", 3000),
    "clock jumps": (host) => this.#trouble(host, "clockOffsetMs", pick([2 * dayMs, -2 * dayMs], this.#world.random)),
    "partition after": (_, border) => this.#cut((from, to) => from <= border !== to <= border),
    "cable unplugged": (_, own) => this.#cut(unplugged(own)),
    "deaf to one other host": (_, own) => {
      const other = this.#anyNumber();
      this.#cut((from, to) => from === other && to === own && from !== to);
    },
    "cut off from one other host": (_, own) => {
      const pair = [own, this.#anyNumber()];
      this.#cut((from, to) => from !== to && pair.includes(from) && pair.includes(to));
    },
  };

  readonly #outages: Readonly<Record<string, (host: SimulatedHost, number: number) => void>> = {
    "switch away": () => this.#cut((from, to) => from !== to, 30_000),
    "VPN restarted": (_, own) => this.#cut(unplugged(own), 2000 + this.#world.random.below(2000)),
    "host paused": (host, own) => host.freeze(this.#cut(unplugged(own))),
  };

  /**
   * @param start starts the weftd of a host that is down.
   * @param options `hasOutages` adds faults, which changes every random choice of a seed.
   */
  constructor(world: ClusterWorld, start: (host: SimulatedHost) => void, { hasOutages = false } = {}) {
    if (hasOutages) this.#kinds = { ...this.#kinds, ...this.#outages };
    this.#world = world;
    this.#start = start;
    world.cut((from, to) => this.#cuts.values().some((isCut) => isCut(from, to)));
  }

  /** Begins one fault, of any kind unless one is named. Every fifth hits the manager, however many workers there are. */
  happen(kind?: string): void {
    const number = this.#world.random.below(5) === 0 ? 1 : this.#anyNumber();
    const host = this.#world.host(number);
    const kinds = Object.entries(this.#kinds).filter(([name]) => kind === undefined || name === kind);
    const [name, begin] = pick(kinds, this.#world.random);
    if (!host.isRunning) return;
    this.told.push(`${(this.#world.now / 1000).toFixed(1)} s: ${name}: ${host.name}`);
    begin(host, number);
  }

  /** Resolves when all faults have ended. No more kills follow. */
  async end(): Promise<void> {
    for (const host of this.#world.running()) host.process.crashAfter(Number.POSITIVE_INFINITY, () => {});
    await Promise.all(this.#ends);
  }

  #anyNumber(): number {
    return 1 + this.#world.random.below(this.#world.hosts.length);
  }

  #down(host: SimulatedHost, kill: () => void): void {
    kill();
    this.#later(() => host.isDown && this.#start(host));
  }

  #trouble<K extends keyof Troubles>({ process: { troubles } }: SimulatedHost, kind: K, value: Troubles[K]): void {
    const before = troubles[kind];
    if (before !== calm[kind]) return;
    troubles[kind] = value;
    this.#later(() => Object.assign(troubles, { [kind]: before }));
  }

  /** @returns how long it lasts */
  #cut(cut: Cut, forMs?: number): number {
    this.#cuts.add(cut);
    return this.#later(() => this.#cuts.delete(cut), forMs);
  }

  /** @returns the time until `end` runs */
  #later(end: () => unknown, delayMs = this.#world.random.below(longestMs)): number {
    this.#ends.push(new Promise<void>((resolve) => this.#world.after(delayMs, resolve)).then(() => void end()));
    return delayMs;
  }
}
