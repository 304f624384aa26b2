import { Hub } from "../../lib/base/async.ts";
import type { IpAddress, MacAddress } from "../../lib/base/ip.ts";
import { fakeAppliers } from "./fake-apply.ts";
import { type FakeNamespace, FakeWorld } from "./fake-world.ts";
import { errno } from "./ffi/errno.ts";
import {
  type Kernel,
  KernelError,
  type KernelFailure,
  type LinkInfo,
  type OuterEnd,
  type PeerInfo,
  type RouteInfo,
  type SecurityAssociation,
  type TcpConnection,
} from "./kernel.ts";
import {
  type KernelObject,
  lateTablePrefix,
  learntSetPrefix,
  type Netns,
  type NftTable,
  nsKey,
  objectKey,
} from "./model.ts";
import type { KernelFeature } from "./modules.ts";
import { elementId, type tableId } from "./nftables/script.ts";
import { compareText } from "./plan.ts";
import { Reconciler } from "./reconciler.ts";

/** A kernel in memory for tests and simulations, with extra ways to look into it. */
export interface FakeKernel extends Kernel, AsyncDisposable {
  /** `key` or `key : value` of a set's or map's elements, in order. @throws {KernelError} ENOENT */
  elements(ns: Netns, table: { readonly family: string; readonly name: string }, set: string): readonly string[];
  sysctl(ns: Netns, key: string): string | undefined;
  /** `ip mac` of neighbours and `mac vtep` of forwarding entries on a link, in order. */
  neighbours(ns: Netns, link: string): readonly string[];
  namespaces(): readonly string[];
  tables(ns: Netns): readonly string[];
  /** A line for each link, address, route, rule, table and element of all namespaces, without random values. */
  dump(): readonly string[];
  /** Adds a link that is not ours, and that we must never touch. */
  addForeignLink(ns: Netns, name: string): void;
  removeForeignLink(ns: Netns, name: string): void;
  /** A new process's view of the same world. */
  restart(): FakeKernel;
  /** `state SOURCE DESTINATION SPI` and `policy SOURCE DESTINATION SPI`, in order. */
  security(ns: Netns): readonly string[];
  /** The same states and policies as objects, keys included. */
  securityObjects(ns: Netns): readonly KernelObject[];
  /** Adds a state or policy, as somebody else might. */
  putSecurity(object: Extract<KernelObject, { readonly kind: "xfrm-state" | "xfrm-policy" }>): void;
  flushSecurity(ns: Netns): void;
  /** Sets the response of `securityProblem`, and makes states fail with it. */
  setSecurityProblem(problem: string | undefined): void;
  /** All announcements in order: `link ip mac`. */
  readonly announced: readonly string[];
}

/** An empty host. Sockets are refused (EOPNOTSUPP), because there are no packets. */
export function openFakeKernel(): FakeKernel {
  const listeners = new Map<string, Hub<void>>();
  const world = new FakeWorld((ns) => {
    const hub = listeners.get(nsKey(ns));
    if (hub !== undefined) setImmediate(() => hub.emit());
  });
  return new InMemoryKernel(world, listeners);
}

class InMemoryKernel implements FakeKernel {
  readonly #listeners: Map<string, Hub<void>>;
  readonly #world: FakeWorld;
  readonly #units: Reconciler;
  readonly #announced: string[] = [];

  constructor(world: FakeWorld, listeners: Map<string, Hub<void>>) {
    this.#world = world;
    this.#listeners = listeners;
    this.#units = new Reconciler(fakeAppliers(world));
  }

  restart(): FakeKernel {
    return new InMemoryKernel(this.#world, this.#listeners);
  }

  reconcile(unit: string, desired: readonly KernelObject[], signal: AbortSignal): Promise<void> {
    return this.#units.reconcile(unit, desired, signal);
  }

  failures(): readonly KernelFailure[] {
    return this.#units.failures();
  }

  async sweep(namespaceDirectory: string, signal: AbortSignal): Promise<readonly KernelObject[]> {
    signal.throwIfAborted();
    const removed: KernelObject[] = [];
    const isClaimed = (object: KernelObject) => this.#units.isClaimed(objectKey(object));
    for (const { ns } of [...this.#world.namespaces.values()]) {
      if (ns === "host" || !ns.path.startsWith(`${namespaceDirectory}/`)) continue;
      const object: KernelObject = { kind: "netns", path: ns.path };
      if (isClaimed(object)) continue;
      this.#world.removeNamespace(ns.path);
      removed.push(object);
    }
    for (const space of this.#world.namespaces.values()) {
      for (const { link, name, unit } of [...space.links.values()]) {
        const object: KernelObject = { kind: "link", ns: space.ns, link };
        if (unit === undefined || isClaimed(object)) continue;
        this.#world.removeLink(space.ns, name);
        removed.push(object);
      }
      removed.push(...this.#sweepLinkState(space, isClaimed), ...this.#sweepTables(space.ns, isClaimed));
    }
    return removed;
  }

  async sweepPeers(ns: Netns, signal: AbortSignal): Promise<readonly KernelObject[]> {
    signal.throwIfAborted();
    const { links, neighbours } = this.#world.get(ns);
    const removed: KernelObject[] = [];
    for (const [key, object] of [...neighbours]) {
      const found = links.get(object.link);
      if (found?.unit === undefined || found.link.type !== "vxlan" || this.#units.isClaimed(key)) continue;
      neighbours.delete(key);
      removed.push(object);
    }
    for (const [id, { elements }] of this.#world.get(ns).tables) {
      const [family, name] = id.split(" ") as ["ip", string];
      const claimed = new Set(this.#units.elementsOf(ns, { family, name }).map(elementId));
      for (const [key, { set, key: stray }] of [...elements]) {
        if (claimed.has(key) || !set.startsWith(learntSetPrefix)) continue;
        elements.delete(key);
        removed.push({ kind: "nft-element", ns, element: { family, table: name, set, key: stray } });
      }
    }
    return removed;
  }

  async sweepSecurity(
    ns: Netns,
    own: { readonly reqid: number; readonly mark: number },
    signal: AbortSignal,
  ): Promise<readonly KernelObject[]> {
    signal.throwIfAborted();
    const { security } = this.#world.get(ns);
    const removed: KernelObject[] = [];
    for (const [key, object] of [...security]) {
      const isOwn = object.kind === "xfrm-state" ? object.state.reqid === own.reqid : object.policy.mark === own.mark;
      if (!isOwn || this.#units.isClaimed(key)) continue;
      security.delete(key);
      removed.push(object);
    }
    return removed;
  }

  securityObjects(ns: Netns): readonly KernelObject[] {
    return [...this.#world.get(ns).security.values()];
  }

  putSecurity(object: Extract<KernelObject, { readonly kind: "xfrm-state" | "xfrm-policy" }>): void {
    this.#world.get(object.ns).security.set(objectKey(object), object);
  }

  flushSecurity(ns: Netns): void {
    this.#world.get(ns).security.clear();
  }

  async loadModules(_feature: KernelFeature): Promise<void> {}

  securityProblem(_ns: Netns): string | undefined {
    return this.#world.securityProblem;
  }

  security(ns: Netns): readonly string[] {
    return [...this.#world.get(ns).security.values()]
      .map((object) => {
        const { source, destination, spi } = object.kind === "xfrm-state" ? object.state : object.policy;
        return `${object.kind.slice(5)} ${source} ${destination} ${spi}`;
      })
      .sort(compareText);
  }

  setSecurityProblem(problem: string | undefined): void {
    this.#world.securityProblem = problem;
  }

  tableMismatch(_ns: Netns, _tables: readonly NftTable[]): string | undefined {
    return undefined;
  }

  tableError(_table: NftTable): string | undefined {
    return undefined;
  }

  async acceptsTable(table: NftTable): Promise<boolean> {
    return this.tableError(table) === undefined;
  }

  async nftCounters(ns: Netns, { family, name }: Pick<NftTable, "family" | "name">) {
    const elements = this.#world.get(ns).tables.get(`${family} ${name}`)?.elements.values() ?? [];
    return new Map([...elements].map(({ set, key }) => [`${set} ${key}`, { packets: 0n, bytes: 0n }]));
  }

  async nftMap(ns: Netns, { family, name }: Pick<NftTable, "family" | "name">, map: string) {
    const elements = this.#world.get(ns).tables.get(`${family} ${name}`)?.elements.values() ?? [];
    return new Map([...elements].filter(({ set }) => set === map).map(({ key, value = "" }) => [key, value]));
  }

  securityAssociations(ns: Netns, reqid: number): readonly SecurityAssociation[] {
    const none = {
      bytes: 0n,
      packets: 0n,
      addedAt: 0,
      usedAt: undefined,
      replayed: 0,
      unauthentic: 0,
      outsideWindow: 0,
    };
    return [...this.#world.get(ns).security.values()].flatMap((object) => {
      if (object.kind !== "xfrm-state" || object.state.reqid !== reqid) return [];
      const { source, destination, spi } = object.state;
      return [{ source, destination, spi, ...none }];
    });
  }

  outerEndsOf(path: string): readonly OuterEnd[] {
    return this.#units.claims.outerEndsOf(path);
  }

  shapedBytes(): ReadonlyMap<string, number> {
    return new Map();
  }

  countUnaccepted(): number {
    return 0;
  }

  tcpListeners(): readonly TcpConnection[] {
    return [];
  }

  tcpConnections(): readonly TcpConnection[] {
    return [];
  }

  links(ns: Netns): readonly LinkInfo[] {
    return this.#world.linkInfos(ns);
  }

  peers(ns: Netns): readonly PeerInfo[] {
    return [...this.#world.get(ns).neighbours.values()].map((object) =>
      object.kind === "fdb"
        ? { kind: "fdb", mac: object.mac, vtep: object.vtep }
        : { kind: "neighbour", ip: object.ip, mac: object.mac },
    );
  }

  routes(ns: Netns): readonly RouteInfo[] {
    return this.#world.routeInfos(ns);
  }

  watchAddresses(ns: Netns, listener: () => void): Disposable {
    this.#world.get(ns);
    const hub = this.#listeners.getOrInsertComputed(nsKey(ns), () => new Hub<void>());
    return hub.listen(listener);
  }

  watchLinks(ns: Netns, _isWanted: (index: number) => boolean, listener: () => void): Disposable {
    return this.watchAddresses(ns, listener);
  }

  /** No packets pass a kernel in memory. */
  watchPacketLog(ns: Netns): Disposable {
    this.#world.get(ns);
    return new DisposableStack();
  }

  openSocket(ns: Netns): number {
    return this.#refuseSocket(ns);
  }

  sourceAddressFor(ns: Netns): never {
    return this.#refuseSocket(ns);
  }

  openUnbound(ns: Netns): number {
    return this.#refuseSocket(ns);
  }

  /** No administrator adds rules to this kernel. */
  routingRules(): readonly [] {
    return [];
  }

  watchRules(): Disposable {
    return new DisposableStack();
  }

  trackedConnections(): readonly [] {
    return [];
  }

  async countTranslations(): Promise<readonly []> {
    return [];
  }

  conntrackUsage(): undefined {
    return undefined;
  }

  async flushConntrack(ns: Netns): Promise<number> {
    this.#world.get(ns);
    return 0;
  }

  async flushUdpFlowsFrom(ns: Netns): Promise<void> {
    this.#world.get(ns);
  }

  /** Does nothing, because nobody rewrites rules in this kernel. */
  ensureDnsChains(ns: Netns): void {
    this.#world.get(ns);
  }

  announce(ns: Netns, link: string, ip: IpAddress, mac: MacAddress): void {
    if (this.#world.namespaces.get(nsKey(ns))?.links.has(link)) this.#announced.push(`${link} ${ip} ${mac}`);
  }

  sendFrames(): void {}

  ensureRedirect(): void {}

  removeRedirect(): void {}

  setReturns(): void {}

  addReturns(): void {}

  redirectsFrom(): readonly [] {
    return [];
  }

  neighbourLink(): undefined {}

  watchForwarding(): Disposable {
    return new DisposableStack();
  }

  linkIndex(ns: Netns, name: string): number | undefined {
    return this.links(ns).find((link) => link.name === name)?.index;
  }

  get announced(): readonly string[] {
    return this.#announced;
  }

  elements(ns: Netns, table: { readonly family: string; readonly name: string }, set: string): readonly string[] {
    const { elements } = this.#world.table("list elements", ns, table as Parameters<typeof tableId>[0]);
    return [...elements.values()]
      .filter((element) => element.set === set)
      .map(({ key, value }) => (value === undefined ? key : `${key} : ${value}`))
      .sort(compareText);
  }

  sysctl(ns: Netns, key: string): string | undefined {
    return this.#world.get(ns).sysctls.get(key);
  }

  neighbours(ns: Netns, link: string): readonly string[] {
    return [...this.#world.get(ns).neighbours.values()]
      .filter((entry) => entry.link === link)
      .map((entry) => (entry.kind === "fdb" ? `${entry.mac} ${entry.vtep}` : `${entry.ip} ${entry.mac}`))
      .sort(compareText);
  }

  dump(): readonly string[] {
    return [...this.#world.namespaces].flatMap(([key, { links, addresses, routes, rules, tables }]) =>
      [
        ...[...links.values()].map(({ name, mtuBytes, master, up }) => ({ name, mtuBytes, master, up })),
        ...addresses.values(),
        ...routes.values(),
        ...rules.values(),
        ...[...tables].flatMap(([table, { body, elements }]) => [
          { table, body },
          ...[...elements.values()].map((element) => ({ table, ...element })),
        ]),
      ].map((object) => `${key} ${JSON.stringify(object)}`),
    );
  }

  namespaces(): readonly string[] {
    return [...this.#world.namespaces.keys()].filter((key) => key !== "host").sort(compareText);
  }

  tables(ns: Netns): readonly string[] {
    return [...this.#world.get(ns).tables.keys()].sort(compareText);
  }

  addForeignLink(ns: Netns, name: string): void {
    const link = { type: "dummy", name, mtuBytes: 1500 } as const;
    this.#world.putLink(ns, {
      ...link,
      link,
      mac: undefined,
      master: undefined,
      up: true,
      unit: undefined,
      other: undefined,
    });
  }

  removeForeignLink(ns: Netns, name: string): void {
    this.#world.removeLink(ns, name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#listeners.clear();
  }

  #sweepLinkState(
    { ns, links, addresses, routes }: FakeNamespace,
    isClaimed: (object: KernelObject) => boolean,
  ): readonly KernelObject[] {
    const removed: KernelObject[] = [];
    for (const [key, { link, address }] of [...addresses]) {
      const object: KernelObject = { kind: "address", ns, link, address };
      if (links.get(link)?.unit === undefined || isClaimed(object)) continue;
      addresses.delete(key);
      removed.push(object);
    }
    for (const [key, route] of [...routes]) {
      if (links.get(route.link)?.unit === undefined || this.#units.isClaimed(key)) continue;
      routes.delete(key);
      removed.push({ kind: "route", ns, route });
    }
    return removed;
  }

  #sweepTables(ns: Netns, isClaimed: (object: KernelObject) => boolean): readonly KernelObject[] {
    const removed: KernelObject[] = [];
    const { tables } = this.#world.get(ns);
    for (const [id, { body, elements }] of [...tables]) {
      const [family, name] = id.split(" ") as ["ip", string];
      if (!isClaimed({ kind: "nft-table", ns, table: { family, name, body } })) {
        if (ns !== "host" && name.startsWith(lateTablePrefix)) continue;
        tables.delete(id);
        removed.push({ kind: "nft-table", ns, table: { family, name, body } });
        continue;
      }
      const claimed = new Set(this.#units.elementsOf(ns, { family, name }).map(elementId));
      for (const [key, element] of [...elements]) {
        if (claimed.has(key) || element.set.startsWith(learntSetPrefix)) continue;
        elements.delete(key);
        const { set, value } = element;
        const stray = { family, table: name, set, key: element.key };
        removed.push({ kind: "nft-element", ns, element: value === undefined ? stray : { ...stray, value } });
      }
    }
    return removed;
  }

  #refuseSocket(ns: Netns): never {
    this.#world.get(ns);
    throw new KernelError("open socket", errno.EOPNOTSUPP, "the fake kernel has no sockets");
  }
}
