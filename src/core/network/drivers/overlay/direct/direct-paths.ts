import type { Clock } from "../../../../../lib/base/clock.ts";
import { messageOf } from "../../../../../lib/base/errors.ts";
import { contains, type IpAddress, type MacAddress } from "../../../../../lib/base/ip.ts";
import type { Log } from "../../../../../lib/base/log.ts";
import { KeyedLoop } from "../../../../../lib/base/reconcile.ts";
import { canWriteHeaders, headerWritesForbidden, type Kernel, type LinkInfo } from "../../../../kernel/mod.ts";
import type { Network } from "../../../model/model.ts";
import type { SwarmNetworks } from "../../../model/swarm.ts";
import { hasDirectPath, parseOverlayOptions } from "../options.ts";
import type { PeerKey, PeerSet } from "../peer-set.ts";
import { DirectNetwork } from "./direct-network.ts";
import { type Layout, layoutOf, vethMac } from "./links.ts";
import { probeIntervalMs } from "./probe.ts";
import { RetiredRedirects } from "./retired-redirects.ts";
import { directTable } from "./table.ts";
import { chooseUplink, isOnLink, type UplinkChoice } from "./uplink.ts";

interface DirectPathsDeps {
  readonly kernel: Kernel;
  readonly swarm: () => Pick<SwarmNetworks, "dataPath" | "hasTunnels">;
  readonly netnsDirectory: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** `possible`: the network lacks the option, and this host knows no other reason. */
export interface DirectPathReport {
  readonly state: "used" | "possible" | "unused";
  readonly reason: string;
}

interface OpenNetwork {
  readonly objects: DirectNetwork;
  readonly onHostMac: () => void;
  choice?: UplinkChoice;
}

/** Follows the host's state for all networks with `weft.direct`. A failure only leaves their packets in VXLAN. */
export class DirectPaths implements AsyncDisposable {
  readonly #deps: DirectPathsDeps;
  readonly #networks = new Map<string, OpenNetwork>();
  readonly #loop: KeyedLoop<string>;
  readonly #retired: RetiredRedirects;
  #watches: DisposableStack | undefined;
  #timer: Disposable | undefined;
  /** The state by which the uplinks were chosen. */
  #observed: { readonly hasTunnels: boolean; readonly addressedLinks: ReadonlySet<number> } | undefined;
  #isSupported = false;
  #isRecovered = false;

  constructor(deps: DirectPathsDeps) {
    this.#deps = deps;
    this.#retired = new RetiredRedirects(deps);
    this.#loop = new KeyedLoop({
      clock: deps.clock,
      apply: (id, signal) => this.#apply(id, signal),
      onRefused: (network, error) => deps.log.warn("cannot set up the direct path, trying again", { network, error }),
      keysPerTurn: 1,
    });
  }

  /** Called when the network's bridge exists. `onHostMac` is called when `hostMac` has changed. */
  open(network: Network, { peers, onHostMac }: { readonly peers: PeerSet; readonly onHostMac: () => void }): void {
    if (!hasDirectPath(network.spec) || network.scope !== "swarm") return;
    const { kernel, netnsDirectory } = this.#deps;
    const layout = layoutOf(network, netnsDirectory);
    const objects = new DirectNetwork({
      kernel,
      id: network.id,
      layout,
      peers,
      retire: (one) => this.#retired.add(one),
    });
    this.#networks.set(network.id, { objects, onHostMac });
    if (this.#watches === undefined) this.#watch();
    this.#observe();
  }

  /** Called when the network's subnets or MTU have changed. */
  update(network: Network): void {
    const open = this.#networks.get(network.id);
    if (open === undefined) return;
    open.objects.setLayout(layoutOf(network, this.#deps.netnsDirectory));
    this.#observe();
  }

  /** Called before the bridge is removed. Idempotent. */
  async close(networkId: string, signal: AbortSignal): Promise<void> {
    const open = this.#networks.get(networkId);
    if (open === undefined) return;
    this.#networks.delete(networkId);
    if (this.#networks.size === 0) this.#unwatch();
    await this.settle(networkId);
    await open.objects.remove(signal);
    if (this.#networks.size > 0) this.#observe();
  }

  /** Notes the peers that may have changed. */
  mark(networkId: string, keys: readonly PeerKey[]): void {
    const open = this.#networks.get(networkId);
    if (open === undefined || keys.length === 0) return;
    open.objects.update(keys);
    this.#loop.mark([networkId]);
  }

  /** Resolves when the marked changes are in the kernel, or have failed. The loop logs and repeats those. */
  async settle(networkId: string): Promise<void> {
    await Promise.allSettled([this.#loop.ready(networkId)]);
  }

  /** The hardware address at which this host takes the network's direct packets. */
  hostMac(networkId: string): MacAddress | undefined {
    const choice = this.#networks.get(networkId)?.choice;
    return choice?.kind === "found" ? choice.uplink.mac : undefined;
  }

  /** Until all containers have joined again after a start, the table of the previous process stays. */
  async recovered(): Promise<void> {
    this.#isRecovered = true;
    this.#loop.mark(this.#networks.keys());
    await Promise.all(this.#networks.keys().map((id) => this.settle(id)));
  }

  /** Says whether TCP from a container on this host to one on `host` takes the direct path now. */
  async report(
    network: Network,
    { from, to, host }: Readonly<Record<"from" | "to" | "host", IpAddress>>,
  ): Promise<DirectPathReport> {
    const { kernel, netnsDirectory } = this.#deps;
    const unused = (reason: string) => ({ state: "unused", reason }) as const;
    if (parseOverlayOptions(network.spec.options).encrypted) return unused("the network is encrypted");
    const open = this.#networks.get(network.id);
    const layout = layoutOf(network, netnsDirectory);
    const choice = open?.choice ?? this.#choose(layout, kernel.links("host"));
    if (choice.kind === "none") return unused(choice.reason);
    const { uplink } = choice;
    if (!isOnLink(kernel, { host, uplink })) return unused(`${host} is not on the link of ${uplink.name}`);
    if (![from, to].every((ip) => layout.subnets.some((subnet) => contains(subnet, ip))))
      return unused("only the network's first subnet has a direct path, and those that were added later");
    if (open === undefined) return { state: "possible", reason: "the network lacks the option weft.direct" };
    await this.settle(network.id);
    const error = this.#loop.refused.get(network.id);
    if (error !== undefined) return unused(messageOf(error));
    const mac = open.objects.member(to)?.host?.mac;
    if (mac === undefined)
      return unused("the other host offers no direct path. If it runs this release, swap the containers to see why");
    if (!open.objects.isProbed(mac)) return unused(`two hosts have the hardware address ${mac}`);
    if ((await open.objects.workingHosts()).some((one) => one.mac === mac))
      return { state: "used", reason: `probes on ${uplink.name} get replies` };
    return unused(
      "probes get no reply. The switch or hypervisor may check addresses, or track connections; or the other host routes to this one differently",
    );
  }

  /** The data path addresses of the hosts that this network, or else any, reaches by the direct path now. */
  async workingHosts(networkId?: string): Promise<ReadonlySet<IpAddress>> {
    const open = networkId === undefined ? [...this.#networks.values()] : [this.#networks.get(networkId)];
    const hosts = await Promise.all(open.map((network) => network?.objects.workingHosts() ?? []));
    return new Set(hosts.flat().map(({ vtep }) => vtep));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#unwatch();
    await this.#loop.stop();
    this.#retired[Symbol.dispose]();
  }

  async #apply(networkId: string, signal: AbortSignal): Promise<void> {
    const { choice, objects } = this.#networks.get(networkId) ?? {};
    if (objects === undefined || !this.#isRecovered) return;
    await (choice?.kind === "found" ? objects.ensure(choice.uplink, signal) : objects.remove(signal));
  }

  #observe(): void {
    const links = this.#deps.kernel.links("host");
    const addressedLinks = new Set(links.flatMap(({ index, addresses }) => (addresses.length > 0 ? index : [])));
    this.#observed = { hasTunnels: this.#hasTunnels(), addressedLinks };
    for (const [id, open] of this.#networks) {
      const before = this.hostMac(id);
      open.choice = this.#choose(open.objects.layout, links);
      if (this.hostMac(id) !== before) open.onHostMac();
    }
    this.#recheck();
  }

  /** A failed network waits for its retry, because the failure itself can cause events. */
  #recheck(): void {
    for (const { objects } of this.#networks.values()) objects.forgetRoutes();
    this.#loop.mark(this.#networks.keys().filter((id) => !this.#loop.refused.has(id)));
  }

  #choose(layout: Layout, links: readonly LinkInfo[]): UplinkChoice {
    const reason = this.#isSupported ? undefined : kernelProblem(this.#deps.kernel, layout);
    if (reason !== undefined) return { kind: "none", reason };
    this.#isSupported = true;
    const others = [...this.#networks.values()].map(({ objects }) => objects.layout).filter((one) => one !== layout);
    return chooseUplink(layout, {
      dataPath: this.#deps.swarm().dataPath,
      hasTunnels: this.#hasTunnels(),
      links,
      otherSubnets: others.flatMap(({ subnets }) => subnets),
    });
  }

  #hasTunnels(): boolean {
    return this.#deps.swarm().hasTunnels === true;
  }

  #watch(): void {
    const { kernel } = this.#deps;
    const isUsed = (index: number) =>
      this.#observed?.addressedLinks.has(index) === true ||
      this.#networks.values().some(({ objects }) => objects.vethIndex === index);
    this.#watches = new DisposableStack();
    // New tunnels are noticed by their address, before they carry a packet.
    this.#watches.use(kernel.watchAddresses("host", () => this.#observe()));
    this.#watches.use(kernel.watchLinks("host", isUsed, () => this.#observe()));
    this.#watches.use(kernel.watchForwarding("host", () => this.#recheck()));
    this.#scheduleProbes();
  }

  #scheduleProbes(): void {
    this.#timer = this.#deps.clock.after(probeIntervalMs, () => {
      this.#scheduleProbes();
      if (this.#hasTunnels() !== this.#observed?.hasTunnels) this.#observe();
      else for (const { objects } of this.#networks.values()) objects.probe();
    });
  }

  #unwatch(): void {
    this.#timer?.[Symbol.dispose]();
    this.#watches?.dispose();
    this.#watches = undefined;
  }
}

function kernelProblem(kernel: Kernel, layout: Layout): string | undefined {
  if (!canWriteHeaders(kernel)) return headerWritesForbidden;
  const error = kernel.tableError(directTable(layout, vethMac));
  return error && `the kernel needs nftables for bridges: ${error.split("\n")[0]}`;
}
