import { openSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../lib/base/clock.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { seededRandom } from "../../../lib/base/random.ts";
import { aesSeal, MemoryStore, type Store } from "../../../lib/store/mod.ts";
import { type Kernel, openFakeKernel } from "../../kernel/mod.ts";
import { testResolver } from "../dns/testing-resolver.ts";
import { defaultNetworksConfig, type NetworksConfig } from "../model/config.ts";
import type { PeerTable, SwarmNetworks } from "../model/swarm.ts";
import type { HostListeners } from "../portmapping/host-listeners.ts";
import { type NetworkModule, openNetworks } from "../wiring/open.ts";
import type { NetworksOptions } from "../wiring/options.ts";

export interface FakeNetworksOptions {
  /** The store and kernel of an earlier module, to test the host after a restart. */
  readonly store?: Store;
  readonly kernel?: Kernel;
  readonly config?: Partial<NetworksConfig>;
  readonly hasIpv6?: boolean;
  readonly swarm?: () => SwarmNetworks;
  readonly peerTable?: PeerTable;
  /** Replaces the defaults, for a test that looks at name servers or relays, or restarts the module many times. */
  readonly parts?: Partial<Pick<NetworksOptions, "dnsAdapters" | "random" | "execRoot">>;
  readonly openSocket?: Kernel["openSocket"];
}

const nothing: Disposable = { [Symbol.dispose]() {} };

/** The swarm of a node that is in none. */
export const noSwarm: SwarmNetworks = {
  role: "none",
  dataPath: undefined,
  list: () => [],
  predefined: () => [],
  create: () => Promise.reject(new Error("not in a swarm")),
  remove: () => Promise.reject(new Error("not in a swarm")),
  attach: () => Promise.reject(new Error("not in a swarm")),
  detach: () => Promise.resolve(),
};

/** A host on which no program listens. */
export const noListeners: HostListeners = {
  all: async () => [],
  ofSsh: async () => [],
  configuredForSsh: async () => [],
};

/** The gossip of a node without others. */
export const noPeers: PeerTable = {
  join: () => Promise.resolve(),
  leave() {},
  publishPeer() {},
  withdrawPeer() {},
  publishName() {},
  withdrawName() {},
  watchPeers: () => nothing,
  watchNames: () => nothing,
  whenSynced: () => nothing,
  peers: () => [],
};

/**
 * Opens the real service on a kernel, store and resolver in memory. Everything that decides is the real code. Only a
 * sandbox's files are written, to the directory in its request.
 */
export async function openFakeNetworks(options: FakeNetworksOptions, signal: AbortSignal): Promise<NetworkModule> {
  const execRoot = await mkdtemp(join(tmpdir(), "weft-fake-networks-"));
  const module = await openNetworks(
    {
      kernel: withSockets(options.kernel ?? openFakeKernel(), options.openSocket),
      store: options.store ?? new MemoryStore(),
      seal: aesSeal(new Uint8Array(32)),
      clock: systemClock,
      random: seededRandom(1),
      log: silentLog,
      watchResolvConf: () => nothing,
      execRoot,
      pluginDirectories: { sockets: execRoot, specs: [] },
      config: { ...defaultNetworksConfig, ...options.config },
      swarm: options.swarm ?? (() => noSwarm),
      peerTable: options.peerTable ?? noPeers,
      hasIpv6: options.hasIpv6 ?? false,
      forwardingState: () => ({ isOn: true, links: [], forwarding: [] }),
      bridgeModule: { isLoaded: () => true, canLoad: async () => true, load: async () => {} },
      listeners: noListeners,
      forwardRule: async () => {},
      dnsAdapters: testResolver(),
      ...options.parts,
    },
    signal,
  );
  const dispose = module[Symbol.asyncDispose];
  return Object.assign(module, {
    async [Symbol.asyncDispose]() {
      await dispose();
      await rm(execRoot, { recursive: true, force: true });
    },
  });
}

/** The descriptors are fake; who holds which port is tracked by the real code. */
function withSockets(kernel: Kernel, openSocket: Kernel["openSocket"] = () => openSync("/dev/null", "r")): Kernel {
  return {
    reconcile: (unit, desired, signal) => kernel.reconcile(unit, desired, signal),
    failures: () => kernel.failures(),
    sweep: (directory, signal) => kernel.sweep(directory, signal),
    sweepPeers: (ns, signal) => kernel.sweepPeers(ns, signal),
    sweepSecurity: (ns, own, signal) => kernel.sweepSecurity(ns, own, signal),
    loadModules: (feature) => kernel.loadModules(feature),
    securityProblem: (ns) => kernel.securityProblem(ns),
    tableMismatch: (ns, tables) => kernel.tableMismatch(ns, tables),
    tableError: (table) => kernel.tableError(table),
    acceptsTable: (table) => kernel.acceptsTable(table),
    nftMap: (ns, table, name) => kernel.nftMap(ns, table, name),
    countTranslations: (ns, signal) => kernel.countTranslations(ns, signal),
    nftCounters: (ns, table) => kernel.nftCounters(ns, table),
    securityAssociations: (ns, reqid) => kernel.securityAssociations(ns, reqid),
    links: (ns) => kernel.links(ns),
    peers: (ns) => kernel.peers(ns),
    routes: (ns) => kernel.routes(ns),
    sourceAddressFor: (ns, destination) => kernel.sourceAddressFor(ns, destination),
    watchAddresses: (ns, listener, isWanted) => kernel.watchAddresses(ns, listener, isWanted),
    watchLinks: (ns, isWanted, listener) => kernel.watchLinks(ns, isWanted, listener),
    watchPacketLog: (ns, group, listener) => kernel.watchPacketLog(ns, group, listener),
    routingRules: (ns) => kernel.routingRules(ns),
    trackedConnections: (ns) => kernel.trackedConnections(ns),
    conntrackUsage: (ns) => kernel.conntrackUsage(ns),
    watchRules: (ns, listener) => kernel.watchRules(ns, listener),
    tcpListeners: (ns) => kernel.tcpListeners(ns),
    tcpConnections: (ns) => kernel.tcpConnections(ns),
    countUnaccepted: (ns) => kernel.countUnaccepted(ns),
    openSocket,
    openUnbound: () => openSync("/dev/null", "r"),
    flushConntrack: async () => 0,
    flushUdpFlowsFrom: async () => {},
    ensureDnsChains: (ns, chains) => kernel.ensureDnsChains(ns, chains),
    neighbourLink: (ns, packet) => kernel.neighbourLink(ns, packet),
    watchForwarding: (ns, listener) => kernel.watchForwarding(ns, listener),
    ensureRedirect: (redirect, matches) => kernel.ensureRedirect(redirect, matches),
    removeRedirect: (redirect) => kernel.removeRedirect(redirect),
    redirectsFrom: (linkIndex) => kernel.redirectsFrom(linkIndex),
    setReturns: (from, links) => kernel.setReturns(from, links),
    addReturns: (from, link) => kernel.addReturns(from, link),
    outerEndsOf: (path) => kernel.outerEndsOf(path),
    shapedBytes: () => kernel.shapedBytes(),
    linkIndex: (ns, name) => kernel.linkIndex(ns, name),
    sendFrames: (ns, linkIndex, frames) => kernel.sendFrames(ns, linkIndex, frames),
    announce: (ns, link, ip, mac) => kernel.announce(ns, link, ip, mac),
  };
}
