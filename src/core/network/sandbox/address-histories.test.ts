// An address stays with its owner, whatever its neighbours, weftd and the host go through (docs/decisions/addresses.md).
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hasCode } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import { type IpAddress, parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { seededRandom } from "../../../lib/base/random.ts";
import { seedsOf } from "../../../lib/base/testing-search.ts";
import { MemoryStore } from "../../../lib/store/mod.ts";
import { openFakeKernel } from "../../kernel/mod.ts";
import type { SandboxRequest } from "../model/model.ts";
import { openFakeNetworks } from "../testing/fake.ts";
import { requests } from "../testing/module.ts";
import { testRequest, testSpec } from "../testing/records.ts";
import type { NetworkModule } from "../wiring/open.ts";

const signal = new AbortController().signal;
const usable = [2, 3, 4, 5, 6].map((number) => parseIp(`10.1.0.${number}`));

interface Container {
  readonly id: string;
  name: string;
  readonly fixed: IpAddress | undefined;
  sandboxId?: string | undefined;
}

/** A host in memory that does to its containers what the engine does. Its network has five IPv4 addresses. */
class Host implements AsyncDisposable {
  readonly containers = new Set<Container>();
  readonly store = new MemoryStore();
  readonly #directory = mkdtempSync(join(tmpdir(), "weft-leases-"));
  readonly #random = seededRandom(1);
  #kernel = openFakeKernel();
  #opened: NetworkModule | undefined;

  static async open(): Promise<Host> {
    const host = new Host();
    await host.restart("weftd");
    const pools = ["10.1.0.0/29", "fd00:1::/64"].map((text) => ({ subnet: parseCidr(text), auxiliary: {} }));
    const spec = testSpec("net", { enableIpv6: true, ipam: { driver: "default", options: {}, pools } });
    await host.#module.networks.create(spec, signal);
    return host;
  }

  create(name: string, fixed?: IpAddress): Container {
    const container = { id: newHexId(this.#random), name, fixed };
    this.containers.add(container);
    this.#declare(container);
    return container;
  }

  rename(container: Container, name: string): void {
    container.name = name;
    this.#declare(container);
  }

  async start(container: Container): Promise<{ ipv4: IpAddress; ipv6: IpAddress }> {
    const sandboxId = newHexId(this.#random);
    const { endpoints } = await this.#module.containers.openSandbox(this.#request({ ...container, sandboxId }), signal);
    container.sandboxId = sandboxId;
    const { ipv4, ipv6 } = endpoints[0] ?? {};
    assert.ok(ipv4 && ipv6);
    return { ipv4: ipv4.address, ipv6: ipv6.address };
  }

  async stop(container: Container): Promise<void> {
    if (container.sandboxId !== undefined) await this.#module.containers.closeSandbox(container.sandboxId, signal);
    container.sandboxId = undefined;
  }

  async remove(container: Container): Promise<void> {
    await this.stop(container);
    this.containers.delete(container);
    this.#module.containers.release(container.id);
  }

  async restart(what: "weftd" | "host"): Promise<void> {
    await this.#opened?.[Symbol.asyncDispose]();
    this.#kernel = what === "host" ? openFakeKernel() : this.#kernel.restart();
    const parts = { random: this.#random, execRoot: this.#directory };
    this.#opened = await openFakeNetworks({ store: this.store, kernel: this.#kernel, hasIpv6: true, parts }, signal);
    for (const container of this.containers) this.#declare(container);

    if (what === "host") for (const container of this.containers) container.sandboxId = undefined;
    const running = [...this.containers].filter(({ sandboxId }) => sandboxId !== undefined);
    for (const container of running) await this.#module.containers.recoverSandbox(this.#request(container));
    await this.#module.containers.recovered(new Set(running.flatMap(({ sandboxId }) => sandboxId ?? [])), signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#module[Symbol.asyncDispose]();
    rmSync(this.#directory, { recursive: true });
  }

  get #module(): NetworkModule {
    assert.ok(this.#opened);
    return this.#opened;
  }

  #declare(container: Container): void {
    const kind = container.name === "unnamed" ? "unnamed" : "named";
    this.#module.containers.declare({ ...this.#request(container), sandboxId: container.sandboxId, kind });
  }

  #request({ id, name, fixed, sandboxId = "" }: Container): SandboxRequest {
    const endpoints = [testRequest("net", { ipv4: fixed })];
    return requests(this.#directory)(name, "", { containerId: id, sandboxId, endpoints });
  }
}

async function runHistory(seed: number): Promise<void> {
  const random = seededRandom(seed);
  await using host = await Host.open();
  const lines = [`SEED=${seed}`];
  /** The name of the container that had each address last. A successor has the same. */
  const owners = new Map<IpAddress, string>();
  const running = new Map<string, IpAddress>();
  const ipv6Of = new Map<string, IpAddress>();

  const start = async (container: Container) => {
    const { name, fixed } = container;
    const inUse = new Set(running.values());
    const existing = [...host.containers];
    const available = usable.filter((ip) => !inUse.has(ip) && !existing.some((other) => other.fixed === ip));
    const isOfRemoved = (ip: IpAddress) => !existing.some((other) => other.name === owners.get(ip));
    const choices = [
      available.filter((ip) => owners.get(ip) === name),
      available.filter((ip) => !owners.has(ip)),
      available.filter(isOfRemoved),
      available,
    ];
    const best = choices.find(({ length }) => length > 0) ?? [];
    const allowed = fixed === undefined ? best : [fixed].filter((ip) => !inUse.has(ip));
    if (allowed.length === 0) {
      const isRefusal = (error: unknown) => hasCode(error, fixed === undefined ? "exhausted" : "forbidden");
      return assert.rejects(host.start(container), isRefusal, lines.join("\n"));
    }

    const { ipv4, ipv6 } = await host.start(container);
    assert.ok(allowed.includes(ipv4), `${lines.join("\n")}\ngot ${ipv4}, expected one of ${allowed}`);
    assert.equal(ipv6, ipv6Of.getOrInsert(name, ipv6), lines.join("\n"));
    for (const [ip, owner] of owners) if (owner === name) owners.delete(ip);
    owners.set(ipv4, name);
    running.set(name, ipv4);
  };

  for (let step = 0; step < 80; step++) {
    const name = `c${random.below(7)}`;
    const container = [...host.containers].find((one) => one.name === name);
    const roll = random.below(20);
    lines.push(`${name}: ${roll}`);

    if (roll === 0) await host.restart("weftd");
    else if (roll === 1) {
      await host.restart("host");
      running.clear();
    } else if (container === undefined) host.create(name, usable[random.below(4 * usable.length)]);
    else if (roll < 6) {
      await host.remove(container);
      running.delete(name);
    } else if (running.delete(name)) await host.stop(container);
    else await start(container);
  }
}

test("a container gets its own address, else a free one, else an idle one, and never another's fixed one", async () => {
  for (const seed of seedsOf({ sample: 6, round: 200 })) await runHistory(seed);
});

test("the container that Compose makes under another name gets its predecessor's addresses", async () => {
  await using host = await Host.open();
  const old = host.create("web");
  const before = await host.start(old);
  const next = host.create("0123456789ab_web");
  await host.remove(old);
  await host.start(host.create("neighbour"));
  host.rename(next, "web");
  assert.deepEqual(await host.start(next), before);
});

test("a renamed container keeps its addresses, and one without a name of its own leaves nothing behind", async () => {
  await using host = await Host.open();
  const first = host.create("web");
  const before = await host.start(first);
  await host.stop(first);
  host.rename(first, "unnamed");
  assert.notEqual((await host.start(host.create("web"))).ipv4, before.ipv4);
  assert.deepEqual(await host.start(first), before);

  await host.remove(first);
  assert.deepEqual(await host.start(host.create("other")), before);
});

test("containers that were started without leases keep their addresses through a reboot", async () => {
  await using host = await Host.open();
  const [first, second] = [host.create("first"), host.create("second")];
  await host.start(first);
  const before = await host.start(second);
  const leases = await host.store.list("lease/");
  assert.equal(leases.length, 4);
  await host.store.commit(leases.map(({ key }) => ({ kind: "delete", key })));

  await host.restart("host");
  await host.restart("weftd");
  assert.deepEqual(await host.start(second), before);
});
