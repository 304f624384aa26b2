// A host with encrypted networks in memory, for this folder's tests.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type Clock, systemClock } from "../../../../../lib/base/clock.ts";
import { type IpAddress, macFromIpv4, parseCidr, parseIp } from "../../../../../lib/base/ip.ts";
import { silentLog } from "../../../../../lib/base/log.ts";
import { Secret } from "../../../../../lib/base/secret.ts";
import { type FakeKernel, type Kernel, openFakeKernel } from "../../../../kernel/mod.ts";
import { type Endpoint, type Network, plainEndpoint, plainNetworkSpec } from "../../../model/model.ts";
import { RestartBarrier } from "../../../model/restart-barrier.ts";
import type { OverlayPeer, PeerTable } from "../../../model/swarm.ts";
import { noSourceGuard } from "../../../testing/records.ts";
import { type OverlayDriver, openOverlayDriver } from "../mod.ts";
import type { EncryptionKey } from "./model.ts";
import { spiOf } from "./spi.ts";

const signal = new AbortController().signal;
export const here = parseIp("192.0.2.1");
export const other = (last: number): IpAddress => parseIp(`192.0.2.${last}`);

/** The ring whose youngest key has this Lamport time. */
export const ring = (time: number): readonly number[] => [time - 2, time - 1, time];

export function keysAt(time: number, seed = 0): readonly EncryptionKey[] {
  return ring(time).map((lamport) => {
    const key = createHash("sha256").update(`${seed} ${lamport}`).digest().subarray(0, 16);
    return { key: new Secret(Uint8Array.from(key)), lamportTime: BigInt(lamport) };
  });
}

/** A network with this number: `secret1` has VNI 4001 and 10.0.1.0/24. */
export function network(number: number, { isPlain = false } = {}): Network {
  return {
    id: `net${number}`.padEnd(25, "0"),
    createdAt: "",
    scope: "global",
    spec: {
      ...plainNetworkSpec(`secret${number}`, "overlay"),
      scope: "global",
      attachable: true,
      options: isPlain ? {} : { encrypted: "" },
    },
    pools: [{ subnet: parseCidr(`10.0.${number}.0/24`), gateway: parseIp(`10.0.${number}.1`), auxiliary: {} }],
    vnis: [4000 + number],
  };
}

export function endpoint({ id, spec, pools }: Network, last: number): Endpoint {
  const ipv4 = { address: parseIp(`${pools[0]?.subnet.address.replace(/0$/, "")}${last}`), prefix: 24 };
  return {
    id: createHash("sha256").update(`${id} ${last}`).digest("hex"),
    networkId: id,
    networkName: spec.name,
    sandboxId: `s${last}`,
    containerId: `c${last}`,
    containerName: `c${last}`,
    request: plainEndpoint(spec.name),
    mac: macFromIpv4(ipv4.address),
    ipv4,
    ipv6: undefined,
    gateway: undefined,
    gateway6: undefined,
    dnsNames: [],
    interfaceName: `eth${pools[0]?.subnet.address.split(".")[2]}`,
    attachmentId: undefined,
    ports: [],
  };
}

/** Sorts lines into the order in which the fake kernel lists them. */
export function inOrder(lines: readonly string[]): readonly string[] {
  return lines.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0));
}

type Listener = Parameters<PeerTable["watchPeers"]>[1];

export class EncryptedWorld implements AsyncDisposable {
  driver: OverlayDriver;
  kernel: FakeKernel;
  /** This host's own address. */
  address: IpAddress = here;
  /** Called before and after each change of the kernel. */
  onStep: (unit: string) => void = () => {};
  refuses: (unit: string) => boolean = () => false;
  readonly #timers: { readonly at: number; run: () => void }[] = [];
  readonly #listeners = new Map<string, Listener>();
  readonly #synced = new Map<string, () => void>();
  readonly #published = new Set<string>();
  #now = 0;
  #deadlines = new AbortController();

  static async open(): Promise<EncryptedWorld> {
    return new EncryptedWorld(openFakeKernel());
  }

  private constructor(kernel: FakeKernel) {
    this.kernel = kernel;
    this.driver = this.#openDriver();
  }

  /** The kernel's states for one other host under keys with these times, the second of which sends. */
  static expected(vtep: string, times: readonly number[], own = here): readonly string[] {
    const peer = parseIp(vtep);
    const send = spiOf(own, times[1] as number, peer);
    const receiving = times.map((tag) => `state ${peer} ${own} ${spiOf(peer, tag, own)}`);
    return inOrder([`policy ${own} ${peer} ${send}`, `state ${own} ${peer} ${send}`, ...receiving]);
  }

  async join(net: Network, last: number): Promise<void> {
    const one = endpoint(net, last);
    const path = `/x/netns/${one.sandboxId}`;
    await this.kernel.reconcile(`sandbox/${one.sandboxId}`, [{ kind: "netns", path }], signal);
    await this.driver.join(net, one, path, signal);
    await this.settle();
  }

  async leave(net: Network, last: number): Promise<void> {
    await this.driver.leave(net, endpoint(net, last), signal);
    await this.settle();
  }

  /** Gossip reports a remote endpoint, or that it is gone. */
  async setPeer(net: Network, id: string, vtep: IpAddress | undefined, last = 0): Promise<void> {
    const address = { address: parseIp(`${net.pools[0]?.subnet.address.replace(/0$/, "")}${last}`), prefix: 24 };
    const peer: OverlayPeer | undefined = vtep && { endpointId: id, address, mac: macFromIpv4(address.address), vtep };
    this.#listeners.get(net.id)?.(id, peer);
    await this.settle();
  }

  sync(net: Network): void {
    this.#synced.get(net.id)?.();
    this.#synced.delete(net.id);
  }

  /** Kills the process and starts it again. The kernel keeps everything. */
  async restart(): Promise<void> {
    await this.driver[Symbol.asyncDispose]();
    this.#listeners.clear();
    this.#synced.clear();
    this.#timers.length = 0;
    this.kernel = this.kernel.restart();
    this.driver = this.#openDriver();
  }

  async after(ms: number): Promise<void> {
    this.#now += ms;
    const due = this.#timers.filter(({ at }) => at <= this.#now);
    for (const timer of due) {
      this.#timers.splice(this.#timers.indexOf(timer), 1);
      timer.run();
    }
    for (let i = 0; i < 5; i++) await new Promise(setImmediate);
    await this.settle();
  }

  /** Ends all waits that have a time-out. */
  expire(): void {
    this.#deadlines.abort(new Error("late"));
    this.#deadlines = new AbortController();
  }

  async settle(): Promise<void> {
    await this.driver.settle();
    await this.driver.settle();
  }

  security(): readonly string[] {
    return this.kernel.security("host");
  }

  guarded(): readonly string[] {
    const table = { family: "ip", name: "weft-encrypted" };
    return this.kernel.tables("host").includes("ip weft-encrypted")
      ? this.kernel.elements("host", table, "encrypted")
      : [];
  }

  /** Hosts that forwarding entries of a network point to. */
  entries(net: Network): readonly string[] {
    const path = `/x/netns/1-${net.id.slice(0, 10)}`;
    const all = this.kernel.namespaces().includes(path) ? this.kernel.neighbours({ path }, "vxlan0") : [];
    return all.filter((entry) => entry.startsWith("02:")).map((entry) => entry.split(" ")[1] as string);
  }

  /** @throws when an encrypted network has a tunnel that is not guarded. */
  checkGuards(networks: readonly Network[]): void {
    const guarded = new Set(this.guarded());
    for (const { id, spec, vnis } of networks) {
      const path = `/x/netns/1-${id.slice(0, 10)}`;
      if (!("encrypted" in spec.options) || !this.kernel.namespaces().includes(path)) continue;
      if (!this.kernel.links({ path }).some(({ vni }) => vni === vnis[0])) continue;
      assert.ok(guarded.has(`${vnis[0]}`), `${spec.name} has a device and no guard`);
    }
  }

  published(): readonly string[] {
    return [...this.#published];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.driver[Symbol.asyncDispose]();
  }

  #openDriver(): OverlayDriver {
    const clock: Clock = {
      ...systemClock,
      timeout: () => this.#deadlines.signal,
      after: (ms, run) => {
        const timer = { at: this.#now + ms, run };
        this.#timers.push(timer);
        return {
          [Symbol.dispose]: () =>
            void (this.#timers.includes(timer) && this.#timers.splice(this.#timers.indexOf(timer), 1)),
        };
      },
    };
    const { kernel } = this;
    const watched: Partial<Kernel> = {
      reconcile: (...args) => this.#reconcile(kernel, ...args),
      sweepPeers: (...args) => kernel.sweepPeers(...args),
      sweepSecurity: (...args) => kernel.sweepSecurity(...args),
      loadModules: (feature) => kernel.loadModules(feature),
      securityProblem: (ns) => kernel.securityProblem(ns),
      tableError: (table) => kernel.tableError(table),
      securityAssociations: (ns, reqid) => kernel.securityAssociations(ns, reqid),
      nftCounters: (ns, table) => kernel.nftCounters(ns, table),
      links: (ns) => kernel.links(ns),
      announce: (...args) => kernel.announce(...args),
    };
    const peers = this.#peers();
    const barrier = new RestartBarrier({ kernel, peerTable: peers, clock, log: silentLog });
    barrier.recovered();
    return openOverlayDriver({
      kernel: watched as Kernel,
      sourceGuard: noSourceGuard,
      peers,
      barrier,
      swarm: () => ({ dataPath: { address: this.address, portHostOrder: 4789 } }),
      netnsDirectory: "/x/netns",
      clock,
      log: silentLog,
    });
  }

  async #reconcile(kernel: Kernel, ...[unit, objects, aborted]: Parameters<Kernel["reconcile"]>): Promise<void> {
    if (this.refuses(unit)) throw new Error("no room");
    this.onStep(unit);
    await kernel.reconcile(unit, objects, aborted);
    this.onStep(unit);
  }

  #peers(): PeerTable {
    const nothing = { [Symbol.dispose]() {} };
    return {
      join: async () => {},
      leave() {},
      publishPeer: (_, { endpointId }) => void this.#published.add(endpointId),
      withdrawPeer: (_, endpointId) => void this.#published.delete(endpointId),
      publishName() {},
      withdrawName() {},
      watchPeers: (id, listener) => {
        this.#listeners.set(id, listener);
        return nothing;
      },
      watchNames: () => nothing,
      whenSynced: (id, listener) => {
        this.#synced.set(id, listener);
        return nothing;
      },
      peers: () => [],
    };
  }
}
