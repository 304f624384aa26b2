// Measures what single modules take, without weftd and clients around them: `node bench/modules.ts` as root. Medians,
// least and most in milliseconds.
import { test } from "node:test";
import type { KernelObject } from "../src/core/kernel/mod.ts";
import { testSpec } from "../src/core/network/testing/records.ts";
import { parseIp, parseMac } from "../src/lib/base/ip.ts";
import { inOwnMachine, openWorld, type World } from "../test/support/network-world.ts";
import { quantile } from "./figures.ts";

const signal = new AbortController().signal;

async function measure(what: string, times: number, act: (n: number) => unknown): Promise<void> {
  const took: number[] = [];
  for (let n = 0; n < times; n++) {
    const start = performance.now();
    await act(n);
    took.push(performance.now() - start);
  }
  const [median, least, most] = [quantile(took, 0.5), Math.min(...took), Math.max(...took)];
  console.log(`${what}: ${median.toFixed(1)} (${least.toFixed(1)}..${most.toFixed(1)}) ms`);
}

const port = (containerPort: number, hostPort: number) => ({
  protocol: "tcp" as const,
  containerPort,
  hostAddress: undefined,
  hostPortFirst: hostPort,
  hostPortLast: hostPort,
});

/** Target: 10 ms for an endpoint with a published port. */
async function endpoints(world: World): Promise<void> {
  await world.room.networks.create(testSpec("front"), signal);
  const requests = Array.from({ length: 15 }, (_, n) =>
    world.request(`c${n}`, "front", { publish: [port(80, 20_000 + n)] }),
  );
  const of = (n: number) => requests[n] as (typeof requests)[number];
  for (const { sandboxId } of requests) await world.room.containers.prepareSandbox(sandboxId, "private");
  await measure("an endpoint on a bridge, with a port", 15, (n) => world.room.containers.openSandbox(of(n), signal));
  await measure("its end", 15, (n) => world.room.containers.closeSandbox(of(n).sandboxId, signal));
  const publish = Array.from({ length: 200 }, (_, n) => port(1000 + n, 21_000 + n));
  const wide = world.request("wide", "front", { publish });
  await measure("an endpoint with 200 ports", 1, () => world.room.containers.openSandbox(wide, signal));
}

/** A packet socket for each announcement would take 6 to 23 ms of the main thread: they share one. Target: 100 ms for 20. */
async function announcements({ kernel, outside }: World): Promise<void> {
  await measure("20 announcements", 5, () => {
    for (let n = 0; n < 20; n++) kernel.announce(outside, "eth0", parseIp("192.0.2.2"), parseMac("02:42:0a:01:00:01"));
  });
}

/** One more costs the same whatever is there. Target: 5 ms. */
async function elements({ kernel, outside: ns }: World): Promise<void> {
  const body = "map m { type ipv4_addr . inet_service : ipv4_addr; }";
  const element = (key: string): KernelObject => ({
    kind: "nft-element",
    ns,
    element: { family: "ip", table: "weft", set: "m", key, value: "10.1.0.1" },
  });
  const many = Array.from({ length: 10_000 }, (_, n) => element(`10.0.${n >> 8}.${n & 255} . 80`));
  await kernel.reconcile("net", [{ kind: "nft-table", ns, table: { family: "ip", name: "weft", body } }], signal);
  await measure("10 000 elements of a map", 1, () => kernel.reconcile("load", many, signal));
  const one = [element("10.9.9.9 . 80")];
  await measure("one element more", 20, (n) => kernel.reconcile("one", n % 2 === 0 ? one : [], signal));
}

inOwnMachine(import.meta.filename, () => {
  test("what modules take", async () => {
    await using world = await openWorld();
    await endpoints(world);
    await announcements(world);
    await elements(world);
  });
});
