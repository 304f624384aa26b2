// Measures what one more container and one more network cost on a host that has many: time, and what was asked of the kernel. Runs in
// a machine of its own (new network and mount namespaces), with the real kernel and without containers: full-host-run.ts shows it.
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type KernelOperations, kernelOperations } from "../src/core/kernel/mod.ts";
import { testSpec } from "../src/core/network/testing/records.ts";
import { parseCidr } from "../src/lib/base/ip.ts";
import { openWorld, shell, type World } from "../test/support/network-world.ts";

const signal = new AbortController().signal;

/** Containers that are started side by side while the host grows. */
const together = 10;
/** The one that comes and goes; no other has its number. */
const extraNumber = 40_000;

/** One act, measured several times at one size. */
export interface Measure {
  readonly act: string;
  readonly endpoints: number;
  readonly networks: number;
  readonly medianMs: number;
  /** The CPU time of this process, with the kernel's work for it. */
  readonly medianCpuMs: number;
  /** The CPU time of one act. */
  readonly operations: Readonly<KernelOperations>;
}

export interface Curve {
  readonly measures: readonly Measure[];
  readonly restartMs: number;
  readonly bytesPerEndpoint: number;
  readonly descriptorsPerEndpoint: number;
}

/** `sizes` in order, smallest first: endpoints, and networks that they are spread over. */
export async function measureScale(
  sizes: readonly { readonly endpoints: number; readonly networks: number }[],
  options: { readonly samples: number; readonly restarts: boolean },
): Promise<Curve> {
  const world = await openWorld({
    keeps: true,
    config: { defaultAddressPools: [{ base: parseCidr("10.0.0.0/8"), size: 24 }] },
  });
  const grown = new Host(world);
  const measures: Measure[] = [];
  let first: Memory | undefined;
  for (const size of sizes) {
    await grown.growTo(size);
    first ??= memory(grown.endpoints);
    for (const measured of await measureAll(grown.acts(), options.samples)) measures.push({ ...measured, ...size });
  }
  const last = memory(grown.endpoints);
  const more = Math.max(1, last.endpoints - (first?.endpoints ?? 0));
  const start = performance.now();
  if (options.restarts) await grown.restart();
  const restartMs = performance.now() - start;
  await world.room[Symbol.asyncDispose]();
  await world.kernel[Symbol.asyncDispose]();
  // The rest goes with this machine.
  shell(`umount -l ${world.execRoot}/netns/*; rm -rf ${world.directory}`);
  return {
    measures,
    restartMs,
    bytesPerEndpoint: (last.bytes - (first?.bytes ?? 0)) / more,
    descriptorsPerEndpoint: (last.descriptors - (first?.descriptors ?? 0)) / more,
  };
}

/** Later announcements of the endpoints that are there would count for the acts that are measured. */
const announcedOnce = { "com.docker.network.advertise_addr_nmsgs": "1" };

interface Act {
  readonly name: string;
  run(): Promise<void>;
}

/** Containers `c0`, `c1`, … on networks `n0`, `n1`, …, each with a published port. */
class Host {
  readonly #world: World;
  #endpoints = 0;
  #networks = 0;
  /** The network that a container was put on while there were fewer. */
  readonly #networkOf = new Map<number, string>();

  constructor(world: World) {
    this.#world = world;
  }

  get endpoints(): number {
    return this.#endpoints;
  }

  async growTo(size: { readonly endpoints: number; readonly networks: number }): Promise<void> {
    const { room } = this.#world;
    for (; this.#networks < size.networks; this.#networks++) {
      await room.networks.create(testSpec(`n${this.#networks}`, { options: announcedOnce }), signal);
    }
    while (this.#endpoints < size.endpoints) {
      const count = Math.min(together, size.endpoints - this.#endpoints);
      await Promise.all(Array.from({ length: count }, (_, i) => this.#open(this.#endpoints + i)));
      this.#endpoints += count;
      // With a store in memory nothing else lets the event loop turn.
      await sleep(1);
    }
  }

  /** In an order in which each undoes the one before. */
  acts(): readonly Act[] {
    const { room } = this.#world;
    const extra = () => this.#request(extraNumber);
    return [
      { name: "open a sandbox", run: async () => void (await room.containers.openSandbox(extra(), signal)) },
      {
        name: "connect",
        run: async () => void (await room.containers.connect(extra().sandboxId, endpoint("bridge"), signal)),
      },
      { name: "disconnect", run: () => room.containers.disconnect(extra().sandboxId, "bridge", signal) },
      { name: "close a sandbox", run: () => room.containers.closeSandbox(extra().sandboxId, signal) },
      { name: "create a network", run: async () => void (await room.networks.create(testSpec("extra"), signal)) },
      { name: "remove a network", run: () => room.networks.remove("extra", signal) },
    ];
  }

  async restart(): Promise<void> {
    await this.#world.restart();
    const alive = new Set<string>();
    for (let i = 0; i < this.#endpoints; i++) alive.add(await this.#open(i));
    await this.#world.room.containers.recovered(alive, signal);
  }

  async #open(number: number): Promise<string> {
    const request = this.#request(number);
    await this.#world.room.containers.openSandbox(request, signal);
    return request.sandboxId;
  }

  #request(number: number) {
    const hostPort = 10_000 + (number % 50_000);
    const publish = {
      protocol: "tcp",
      containerPort: 80,
      hostAddress: undefined,
      hostPortFirst: hostPort,
      hostPortLast: hostPort,
    } as const;
    const network = this.#networkOf.get(number) ?? `n${number % this.#networks}`;
    if (number !== extraNumber) this.#networkOf.set(number, network);
    const request = this.#world.request(`c${number}`, network, { publish: [publish] });
    return { ...request, filesDirectory: "" };
  }
}

function endpoint(network: string) {
  const nothing = { ipv4: undefined, ipv6: undefined, mac: undefined, aliases: [], links: [], driverOptions: {} };
  return { network, ...nothing, gatewayPriority: 0 };
}

/** Rounds of all acts in their order, so that each finds the same every time; medians. */
async function measureAll(
  acts: readonly Act[],
  samples: number,
): Promise<readonly Pick<Measure, "act" | "medianMs" | "medianCpuMs" | "operations">[]> {
  const found = acts.map(({ name }) => ({
    act: name,
    times: [] as number[],
    cpu: [] as number[],
    counts: [] as KernelOperations[],
  }));
  for (let round = 0; round < samples; round++) {
    for (const [index, act] of acts.entries()) {
      // Notifications of the act before are read by then, and what it left to threads of the pool is through.
      await sleep(20);
      const before = kernelOperations();
      const start = performance.now();
      const cpu = process.cpuUsage();
      await act.run();
      found[index]?.times.push(performance.now() - start);
      const { user, system } = process.cpuUsage(cpu);
      found[index]?.cpu.push((user + system) / 1000);
      await sleep(20);
      found[index]?.counts.push(difference(before, kernelOperations()));
    }
  }
  return found.map(({ act, times, cpu, counts }) => ({
    act,
    medianMs: median(times),
    medianCpuMs: median(cpu),
    operations: medians(counts),
  }));
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}

function medians(all: readonly KernelOperations[]): KernelOperations {
  return mapOperations((key) => median(all.map((one) => one[key])));
}

interface Memory {
  readonly endpoints: number;
  readonly bytes: number;
  readonly descriptors: number;
}

function memory(endpoints: number): Memory {
  globalThis.gc?.();
  return { endpoints, bytes: process.memoryUsage().heapUsed, descriptors: readdirSync("/proc/self/fd").length };
}

function difference(a: KernelOperations, b: KernelOperations): KernelOperations {
  return mapOperations((key) => b[key] - a[key]);
}

function mapOperations(value: (key: keyof KernelOperations) => number): KernelOperations {
  return {
    netlinkRequests: value("netlinkRequests"),
    netlinkMessages: value("netlinkMessages"),
    nftTransactions: value("nftTransactions"),
    nftListings: value("nftListings"),
    nftBytes: value("nftBytes"),
    sysctls: value("sysctls"),
    waits: value("waits"),
    events: value("events"),
  };
}
