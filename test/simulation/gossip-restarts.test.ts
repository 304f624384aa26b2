// Daemons restart at nearly the same time, as when all hosts upgrade their package. Their containers keep running, so
// no host may lose the route to one, or reset a connection.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { resyncTimeoutMs } from "../../src/core/gossip/mod.ts";
import { type Cidr, parseCidr, parseIp, parseMac } from "../../src/lib/base/ip.ts";
import { silentLog } from "../../src/lib/base/log.ts";
import { givenSeedOr, searchOf } from "../../src/lib/base/testing-search.ts";
import { type NodePeerTable, openPeerTable } from "../../src/swarm/node/peers/peer-table.ts";
import { key, World } from "./gossip-world.ts";
import { SavedRecords } from "./saved-records.ts";
import { SimulatedGossip } from "./simulated-gossip.ts";
import { WeftProcess } from "./weft-process.ts";

const networks = ["1", "2", "3"];
/** The records of so many containers do not fit into one packet. */
const containersPerNetwork = 8;

/** Release 0.3.0 does not say which entries have ended. Like dockerd, 0.1.0 makes all nodes gossip too. */
const releases = { current: {}, "0.3.0": { meta: "weft1" }, "0.1.0": { isGossipOnly: true } } as const;
type Release = keyof typeof releases;

class Daemon {
  readonly address: string;
  /** The networks that the running process has joined: those on which the host had containers at its start. */
  joined = new Set<string>();
  /** The endpoints of other hosts that the running process has a route to, and a name for. */
  readonly routes = new Set<string>();
  readonly names = new Set<string>();
  /** The endpoints whose owner network policy knows. */
  readonly identities = new Set<string>();
  /** The endpoints whose name or owner was taken away, by any process. */
  readonly hidden = new Set<string>();
  /** The endpoints whose route was removed or whose connections were reset, by any process. */
  readonly givenUp = new Set<string>();
  /** The endpoints of this host. */
  readonly #containers = new Map<string, { readonly networkId: string; readonly address: Cidr }>();
  readonly #world: World;
  readonly #release: Release;
  readonly #savedRecords = new SavedRecords();
  #running: { process: WeftProcess; table: NodePeerTable; gossip: SimulatedGossip } | undefined;

  constructor(world: World, number: number, release: Release) {
    this.#world = world;
    this.#release = release;
    this.address = `192.0.2.${number}`;
    for (const networkId of networks) {
      for (let i = 1; i <= containersPerNetwork; i++) {
        const address = parseCidr(`10.${networkId}.${number}.${i}/16`);
        this.#containers.set(address.address, { networkId, address });
      }
    }
  }

  get endpoints(): string[] {
    return [...this.#containers.keys()];
  }

  endpointsOn(networkIds: ReadonlySet<string>): string[] {
    return [...this.#containers].flatMap(([id, { networkId }]) => (networkIds.has(networkId) ? [id] : []));
  }

  start(seeds: readonly Daemon[]): void {
    const world = this.#world;
    const process = new WeftProcess(world, world.random);
    const gossip = new SimulatedGossip(world, this.address, [key(1)], releases[this.#release]);
    let isJoined = false;
    const table = openPeerTable({
      gossip: () => (isJoined ? gossip : undefined),
      probe: async () => true,
      snapshot: this.#savedRecords.openFor(process),
      clock: process.clock,
      log: silentLog,
    });
    this.#running = { process, table, gossip };
    this.routes.clear();
    this.names.clear();
    this.identities.clear();
    this.joined = new Set(this.#containers.values().map(({ networkId }) => networkId));
    for (const networkId of this.joined) this.#recover(table, networkId);
    void gossip.join(seeds.filter((seed) => seed !== this).map(({ address }) => address));
    process.clock.after(world.random.below(1000), () => {
      isJoined = true;
      table.reopened();
    });
  }

  stop(): void {
    assert.ok(this.#running !== undefined);
    this.#running.table[Symbol.dispose]();
    this.#running.process.kill();
    this.#world.crash(this.#running.gossip.host);
  }

  /** @returns the id of its endpoint. */
  removeContainer(): string {
    const [first] = this.#containers;
    assert.ok(first !== undefined && this.#running !== undefined);
    const [id, { networkId }] = first;
    this.#containers.delete(id);
    this.#running.table.withdrawName(networkId, id);
    this.#running.table.withdrawPeer(networkId, id);
    return id;
  }

  /** Ends containers while the daemon is stopped. @returns the ids of their endpoints. */
  loseContainers(count: number): string[] {
    const ids = this.endpoints.slice(0, count);
    for (const id of ids) this.#containers.delete(id);
    return ids;
  }

  #recover(table: NodePeerTable, networkId: string): void {
    void table.join(networkId);
    table.watchPeers(networkId, (id, peer) => {
      if (peer !== undefined) this.routes.add(id);
      else if (this.routes.delete(id)) this.givenUp.add(id);
      if (peer?.owner !== undefined) this.identities.add(id);
      else if (this.identities.delete(id)) this.hidden.add(id);
    });
    table.watchNames(networkId, (id, name) => {
      if (name !== undefined) this.names.add(id);
      else if (this.names.delete(id)) this.hidden.add(id);
    });
    table.watchAbandoned?.(networkId, (name) => this.givenUp.add(name.endpointId));
    for (const [id, { address, networkId: of }] of this.#containers) {
      if (of !== networkId) continue;
      const mac = parseMac("02:42:0a:00:00:01");
      const owner = { kind: "service", id: "web", hasRules: false } as const;
      table.publishPeer(networkId, { endpointId: id, address, mac, vtep: parseIp(this.address), isWeft: true, owner });
      table.publishName(networkId, {
        endpointId: id,
        name: id,
        address: address.address,
        serviceName: "",
        serviceId: "",
        virtualIp: undefined,
        serviceAliases: [],
        taskAliases: [],
        ingressPorts: [],
        phase: "active",
        isWeft: true,
        sourceAffinity: false,
        masquerade: false,
        owner: undefined,
      });
    }
  }
}

async function runFor(world: World, ms: number): Promise<void> {
  const end = world.now + ms;
  while (world.runNext(end)) await nextTurn();
  world.runFor(end - world.now);
}

function endpointsBeside(daemon: Daemon, daemons: readonly Daemon[]): Set<string> {
  return new Set(daemons.flatMap((other) => (other === daemon ? [] : other.endpointsOn(daemon.joined))));
}

async function startCluster(world: World, swarm: readonly Release[]): Promise<Daemon[]> {
  const daemons = swarm.map((release, i) => new Daemon(world, i + 1, release));
  for (const daemon of daemons) daemon.start(daemons);
  const isKnown = (daemon: Daemon) =>
    daemon.names.size + daemon.routes.size === 2 * endpointsBeside(daemon, daemons).size;
  do await runFor(world, 15_000);
  while (world.now < 300_000 && !daemons.every(isKnown));
  assertAllKnown(daemons);
  return daemons;
}

function assertAllKnown(daemons: readonly Daemon[]): void {
  for (const daemon of daemons) {
    const others = endpointsBeside(daemon, daemons);
    assert.deepEqual([daemon.routes, daemon.names, daemon.identities], [others, others, others], daemon.address);
  }
}

/** Restarts all daemons within three seconds. */
function restartAll(world: World, daemons: readonly Daemon[]): void {
  for (const daemon of daemons) {
    const stopsMs = world.random.below(2000);
    world.after(stopsMs, () => daemon.stop());
    world.after(stopsMs + world.random.below(1000), () => daemon.start(daemons));
  }
}

const current = (hosts: number) => Array.from({ length: hosts }, (): Release => "current");
const mixed: readonly Release[] = ["current", "0.3.0", "current", "0.3.0", "current"];

for (const seed of givenSeedOr([1, 2])) {
  for (const swarm of [current(2), current(5), mixed, ["current", "0.1.0", "current"] as const]) {
    test(`busy daemons that restart together give up no container: ${swarm.join(", ")} (SEED=${seed})`, async () => {
      const world = new World({ seed, maxLatencyMs: 100 });
      const daemons = await startCluster(world, swarm);
      for (let round = 0; round < 5; round++) {
        restartAll(world, daemons);
        await runFor(world, 15_000);
        for (const { address, givenUp } of daemons) assert.deepEqual([...givenUp], [], `${address} in round ${round}`);
        assertAllKnown(daemons);
      }
    });
  }

  test(`a daemon forgets the containers that ended while it was away (SEED=${seed})`, async () => {
    const world = new World({ seed });
    const daemons = await startCluster(world, mixed);
    const [away, ...others] = daemons;
    assert.ok(away !== undefined);
    away.stop();
    const ended = others.map((daemon) => daemon.removeContainer());
    await runFor(world, 10_000);
    away.start(daemons);
    await runFor(world, 3000);
    const running = endpointsBeside(away, daemons);
    assert.deepEqual([away.names, away.identities], [running, running]);
    assert.deepEqual(away.givenUp, new Set(ended.filter((_, i) => mixed[i + 1] === "current")));
    await runFor(world, resyncTimeoutMs);
    assert.deepEqual(away.givenUp, new Set(ended));
    assertAllKnown(daemons);
  });

  for (const release of ["current", "0.3.0"] as const) {
    test(`others forget the containers that a daemon lost while it was away: ${release} (SEED=${seed})`, async () => {
      const world = new World({ seed });
      const daemons = await startCluster(world, [release, ...current(3)]);
      const [away, ...others] = daemons;
      assert.ok(away !== undefined);
      away.stop();
      // It does not join the first network again.
      const ended = new Set(away.loseContainers(containersPerNetwork + 1));
      away.start(daemons);
      await runFor(world, 3000);
      for (const { hidden, givenUp } of others) {
        assert.deepEqual([hidden, givenUp], [ended, release === "current" ? ended : new Set()]);
      }
      await runFor(world, resyncTimeoutMs);
      for (const { hidden, givenUp } of others) assert.deepEqual([hidden, givenUp], [ended, ended]);
    });
  }
}

const hosts = 5;
const { seed, count: rounds } = searchOf({ sample: 4, round: 20 });

test(`${hosts * rounds} restarts with delays of up to 2 s hide no name and lose no route (SEED=${seed})`, async () => {
  const world = new World({ seed, maxLatencyMs: 2000 });
  const daemons = await startCluster(world, current(hosts));
  const ended = new Set<string>();
  for (let round = 0; round < rounds; round++) {
    ended.add(daemons[world.random.below(hosts)]?.removeContainer() ?? "");
    restartAll(world, daemons);
    await runFor(world, 5000 + world.random.below(30_000));
  }
  // A record that is only waiting for its timeout would go in this time.
  await runFor(world, 2 * resyncTimeoutMs);
  for (const { address, givenUp, hidden } of daemons) {
    assert.deepEqual([[...givenUp.difference(ended)], [...hidden.difference(ended)]], [[], []], address);
  }
  assertAllKnown(daemons);
});
