import assert from "node:assert/strict";
import { withSignal } from "../../src/lib/base/async.ts";
import { EngineError } from "../../src/lib/base/errors.ts";
import { pick } from "../faults/fault.ts";
import { Accidents } from "./accidents.ts";
import { addressesHeldTwice } from "./cluster-truth.ts";
import type { ClusterWorld } from "./cluster-world.ts";
import { wrongServices } from "./service-truth.ts";
import { ServiceUsers } from "./service-users.ts";
import type { SimulatedHost } from "./simulated-host.ts";

const networks = ["cloth", "silk"];

/** Users who run, move and remove containers and change services at random, in calm times or amid accidents. */
export class Churn {
  readonly #world: ClusterWorld;
  readonly accidents: Accidents | undefined;
  readonly #services: ServiceUsers;
  readonly #underWay = new Set<Promise<void>>();
  #count = 0;

  constructor(world: ClusterWorld, mood: "calm" | "rough", options: { readonly hasOutages?: boolean } = {}) {
    this.#world = world;
    this.#services = new ServiceUsers(world, networks);
    this.accidents = mood === "calm" ? undefined : new Accidents(world, (host) => this.#boot(host), options);
  }

  async play(steps = 80): Promise<void> {
    for (const network of networks) await this.#world.createNetwork(network);
    for (let i = 0; i < steps; i++) {
      if (this.accidents !== undefined && this.#world.random.below(6) === 0) this.accidents.happen();
      else if (this.#world.hasServices && this.#world.random.below(5) === 0) this.#follow(this.#services.changeOne());
      else this.#wish();
      await this.#world.runFor(this.#world.random.below(400));
      assert.deepEqual([...addressesHeldTwice(this.#world), ...wrongServices(this.#world)], []);
    }
  }

  /** Waits until all accidents are over, every host is up again, and every user has a response. */
  async end(): Promise<void> {
    await this.#world.finish(this.accidents?.end() ?? Promise.resolve());
    await this.#world.finish(Promise.all(this.#underWay), 120_000);
    const down = this.#world.hosts.filter((host) => host.isDown);
    await this.#world.finish(Promise.all(down.map((host) => host.start())), 120_000);
    assert.deepEqual(this.#services.differences(), []);
  }

  /** Gives one service three tasks, because the users may have left none. */
  async ensureService(): Promise<void> {
    const manager = this.#world.manager.manager ?? assert.fail("the manager is down");
    await this.#world.finish(this.#services.change(manager, 0, { replicas: 3 }));
  }

  #boot(host: SimulatedHost): void {
    const boot = async () => {
      await host.start();
      await Promise.allSettled(host.restartLost());
    };
    this.#begin(host, boot());
  }

  #wish(): void {
    const on = 1 + this.#world.random.below(this.#world.hosts.length);
    const host = this.#world.host(on);
    if (!host.isServing) return;
    const plain = host.containers.keys().filter((name) => !host.isTask(name));
    const container = pick([...plain, ""], this.#world.random);
    if (container === "" || this.#world.random.below(3) === 0) {
      const chosen = this.#world.random.below(4) === 0 ? networks : [pick(networks, this.#world.random)];
      this.#count += 1;
      this.#begin(host, this.#world.run(`c${this.#count}`, { on, networks: chosen }));
    } else if (this.#world.random.below(2) === 0) this.#begin(host, host.remove(container));
    else this.#begin(host, this.#move(host, container));
  }

  /** Moves a container to another host, with its address. */
  async #move(host: SimulatedHost, name: string): Promise<void> {
    const network = host.containers.get(name)?.endpoints[0]?.network ?? "";
    const address = host.address4(name, network);
    const on = 1 + this.#world.random.below(this.#world.hosts.length);
    await host.remove(name);
    const target = this.#world.host(on);
    if (target.isServing) this.#begin(target, this.#world.runWithAddress(name, { on, network, address }));
  }

  /**
   * Begins an act of a user. Its result does not count if its host dies, or if it is refused while there are accidents.
   */
  #begin(host: SimulatedHost, work: Promise<void>): void {
    const { process } = host;
    const done = withSignal(work, process.ended).catch((error: unknown) => {
      if (!process.isRunning) return;
      if (this.accidents === undefined || !(error instanceof EngineError)) throw error;
    });
    this.#follow(done);
  }

  #follow(done: Promise<void>): void {
    // `end` throws it.
    done.catch(() => {});
    this.#underWay.add(done);
  }
}
