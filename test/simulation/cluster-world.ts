import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { NetworkSpec } from "../../src/core/network/mod.ts";
import type { IpAddress } from "../../src/lib/base/ip.ts";
import type { Log } from "../../src/lib/base/log.ts";
import type { Random } from "../../src/lib/base/random.ts";
import { givenSeedOr } from "../../src/lib/base/testing-search.ts";
import { MemoryStore } from "../../src/lib/store/mod.ts";
import { disagreements } from "./cluster-truth.ts";
import { foundSwarm } from "./control-plane.ts";
import { World } from "./gossip-world.ts";
import { orderFiles } from "./ordered-files.ts";
import { realWork, SimulatedCertificates } from "./simulated-certificates.ts";
import { type HostOptions, SimulatedHost } from "./simulated-host.ts";
import { WeftProcess } from "./weft-process.ts";

orderFiles();

export interface ClusterOptions {
  readonly seed: number;
  readonly hosts: number;
  /** The share of gossip datagrams that is lost, 0 to 100. Streams always arrive, because TCP sends again. */
  readonly lossPercent?: number;
  /** Whether the manager and the nodes also run services. This changes every random choice of a seed. */
  readonly hasServices?: boolean;
  /** Whether nodes have real certificates, and the manager rotates keys. This changes every random choice too. */
  readonly hasRotations?: boolean;
  readonly log?: Log;
}

/**
 * A swarm in one process: machines with real modules of weftd over fake kernels, a network that delays, loses and cuts,
 * and a clock that only moves when everybody waits for it. All random choices come from the seed.
 */
export class ClusterWorld implements Disposable {
  readonly random: Random;
  readonly hasServices: boolean;
  /** Every container name that was ever used. Names of removed containers must not resolve. */
  readonly names = new Set<string>();
  /** Overlay networks by name. */
  readonly overlays = new Map<string, string>();
  /** The contradiction that stayed longest in the last `agree`. */
  lastWrong = "";
  readonly #options: ClusterOptions;
  readonly #wire: World;
  readonly #hosts: SimulatedHost[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), "weft-simulation-"));

  private constructor(options: ClusterOptions) {
    const { seed, lossPercent = 0, hasServices = false } = options;
    this.#options = options;
    this.#wire = new World({ seed, lossPercent });
    this.hasServices = hasServices;
    this.random = this.#wire.random;
  }

  /** Opens a cluster in which all hosts are up and in the swarm. */
  static async open(options: ClusterOptions): Promise<ClusterWorld> {
    const { hosts: count, hasRotations = false } = options;
    const world = new ClusterWorld(options);
    const { random } = world;
    const store = new MemoryStore();
    const process = new WeftProcess(world.#wire, random);
    // Workers with certificates join afterwards.
    const founding = foundSwarm(store, { process, random, count: hasRotations ? 1 : count, hasRotations });
    for (const [i, nodeId] of (await world.finish(founding)).entries()) {
      const certificates = hasRotations ? world.#newCertificates() : undefined;
      world.#place(i + 1, { nodeId, store: i === 0 ? store : new MemoryStore(), certificates });
    }
    await world.finish(world.manager.start());
    await world.finish(Promise.all(world.hosts.slice(1).map((host) => host.start())));
    while (world.hosts.length < count) await world.join(world.hosts.length + 1);
    await world.agree();
    return world;
  }

  get hosts(): readonly SimulatedHost[] {
    return this.#hosts;
  }

  get timers(): number {
    return this.#wire.timers;
  }

  get now(): number {
    return this.#wire.now;
  }

  get packets(): number {
    return this.#wire.packets;
  }

  get manager(): SimulatedHost {
    return this.host(1);
  }

  /** Forwarding and neighbour entries of a host for a network. */
  entries(host: SimulatedHost, network: string): readonly string[] {
    const id = this.overlays.get(network) ?? "";
    return host.kernel.neighbours({ path: `${host.execRoot}/netns/1-${id.slice(0, 10)}` }, "vxlan0");
  }

  /** The host with this number. Hosts count from 1, as their addresses do. */
  host(number: number): SimulatedHost {
    const found = this.hosts[number - 1];
    assert.ok(found !== undefined, `there is no host ${number}`);
    return found;
  }

  running(): readonly SimulatedHost[] {
    return this.hosts.filter((host) => host.isRunning);
  }

  /** Joins a worker without data as this host, as after `docker swarm leave`. This needs `hasRotations`. */
  async join(number: number): Promise<void> {
    const { manager } = this.manager;
    assert.ok(manager !== undefined, "the manager is down");
    const certificates = this.#newCertificates();
    const nodeId = await this.finish(certificates.join(manager));
    this.#place(number, { nodeId, store: new MemoryStore(), certificates });
    await this.finish(this.host(number).start());
  }

  async createNetwork(name: string, options: NetworkSpec["options"] = {}): Promise<void> {
    const { network } = await this.finish(
      this.manager.room.networks.create({ ...overlaySpec(name), options }, new AbortController().signal),
    );
    this.overlays.set(name, network.id);
  }

  async removeNetwork(name: string): Promise<void> {
    await this.finish(this.manager.room.networks.remove(name, new AbortController().signal));
    this.overlays.delete(name);
  }

  /** Begins to run a container. This is for several at once, or for one that may fail. */
  run(name: string, where: { readonly on: number; readonly networks: readonly string[] }): Promise<void> {
    this.names.add(name);
    return this.host(where.on)
      .run(name, where.networks)
      .then(() => {});
  }

  async runWithAddress(
    name: string,
    where: { readonly on: number; readonly network: string; readonly address: IpAddress },
  ): Promise<void> {
    this.names.add(name);
    await this.host(where.on).run(name, [{ network: where.network, ipv4: where.address }]);
  }

  /** Cuts packets and connections between the two sides. */
  partition(side: (hostNumber: number) => boolean): void {
    this.cut((one, other) => side(one) !== side(other));
  }

  /** Cuts packets and connections from one host to another. */
  cut(isCut: (from: number, to: number) => boolean): void {
    const numbers = new Map<string, number>(this.hosts.map(({ address }, at) => [address, at + 1]));
    this.#wire.cut((from, to) => isCut(numbers.get(from) ?? 0, numbers.get(to) ?? 0));
  }

  heal(): void {
    this.#wire.cut(() => false);
  }

  after(delayMs: number, act: () => void): void {
    this.#wire.after(delayMs, act);
  }

  /** Lets time pass until the work is done. Rejects if the work does. */
  async finish<T>(work: Promise<T>, limitMs = 60_000): Promise<T> {
    const end = this.now + limitMs;
    let isDone = false;
    const done = () => {
      isDone = true;
    };
    work.then(done, done);
    await this.#rest();
    while (!isDone) {
      assert.ok(this.#wire.runNext(end), `not done within ${limitMs} ms`);
      await this.#rest();
    }
    return work;
  }

  async runFor(ms: number): Promise<void> {
    const end = this.now + ms;
    await this.#rest();
    while (this.#wire.runNext(end)) await this.#rest();
    this.#wire.runFor(end - this.now);
  }

  /** See `World.skip`. */
  skip(ms: number): void {
    this.#wire.skip(ms);
  }

  /** Lets time pass until there are no contradictions. Returns how long that took. */
  async agree(limitMs = 60_000): Promise<number> {
    const start = this.now;
    for (;;) {
      // A check of a large cluster costs more than the time between two checks.
      await this.runFor(Math.max(50, (this.now - start) / 10));
      const found = await disagreements(this);
      if (found.length === 0) return this.now - start;
      this.lastWrong = found[0] ?? "";
      if (this.now - start < limitMs) continue;
      const shown = found.slice(0, 12).join("\n  ");
      assert.fail(`${found.length} disagreements after ${limitMs} ms:\n  ${shown}`);
    }
  }

  /** Like `agree`, but it must also stay so. */
  async settle(limitMs = 60_000, stayMs = 40_000): Promise<number> {
    const ms = await this.agree(limitMs);
    await this.runFor(stayMs);
    const found = await disagreements(this);
    assert.deepEqual(found, [], "it did not stay so");
    return ms;
  }

  [Symbol.dispose](): void {
    for (const host of this.hosts) host.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #newCertificates(): SimulatedCertificates {
    return new SimulatedCertificates(mkdtempSync(join(this.#directory, "certificates-")));
  }

  #place(number: number, node: Pick<HostOptions, "nodeId" | "store" | "certificates">): void {
    const { seed, log } = this.#options;
    const name = `h${number}`;
    this.#hosts[number - 1] = new SimulatedHost({
      ...node,
      world: this.#wire,
      name,
      address: `10.0.0.${number}`,
      seed: seed * 1000 + number - 1,
      manager: () => this.manager,
      isManager: number === 1,
      hasServices: this.hasServices,
      execRoot: this.#directory,
      ...(log === undefined ? {} : { log: log.child({ host: name }) }),
    });
  }

  /** Waits until nobody has anything to do before the clock moves. */
  async #rest(): Promise<void> {
    do {
      if (realWork.size > 0) await Promise.allSettled(realWork);
      await nextTurn();
    } while (isBusy() || realWork.size > 0);
  }
}

/** Whether Node will call back in further turns of the event loop, by its own list. Files are read at once. */
function isBusy(): boolean {
  return process.getActiveResourcesInfo().includes("Immediate");
}

function overlaySpec(name: string): NetworkSpec {
  return {
    name,
    driver: "overlay",
    scope: undefined,
    ipam: { driver: "default", options: {}, pools: [] },
    enableIpv4: true,
    enableIpv6: false,
    internal: false,
    attachable: true,
    ingress: false,
    configOnly: false,
    configFrom: undefined,
    options: {},
    labels: {},
  };
}

/** Defines one test per seed. A failure names its seed, and `SEED=n` in the environment runs only that one. */
export function scenario(
  name: string,
  options: Omit<ClusterOptions, "seed"> & {
    readonly seeds?: readonly number[];
  },
  act: (world: ClusterWorld) => Promise<void>,
): void {
  for (const seed of givenSeedOr(options.seeds ?? [1])) {
    test(`${name} (SEED=${seed})`, async () => {
      using world = await ClusterWorld.open({ ...options, seed });
      await act(world);
    });
  }
}
