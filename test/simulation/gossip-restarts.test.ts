// Daemons restart at nearly the same time, as when all hosts upgrade their package. Their containers keep running, so
// no host may lose the route to one, or reset a connection.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Cidr, parseCidr, parseIp, parseMac } from "../../src/base/ip.ts";
import { silentLog } from "../../src/base/log.ts";
import { type NodePeerTable, openPeerTable } from "../../src/node/peers/peer-table.ts";
import type { RemoteRecord } from "../../src/node/peers/remote-records.ts";
import { key, World } from "./gossip-world.ts";
import { SimulatedGossip } from "./simulated-gossip.ts";
import { WeftProcess } from "./weft-process.ts";

const networks = ["1", "2", "3"];
/** The records of so many containers do not fit into one packet. */
const containersPerNetwork = 8;

class Daemon {
  readonly address: string;
  /** The endpoints of other hosts that the running process has a route to, and a name for. */
  readonly routes = new Set<string>();
  readonly names = new Set<string>();
  /** The endpoints whose route was removed or whose connections were reset, by any process. */
  readonly givenUp = new Set<string>();
  /** The endpoints of this host. */
  readonly #containers = new Map<string, { readonly networkId: string; readonly address: Cidr }>();
  readonly #world: World;
  #snapshot: RemoteRecord[] | undefined;
  #running: { process: WeftProcess; table: NodePeerTable; gossip: SimulatedGossip } | undefined;

  constructor(world: World, number: number) {
    this.#world = world;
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

  start(seeds: readonly Daemon[]): void {
    const world = this.#world;
    const process = new WeftProcess(world, world.random);
    const gossip = new SimulatedGossip(world, this.address, [key(1)]);
    let isJoined = false;
    const table = openPeerTable({
      gossip: () => (isJoined ? gossip : undefined),
      probe: async () => true,
      snapshot: {
        read: () => this.#snapshot,
        write: (records) => {
          this.#snapshot = records;
        },
      },
      clock: process.clock,
      log: silentLog,
    });
    this.#running = { process, table, gossip };
    this.routes.clear();
    this.names.clear();
    for (const networkId of networks) this.#recover(table, networkId);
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

  #recover(table: NodePeerTable, networkId: string): void {
    void table.join(networkId);
    table.watchPeers(networkId, (id, peer) => {
      if (peer !== undefined) this.routes.add(id);
      else if (this.routes.delete(id)) this.givenUp.add(id);
    });
    table.watchNames(networkId, (id, name) => (name === undefined ? this.names.delete(id) : this.names.add(id)));
    table.watchAbandoned?.(networkId, (name) => this.givenUp.add(name.endpointId));
    for (const [id, { address, networkId: of }] of this.#containers) {
      if (of !== networkId) continue;
      const mac = parseMac("02:42:0a:00:00:01");
      table.publishPeer(networkId, { endpointId: id, address, mac, vtep: parseIp(this.address), isWeft: true });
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
        disabled: false,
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

async function startCluster(world: World, hosts: number): Promise<Daemon[]> {
  const daemons = Array.from({ length: hosts }, (_, i) => new Daemon(world, i + 1));
  for (const daemon of daemons) daemon.start(daemons);
  await runFor(world, 15_000);
  assertAllKnown(daemons);
  return daemons;
}

function assertAllKnown(daemons: readonly Daemon[]): void {
  for (const daemon of daemons) {
    const others = new Set(daemons.flatMap((other) => (other === daemon ? [] : other.endpoints)));
    assert.deepEqual([daemon.routes, daemon.names], [others, others], daemon.address);
  }
}

const chosen = process.env["SEED"];
for (const seed of chosen === undefined ? [1, 2, 3, 4] : [Number(chosen)]) {
  for (const hosts of [2, 5]) {
    test(`${hosts} busy daemons that restart together give up no container (SEED=${seed})`, async () => {
      const world = new World({ seed, maxLatencyMs: 100 });
      const daemons = await startCluster(world, hosts);
      for (let round = 0; round < 5; round++) {
        for (const daemon of daemons) {
          const stopsMs = world.random.below(2000);
          world.after(stopsMs, () => daemon.stop());
          world.after(stopsMs + world.random.below(1000), () => daemon.start(daemons));
        }
        await runFor(world, 15_000);
        for (const { address, givenUp } of daemons) assert.deepEqual([...givenUp], [], `${address} in round ${round}`);
        assertAllKnown(daemons);
      }
    });
  }

  test(`a daemon forgets the containers that ended while it was away (SEED=${seed})`, async () => {
    const world = new World({ seed });
    const daemons = await startCluster(world, 5);
    const [away, ...others] = daemons;
    assert.ok(away !== undefined);
    away.stop();
    const ended = others.map((daemon) => daemon.removeContainer());
    await runFor(world, 10_000);
    away.start(daemons);
    await runFor(world, 2000);
    assert.deepEqual(away.names, new Set(others.flatMap(({ endpoints }) => endpoints)));
    await runFor(world, 75_000);
    assert.deepEqual(away.givenUp, new Set(ended));
    assertAllKnown(daemons);
  });
}
