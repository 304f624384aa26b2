import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { Hub, KeyedMutex } from "../base/async.ts";
import { crashPoint } from "../base/crash-point.ts";
import type { IpFamily } from "../base/ip.ts";
import { noMeter } from "../base/meter.ts";
import type { KernelObject } from "../kernel/mod.ts";
import { Catalogue } from "./catalogue/catalogue.ts";
import { KnownNetworks } from "./catalogue/known-networks.ts";
import { type ContainerNetworks, HostContainers } from "./containers.ts";
import { hostNameServers, hostResolvConfPaths } from "./dns/host-resolv-conf.ts";
import { openDnsServer, openNameTable } from "./dns/mod.ts";
import { openPeerResolver } from "./dns/peer-resolver.ts";
import { watchResolvConf } from "./dns/watch-resolv-conf.ts";
import { bridgeDriver } from "./drivers/bridge/bridge.ts";
import { type BridgeDefaults, bridgeName } from "./drivers/bridge/desired.ts";
import type { Driver } from "./drivers/driver.ts";
import { emptyDriver } from "./drivers/empty.ts";
import { ipvlanDriver } from "./drivers/ipvlan/ipvlan.ts";
import { macvlanDriver } from "./drivers/macvlan/macvlan.ts";
import { hasMulticast, openOverlayDriver } from "./drivers/overlay/mod.ts";
import type { EdgeNetworks } from "./edge.ts";
import { EgressGateways } from "./egress/gateways.ts";
import { EgressHostTable, storedElements, storedOwner } from "./egress/host-table.ts";
import { EgressRoutes } from "./egress/task-routes.ts";
import { ForwardRuleReconciler } from "./firewall/forward-rule-reconciler.ts";
import { HostForwarding } from "./firewall/forwarding.ts";
import { hostTable } from "./firewall/host-table.ts";
import { obeyInputObjects } from "./firewall/obey-input.ts";
import { SourceGuard } from "./firewall/source-guard.ts";
import { liberalTrackingIn } from "./firewall/tcp-tracking.ts";
import { TunnelGuard } from "./firewall/tunnel-guard.ts";
import { ephemeralPorts, filtersBridgedFrames, hostHasIpv6 } from "./host-facts.ts";
import { FloatingPorts } from "./ingress/floating-ports.ts";
import { meshPrefix } from "./ingress/ipv6.ts";
import { NodeMesh } from "./ingress/mod.ts";
import { InheritedState } from "./inherited-state.ts";
import { type NetworkInspector, openInspector } from "./inspector.ts";
import { LocalNetworks } from "./local/local-networks.ts";
import { PredefinedNetworks } from "./local/predefined-networks.ts";
import { RemoteNetworks } from "./local/remote-networks.ts";
import type { Network, NetworkEvent } from "./model.ts";
import { HostNetworks, type Networks } from "./networks.ts";
import { HostNodeNetworks, type NodeNetworks } from "./node.ts";
import type { NetworksOptions } from "./options.ts";
import { pluginDirectories } from "./plugins/mod.ts";
import { type HostPolicy, hostPolicy } from "./policy/host-policy.ts";
import { newNetworkPolicy, startNetworkPolicy } from "./policy-wiring.ts";
import { HostPorts } from "./portmapping/host-ports.ts";
import { ReplyRouting } from "./portmapping/reply-routing.ts";
import { reportFirewall } from "./reach/report.ts";
import { NetworkRecovery } from "./recovery.ts";
import { Attachments } from "./sandbox/attachments.ts";
import { EndpointApplier } from "./sandbox/endpoint-applier.ts";
import { EndpointNames } from "./sandbox/endpoint-names.ts";
import { SandboxEndpoints } from "./sandbox/endpoints.ts";
import { Sandboxes } from "./sandbox/sandboxes.ts";
import { connectsHosts } from "./scope.ts";
import { Balancers } from "./services/balancers.ts";
import { Discovery } from "./services/discovery.ts";
import { DrainAcks } from "./services/drain-acks.ts";
import { ServiceFollowers } from "./services/followers.ts";
import { ServiceTable } from "./services/service-table.ts";
import { SettingsTable } from "./services/settings-table.ts";
import { SharedNetworks } from "./shared/shared-networks.ts";

/** This host's networking, with an interface for each of its users. */
export interface NetworkModule extends AsyncDisposable {
  readonly networks: Networks;
  readonly containers: ContainerNetworks;
  readonly node: NodeNetworks;
  readonly policy: HostPolicy;
  readonly examiner: NetworkInspector;
  readonly edge: EdgeNetworks;
}

/**
 * Loads the networks that the store knows and creates the predefined ones. Then call `openSandbox` for each living
 * container, and `recovered`. Disposing leaves the kernel as it is, so containers continue.
 */
export async function openNetworks(options: NetworksOptions, signal: AbortSignal): Promise<NetworkModule> {
  await mkdir(join(options.execRoot, "netns"), { recursive: true, mode: 0o755 });
  const components = wire(options, await Catalogue.load(options.store, options.seal));
  await start(components, signal);
  const { networks, containers, node, examiner, edge } = components;
  const following = followResolvConf(components);
  const dispose = () => {
    following[Symbol.dispose]();
    return close(components);
  };
  const policy = hostPolicy(components);
  return { networks, containers, node, policy, examiner, edge, [Symbol.asyncDispose]: dispose };
}

function followResolvConf({ options, sandboxes }: Components): Disposable {
  const onChange = () => {
    // While the host has no name server, containers keep theirs. Some would get public ones instead.
    if (hostNameServers().length > 0) void sandboxes.followResolvConf(); // never rejects
  };
  const { clock, log, watchResolvConf: watch = watchResolvConf } = options;
  return watch({ paths: hostResolvConfPaths, onChange, clock, log });
}

type Components = ReturnType<typeof wire>;

function wire(options: NetworksOptions, catalogue: Catalogue) {
  const { kernel, log, config, swarm, peerTable, clock, random, execRoot, meter = noMeter } = options;
  const hasIpv6 = options.hasIpv6 ?? hostHasIpv6();
  const netnsDirectory = join(execRoot, "netns");
  /** Most components need some of these. */
  const context = { kernel, catalogue, config, swarm, peerTable, clock, random, log, meter };
  const events = new Hub<NetworkEvent>();
  const mutex = new KeyedMutex();
  const known = new KnownNetworks(catalogue, swarm);
  const bridgeDefaults: BridgeDefaults = {
    mtuBytes: config.mtuBytes,
    defaultName: config.bridgeName ?? "docker0",
    filtersBridged: filtersBridgedFrames(),
    directRouting: config.directRouting,
    obeysInput: config.publishedPortsObeyInput,
    hasIpv6,
  };
  const forwarding = new HostForwarding({
    kernel,
    execRoot,
    log,
    isOurs: config.ipForward,
    isOpen: config.ipForwardNoDrop,
    ...(options.forwardingState !== undefined && { readState: options.forwardingState }),
  });
  const sourceGuard = new SourceGuard({ kernel, log, controlsNetwork: (id): boolean => sandboxes.controlsNetwork(id) });
  const policy = newNetworkPolicy(options, catalogue, bridgeDefaults);
  const inherited = new InheritedState({ peerTable, clock });
  const overlay = openOverlayDriver({
    kernel,
    sourceGuard,
    policy,
    peers: peerTable,
    inherited,
    swarm,
    netnsDirectory,
    clock,
    log,
  });
  const builtIn: readonly Driver[] = [
    bridgeDriver({ kernel, defaults: bridgeDefaults, forwarding, sourceGuard }),
    emptyDriver("host"),
    emptyDriver("null"),
    macvlanDriver({ kernel }),
    ipvlanDriver({ kernel }),
    overlay,
  ];
  const drivers = new Map(builtIn.map((driver) => [driver.name, driver]));
  const remote = new RemoteNetworks({
    ...context,
    store: options.store,
    seal: options.seal,
    directories: options.pluginDirectories ?? pluginDirectories,
    nodeAddress: () => swarm().dataPath?.address,
    isBuiltIn: (driver) => drivers.has(driver),
  });
  const driver = (name: string) => drivers.get(name) ?? remote.driver(name);
  const hostPorts = new HostPorts({ kernel, clock, log, hasIpv6, ephemeral: ephemeralPorts() });
  const bridgeNetworks = () => catalogue.networks().filter(({ spec }) => spec.driver === "bridge" && !spec.configOnly);
  const bridges = (): readonly string[] => [
    ...bridgeNetworks().map((network) => bridgeName(network, bridgeDefaults)),
    ...mesh.links,
  ];
  const subnets = () => [...bridgeNetworks().flatMap(({ pools }) => pools.map(({ subnet }) => subnet)), meshPrefix];
  const replyRouting = new ReplyRouting({ kernel, subnets, clock, log });
  const forwardRule = new ForwardRuleReconciler({ chains: kernel.foreignChains, bridges, clock, log });
  const bridgesChanged = async (signal: AbortSignal) => {
    await forwardRule.bridgesChanged(signal);
    await replyRouting.update();
  };
  const local = new LocalNetworks({
    ...context,
    bridgeDefaults,
    driver,
    remote,
    bridgesChanged,
    engineId: options.engineId,
    all: () => known.all(),
    isNamed: (name) => known.named(name).length > 0,
    releaseDead: async () => {
      if (recovery.isFinished) await sandboxes.releaseDead((id) => sandboxes.has(id));
    },
  });
  const predefined = new PredefinedNetworks({ kernel, catalogue, config, driver, local, bridgesChanged, log });
  const names = openNameTable();
  const settings = new SettingsTable(options);
  const services = new ServiceTable(settings, (id) => catalogue.endpoint(id)?.request.task);
  const balancers = new Balancers({ kernel, services, peerTable, inherited, clock, log });
  const followers = new ServiceFollowers({ services, inherited });
  const discovery = new Discovery({ names, services, balanced: () => balancers.settled() });
  const mesh = new NodeMesh({
    ...context,
    services,
    inherited,
    hostPorts,
    obeysInput: config.publishedPortsObeyInput,
    policy,
    relays: config.userlandProxy,
    forwardIpv6: async (signal) => hasIpv6 && (await forwarding.ensureAsHost(signal)),
    linksChanged: bridgesChanged,
  });
  const dnsDeps = { kernel, keeper: options.socketStore, clock, random, log, meter };
  const egressTable = new EgressHostTable(kernel);
  const egressDeps = {
    kernel,
    hostTable: egressTable,
    records: discovery.records,
    inherited,
    clock,
    log,
  };
  const egress = new EgressRoutes({ ...egressDeps, netnsDirectory });
  const driverOf = (network: Network) => driver(network.spec.driver);
  const findNetwork = (term: string) => known.tryFindFor(term);
  const ensureGatewayBridge = (signal: AbortSignal) => predefined.ensureGatewayBridge(signal);
  const endpointNames = new EndpointNames({ names, discovery, peerTable });
  const attachments = new Attachments({ catalogue, swarm, findNetwork, log });
  const isBeingRemoved = (id: string) => local.isBeingRemoved(id);
  const endpointDeps = { ...context, driverOf, remote, settings, hasIpv6 };
  const endpoints = new SandboxEndpoints({ ...endpointDeps, isBeingRemoved, ensureGatewayBridge });
  const sandboxDeps = { ...endpointDeps, hostPorts, balancers, egress, policy };
  const applier = new EndpointApplier(
    {
      ...sandboxDeps,
      names,
      meshTasks: mesh.tasks,
      sourceGuard,
      openDns: options.openDns ?? ((dnsOptions, signal) => openDnsServer(dnsDeps, dnsOptions, signal)),
      emit: (event) => events.emit(event),
    },
    { attachments, names: endpointNames },
  );
  const sandboxes: Sandboxes = new Sandboxes(
    { ...sandboxDeps, netnsDirectory, findNetwork },
    { names: endpointNames, attachments, endpoints, applier },
  );
  const drainAcks = new DrainAcks({
    ...context,
    services,
    isOwn: (id) => catalogue.endpoint(id) !== undefined,
    inForce: async (networkId) => {
      await balancers.inForce(networkId);
      await mesh.inForce(networkId);
    },
    diverted: (networkId, endpointId) => followers.diverted(networkId, endpointId),
  });
  const tunnelGuard = new TunnelGuard(kernel, swarm);
  const shared = new SharedNetworks({
    ...context,
    policy,
    overlay,
    discovery,
    drainAcks,
    sandboxes,
    mesh,
    tunnelGuard,
    ensureGatewayBridge,
  });
  const node = new HostNodeNetworks({
    ...context,
    known,
    overlay,
    local,
    shared,
    services,
    balancers,
    drainAcks,
    followers,
    sandboxes,
    mesh,
    tunnelGuard,
    mutex,
    policy,
    settings,
  });
  const recovery = new NetworkRecovery({
    ...context,
    names,
    inherited,
    sandboxes,
    node,
    shared,
    predefined,
    remote,
    overlay,
    execRoot,
    egressTable,
    socketStore: options.socketStore,
  });
  const networks = new HostNetworks({
    ...context,
    known,
    local,
    services,
    driver,
    events,
    mutex,
    sandbox: (id) => sandboxes.sandbox(id),
    firewall: (signal) =>
      reportFirewall({ kernel, catalogue, config, bridgeDefaults, hostPorts, mesh, forwarding, policy }, signal),
    encryption: () => overlay.encryption(),
    sourceGuard,
  });
  const containers = new HostContainers({
    ...context,
    known,
    sandboxes,
    shared,
    recovery,
    events,
  });
  const examiner = openInspector({
    ...context,
    netnsDirectory,
    remotePeers: (networkId) => overlay.remotePeers(networkId),
    sandbox: (id) => sandboxes.sandbox(id),
  });
  const floatingPorts = new FloatingPorts({ kernel, hostPorts, settings, hasIpv6, clock, log });
  const egressGateways = new EgressGateways({ ...egressDeps, containers, catalogue, settings });
  const peerDnsDeps = { kernel, clock, random, log, meter, names, servers: config.dns.servers };
  const edge: EdgeNetworks = {
    floatingPorts,
    egressGateways,
    resolvers: { open: (peer, signal) => openPeerResolver(peerDnsDeps, peer, signal) },
    blockedEgress: () => egress.blocked(),
    setNearNodes: (near) => services.setNearNodes(near),
    affinityLabels: () => [...new Set([...settings.all()].flatMap(({ task }) => task.affinityLabel ?? []))],
    dockerdHostsOnMulticast: () =>
      catalogue
        .networks()
        .filter(({ spec }) => hasMulticast(spec))
        .map(({ id, spec }) => {
          const hosts = overlay.remotePeers(id).flatMap(({ isWeft, vtep }) => (isWeft === true ? [] : vtep));
          return { network: spec.name, hosts: [...new Set(hosts)] };
        }),
  };
  return {
    edge,
    egress,
    egressTable,
    egressGateways,
    floatingPorts,
    networks,
    containers,
    node,
    examiner,
    options,
    catalogue,
    driver,
    forwarding,
    forwardRule,
    replyRouting,
    hasIpv6,
    predefined,
    remote,
    shared,
    recovery,
    mesh,
    drainAcks,
    balancers,
    sandboxes,
    hostPorts,
    settings,
    policy,
  };
}

/** Brings everything up: tables and forwarding first, then the predefined networks, then those that the store knows. */
async function start(components: Components, signal: AbortSignal): Promise<void> {
  const { options, catalogue, driver, forwarding, forwardRule, predefined, remote, shared } = components;
  await components.settings.load();
  await components.egressTable.set(storedOwner, storedElements(catalogue), signal);
  await options.kernel.reconcile("host", hostObjects(components), signal);
  crashPoint("host.reconcile");
  // The setting only exists once the host's table has loaded connection tracking.
  await options.kernel.reconcile("host/tracking", [liberalTrackingIn("host")], signal);
  await components.replyRouting.start();
  await forwarding.ensure(4, signal);
  await forwarding.resume(signal);
  await (options.forwardRule?.(signal) ?? forwardRule.ensure(signal));
  await remote.load();
  await predefined.ensureEmpty(signal);
  await predefined.ensureDefaultBridge(false, signal);
  for (const network of catalogue.networks()) {
    if (connectsHosts(network) || network.spec.configOnly) continue;
    try {
      await driver(network.spec.driver).ensureNetwork(network, signal);
    } catch (error) {
      // One broken network must not keep the daemon from starting.
      options.log.error("could not bring up a network", { network: network.spec.name, error });
    }
  }
  await shared.start(signal);
  await startNetworkPolicy(components);
}

function hostObjects({ options, hasIpv6 }: Components): readonly KernelObject[] {
  const { publishedPortsObeyInput: obeysInput } = options.config;
  const families: readonly IpFamily[] = hasIpv6 ? [4, 6] : [4];
  const objects: KernelObject[] = families.map((family) => hostTable(family, { obeysInput }));
  if (obeysInput) objects.push(...obeyInputObjects(families));
  return objects;
}

async function close(components: Components): Promise<void> {
  components.recovery[Symbol.dispose]();
  await components.shared.stopReaping();
  await components.forwardRule[Symbol.asyncDispose]();
  await components.replyRouting[Symbol.asyncDispose]();
  await components.egressGateways[Symbol.asyncDispose]();
  await components.egress[Symbol.asyncDispose]();
  await components.floatingPorts[Symbol.asyncDispose]();
  await components.mesh[Symbol.asyncDispose]();
  components.drainAcks[Symbol.dispose]();
  await components.balancers[Symbol.asyncDispose]();
  await components.sandboxes[Symbol.asyncDispose]();
  await components.shared[Symbol.asyncDispose]();
  await components.policy[Symbol.asyncDispose]();
  await components.settings[Symbol.asyncDispose]();
  components.remote[Symbol.dispose]();
  components.hostPorts[Symbol.dispose]();
}
