import { join } from "node:path";
import { Hub, KeyedMutex } from "../../../lib/base/async.ts";
import type { IpAddress, IpFamily } from "../../../lib/base/ip.ts";
import { contains } from "../../../lib/base/ip.ts";
import { systemLinks } from "../../../lib/base/link-table.ts";
import { noMeter } from "../../../lib/base/meter.ts";
import { openFileLimit } from "../../../lib/base/open-files.ts";
import type { Netns } from "../../kernel/mod.ts";
import { AttachmentRenewal } from "../cluster/attachment-renewal.ts";
import { GatewayEndpoints } from "../cluster/gateway-endpoints.ts";
import { SharedNetworks } from "../cluster/shared-networks.ts";
import { TunnelGuard } from "../cluster/tunnel-guard.ts";
import { hostPortsWithoutAddress } from "../diagnostics/reach/closed-ports.ts";
import { FirewallProbe } from "../diagnostics/reach/probe.ts";
import { reportFirewall } from "../diagnostics/reach/report.ts";
import { openNetworkReader } from "../diagnostics/readings/mod.ts";
import { AnswerCache, openDnsServer, openNameTable, QueryLog, UpstreamLog } from "../dns/mod.ts";
import { openPeerResolver } from "../dns/peer-resolver.ts";
import { bridgeDriver } from "../drivers/bridge/bridge.ts";
import { type BridgeDefaults, bridgeName } from "../drivers/bridge/desired.ts";
import type { Driver } from "../drivers/driver.ts";
import { emptyDriver } from "../drivers/empty.ts";
import { ipvlanDriver } from "../drivers/ipvlan/ipvlan.ts";
import { macvlanDriver } from "../drivers/macvlan/macvlan.ts";
import {
  DataPathMonitor,
  type EchoListener,
  MemberGuard,
  openEchoSocket,
  ownNamespaceOn,
  ProbePaths,
} from "../drivers/overlay/data-path/mod.ts";
import { hasMulticast, ipv6For, openOverlayDriver } from "../drivers/overlay/mod.ts";
import { HostLinks } from "../drivers/parent/host-links.ts";
import { pluginDirectories } from "../drivers/plugins/mod.ts";
import { EgressGateways } from "../egress/gateways.ts";
import { EgressHostTable } from "../egress/host-table.ts";
import { EgressRoutes } from "../egress/task-routes.ts";
import { AdmittedReturns } from "../firewall/admitted-returns.ts";
import { ForwardRuleReconciler } from "../firewall/forward-rule-reconciler.ts";
import { HostForwarding } from "../firewall/forwarding.ts";
import { filtersBridgedFrames, hostIpv6 } from "../firewall/host-facts.ts";
import { hostTable } from "../firewall/host-table.ts";
import { InputPair } from "../firewall/input-pair.ts";
import { PublicAddresses } from "../firewall/public-addresses.ts";
import { SourceGuard } from "../firewall/source-guard.ts";
import { FloatingPorts } from "../ingress/floating-ports.ts";
import { meshPrefix, NodeMesh } from "../ingress/mod.ts";
import { HostContainers } from "../interfaces/containers.ts";
import type { EdgeNetworks } from "../interfaces/edge.ts";
import { openInspector } from "../interfaces/inspector.ts";
import { HostNetworks } from "../interfaces/networks.ts";
import { HostNodeNetworks } from "../interfaces/node.ts";
import { NetworkRecovery } from "../interfaces/recovery.ts";
import { InheritedState } from "../model/inherited-state.ts";
import type { Network, NetworkEvent } from "../model/model.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { KnownNetworks } from "../networks/catalogue/known-networks.ts";
import { LocalNetworks } from "../networks/local/local-networks.ts";
import { PredefinedNetworks } from "../networks/local/predefined-networks.ts";
import { RemoteNetworks } from "../networks/local/remote-networks.ts";
import { ephemeralPorts } from "../portmapping/ephemeral-ports.ts";
import { systemListeners } from "../portmapping/host-listeners.ts";
import { HostPorts } from "../portmapping/host-ports.ts";
import { MovedAddresses } from "../portmapping/moved-addresses.ts";
import { ReplyRouting } from "../portmapping/reply-routing.ts";
import { Attachments } from "../sandbox/attachments.ts";
import { EndpointApplier } from "../sandbox/endpoint-applier.ts";
import { EndpointNames } from "../sandbox/endpoint-names.ts";
import { SandboxEndpoints } from "../sandbox/endpoints.ts";
import { Ipv6Egress } from "../sandbox/ipv6-egress.ts";
import { Sandboxes } from "../sandbox/sandboxes.ts";
import { Balancers } from "../services/balancers.ts";
import { DeclaredServices } from "../services/declared-services.ts";
import { Discovery } from "../services/discovery.ts";
import { DrainAcks } from "../services/drain-acks.ts";
import { ServiceFollowers } from "../services/followers.ts";
import { HeldServices } from "../services/held-services.ts";
import { ServiceTable } from "../services/service-table.ts";
import { SettingsTable } from "../services/settings-table.ts";
import type { NetworksOptions } from "./options.ts";
import { newNetworkPolicy } from "./policy.ts";

/** These are used by components of earlier stages, but only once all are built. */
interface LaterComponents {
  readonly forwardRule: ForwardRuleReconciler;
  readonly mesh: NodeMesh;
  readonly sandboxes: Sandboxes;
  readonly recovery: NetworkRecovery;
}

interface Stored {
  readonly catalogue: Catalogue;
}

type DriverStage = ReturnType<typeof wireDrivers>;
type HostStage = DriverStage & ReturnType<typeof wireHost>;
type ServiceStage = HostStage & ReturnType<typeof wireServices>;
type SandboxStage = ServiceStage & ReturnType<typeof wireSandboxes>;
type SwarmStage = SandboxStage & ReturnType<typeof wireSwarm>;
type InterfaceStage = SwarmStage & ReturnType<typeof wireInterfaces>;
export type Components = InterfaceStage & ReturnType<typeof wireEdge>;

/** Builds the module's components in stages. Each stage names what it takes from the options and from earlier ones. */
export function wire(options: NetworksOptions, stored: Stored): Components {
  const later = (): LaterComponents => withSwarm;
  const withDrivers = wireDrivers(options, stored, later);
  const withHost = { ...withDrivers, ...wireHost(options, withDrivers, later) };
  const withServices = { ...withHost, ...wireServices(options, withHost) };
  const withSandboxes = { ...withServices, ...wireSandboxes(options, withServices) };
  const withSwarm = { ...withSandboxes, ...wireSwarm(options, withSandboxes) };
  const withInterfaces = { ...withSwarm, ...wireInterfaces(options, withSwarm) };
  return { ...withInterfaces, ...wireEdge(options, withInterfaces) };
}

/** IPv6 that is switched off gets its rules too, because it may come back at any time, also on a single interface. */
function familiesWithTables({ hasIpv6, kernel }: NetworksOptions): readonly IpFamily[] {
  if (hasIpv6 !== undefined) return hasIpv6 ? [4, 6] : [4];

  const state = hostIpv6();
  if (state === "absent") return [4];
  const object = hostTable(6, { obeysInput: true });
  const isRefused = state === "off" && object.kind === "nft-table" && kernel.tableError(object.table) !== undefined;
  return isRefused ? [4] : [4, 6];
}

/** The drivers, built in and in plugins, with what they need. */
function wireDrivers(options: NetworksOptions, { catalogue }: Stored, later: () => LaterComponents) {
  const { kernel, config, swarm, peerTable, store, seal, execRoot, clock, random, log } = options;
  const families = familiesWithTables(options);
  // With `iptables: false`, dockerd's ports are sockets of the host, so its input rules decide about them.
  const obeyingFamilies: readonly IpFamily[] = config.publishedPortsObeyInput ? [4, 6] : config.familiesWithoutRules;
  const isIpv6On = () => options.hasIpv6 ?? (families.includes(6) && hostIpv6() === "on");
  const hasIpv6 = isIpv6On();
  const netnsDirectory = join(execRoot, "netns");
  const bridgeDefaults: BridgeDefaults = {
    mtuBytes: config.mtuBytes,
    defaultName: config.bridgeName ?? "docker0",
    filtersBridged: filtersBridgedFrames(),
    directRouting: config.directRouting,
    obeyingFamilies,
    hasIpv6: families.includes(6),
  };
  const forwarding = new HostForwarding({
    kernel,
    execRoot,
    log,
    isOurs: config.ipForward,
    isOpen: config.ipForwardNoDrop,
    onClosed: () => later().forwardRule.forwardingClosed(),
    ...(options.forwardingState !== undefined && { readState: options.forwardingState }),
  });
  const sourceGuard = new SourceGuard({ kernel, log, controlsNetwork: (id) => later().sandboxes.controlsNetwork(id) });
  const policy = newNetworkPolicy(options, catalogue, bridgeDefaults);
  const inherited = new InheritedState({ peerTable, clock });
  const openEcho = (ns: Netns, listener: EchoListener) => openEchoSocket(kernel, ns, listener);
  const dataPath = new DataPathMonitor({ openEcho, links: systemLinks, clock, log });
  const memberGuard = new MemberGuard({
    kernel,
    remoteHosts: dataPath.remoteHosts,
    peerChanges: dataPath.peerChanges,
    inherited,
    ownNamespaceOn: (networkId) => ownNamespaceOn(networkId, { catalogue, sandboxes: later().sandboxes }),
    openEcho,
    clock,
    random,
    log,
  });
  const overlay = openOverlayDriver({
    kernel,
    memberGuard,
    sourceGuard,
    policy,
    onPeer: (network, endpointId, peer) => dataPath.setPeer(network, endpointId, peer),
    peers: peerTable,
    hasStoredEndpoints: (id) => catalogue.endpointsOn(id).length > 0,
    inherited,
    swarm,
    netnsDirectory,
    clock,
    log,
  });
  const hostLinks = new HostLinks({ kernel, clock, log });
  const builtIn: readonly Driver[] = [
    bridgeDriver({
      kernel,
      defaults: bridgeDefaults,
      forwarding,
      sourceGuard,
      endpointsOn: (id) => catalogue.endpointsOn(id),
    }),
    emptyDriver("host"),
    emptyDriver("null"),
    macvlanDriver({ kernel, hostLinks }),
    ipvlanDriver({ kernel, hostLinks }),
    overlay,
  ];
  const drivers = new Map(builtIn.map((driver) => [driver.name, driver]));
  const remote = new RemoteNetworks({
    kernel,
    catalogue,
    store,
    seal,
    clock,
    random,
    log,
    directories: options.pluginDirectories ?? pluginDirectories,
    nodeAddress: () => swarm().dataPath?.address,
    isBuiltIn: (driver) => drivers.has(driver),
  });
  const driver = (name: string) => drivers.get(name) ?? remote.driver(name);
  return {
    catalogue,
    obeyingFamilies,
    families,
    isIpv6On,
    hasIpv6,
    netnsDirectory,
    bridgeDefaults,
    forwarding,
    sourceGuard,
    policy,
    inherited,
    dataPath,
    memberGuard,
    overlay,
    hostLinks,
    remote,
    driver,
  };
}

/** The host's own networks and ports. */
function wireHost(options: NetworksOptions, earlier: DriverStage, later: () => LaterComponents) {
  const { kernel, config, swarm, engineId, store, seal, clock, random, log, listeners = systemListeners } = options;
  const { catalogue, families, isIpv6On, bridgeDefaults, remote, driver } = earlier;
  const known = new KnownNetworks(catalogue, swarm);
  const hostPorts = new HostPorts({
    kernel,
    store,
    seal,
    listeners,
    clock,
    log,
    isIpv6On,
    ephemeral: ephemeralPorts(),
    maxOpenFiles: openFileLimit(),
  });
  const bridgeNetworks = () => catalogue.networks().filter(({ spec }) => spec.driver === "bridge" && !spec.configOnly);
  const bridges = (): readonly string[] => [
    ...bridgeNetworks().map((network) => bridgeName(network, bridgeDefaults)),
    ...later().mesh.links,
  ];
  const subnets = () => [...bridgeNetworks().flatMap(({ pools }) => pools.map(({ subnet }) => subnet)), meshPrefix];
  const replyRouting = new ReplyRouting({ kernel, subnets, clock, log });
  const obeying = families.filter((family) => earlier.obeyingFamilies.includes(family));
  const obeysInIpv6 = obeying.includes(6);
  const inputPair = new InputPair({ kernel, families: obeying, clock, log });
  const admittedReturns = new AdmittedReturns({ kernel, obeysInIpv6, bridges, clock, log });
  const firewallProbe = new FirewallProbe({ kernel, families: earlier.obeyingFamilies, clock, log });
  const movedAddresses = new MovedAddresses({ kernel, subnets, log });
  const forwardRule = new ForwardRuleReconciler({
    kernel,
    chains: kernel.foreignChains,
    families,
    closed: () => earlier.forwarding.closed,
    bridges,
    execRoot: options.execRoot,
    clock,
    log,
  });
  const bridgesChanged = async (signal: AbortSignal) => {
    await forwardRule.bridgesChanged(signal);
    await replyRouting.update();
    await admittedReturns.update();
  };
  const local = new LocalNetworks({
    kernel,
    catalogue,
    config,
    clock,
    random,
    bridgeDefaults,
    driver,
    remote,
    bridgesChanged,
    engineId,
    all: () => known.all(),
    attachableElsewhere: () => known.attachableElsewhere(),
    isNamed: (name) => known.named(name).length > 0,
    releaseDead: async () => {
      const { recovery, sandboxes } = later();
      if (recovery.isFinished) await sandboxes.releaseDead((id) => sandboxes.has(id));
    },
  });
  const predefined = new PredefinedNetworks({ kernel, catalogue, config, driver, local, bridgesChanged, log });
  return {
    known,
    hostPorts,
    inputPair,
    admittedReturns,
    firewallProbe,
    replyRouting,
    movedAddresses,
    forwardRule,
    bridges,
    bridgesChanged,
    local,
    predefined,
  };
}

/** Services: their names, virtual IPs, the routing mesh and egress routes. */
function wireServices(options: NetworksOptions, earlier: HostStage) {
  const { kernel, config, peerTable, clock, log } = options;
  const { catalogue, isIpv6On, netnsDirectory, forwarding, policy, inherited, hostPorts, bridgesChanged } = earlier;
  const names = openNameTable();
  const settings = new SettingsTable(options);
  const ipv6Of = (networkId: string, address: IpAddress) => {
    const network = catalogue.network(networkId);
    return network && ipv6For(network, address)?.address;
  };
  const services = new ServiceTable(settings, (id) => catalogue.endpoint(id)?.request.task, earlier.dataPath, ipv6Of);
  const held = new HeldServices(clock);
  const declared = new DeclaredServices({ names, settings, held });
  const balancers = new Balancers({ kernel, services, declared, peerTable, inherited, clock, log });
  const followers = new ServiceFollowers({ services, held, inherited });
  const discovery = new Discovery({ names, services, balanced: () => balancers.settled() });
  const mesh = new NodeMesh({
    kernel,
    catalogue,
    peerTable,
    clock,
    log,
    services,
    inherited,
    hostPorts,
    obeyingFamilies: earlier.obeyingFamilies,
    policy,
    relays: config.userlandProxy,
    forwardIpv6: async (signal) => isIpv6On() && (await forwarding.ensureIpv6(signal)),
    linksChanged: bridgesChanged,
  });
  const egressTable = new EgressHostTable(kernel);
  const { records } = discovery;
  const egress = new EgressRoutes({ kernel, hostTable: egressTable, records, inherited, netnsDirectory, clock, log });
  return { names, settings, services, held, declared, balancers, followers, discovery, mesh, egressTable, egress };
}

/** Containers' namespaces with their endpoints. */
function wireSandboxes(options: NetworksOptions, earlier: ServiceStage) {
  const { kernel, config, swarm, peerTable, clock, random, log, meter = noMeter } = options;
  const { catalogue, hasIpv6, netnsDirectory, sourceGuard, policy, remote, driver, known, hostPorts } = earlier;
  const { local, predefined, names, settings, balancers, discovery, mesh, egress } = earlier;
  const events = new Hub<NetworkEvent>();
  const dnsDeps = {
    kernel,
    keeper: options.socketStore,
    clock,
    random,
    log,
    meter,
    silentUpstreams: new Set<string>(),
    upstreamLog: new UpstreamLog(clock),
    cache: config.dnsCache ? new AnswerCache(clock) : undefined,
  };
  const queries = new QueryLog(clock);
  const driverOf = (network: Network) => driver(network.spec.driver);
  const findNetwork = (term: string) => known.tryFindFor(term);
  const endpointNames = new EndpointNames({ names, discovery, peerTable });
  const attachments = new Attachments({ catalogue, swarm, findNetwork, log });
  // Where the host's table separates a bridge's containers, it must see their IPv6 frames too.
  const separatesIpv6 = !earlier.bridgeDefaults.filtersBridged || filtersBridgedFrames("ip6tables");
  const ipv6Egress = new Ipv6Egress({
    kernel,
    isSupported: hasIpv6 && separatesIpv6,
    mtuBytes: config.mtuBytes,
    forwardIpv6: (signal) => earlier.forwarding.ensureIpv6(signal),
    log,
  });
  const endpoints = new SandboxEndpoints({
    catalogue,
    driverOf,
    remote,
    settings,
    random,
    hasIpv6,
    ipv6Egress,
    isBeingRemoved: (id) => local.isBeingRemoved(id),
    ensureGatewayBridge: (signal) => predefined.ensureGatewayBridge(signal),
  });
  const common = { kernel, catalogue, config, driverOf, remote, hostPorts, balancers, egress, policy, clock, log };
  const applier = new EndpointApplier(
    {
      ...common,
      hasIpv6,
      names,
      queries,
      settings,
      meshTasks: mesh.tasks,
      sourceGuard,
      openDns: options.openDns ?? ((dnsOptions, signal) => openDnsServer(dnsDeps, dnsOptions, signal)),
      emit: (event) => events.emit(event),
    },
    { attachments, names: endpointNames },
  );
  const sandboxes = new Sandboxes(
    { ...common, settings, ipv6Egress, netnsDirectory, findNetwork },
    { names: endpointNames, attachments, endpoints, applier },
  );
  return { events, ipv6Egress, queries, upstreamLog: dnsDeps.upstreamLog, sandboxes };
}

/** Networks that this host shares with others, and the recovery after a restart. */
function wireSwarm(options: NetworksOptions, earlier: SandboxStage) {
  const { kernel, swarm, peerTable, execRoot, socketStore, clock, log } = options;
  const { catalogue, policy, inherited, overlay, remote, known, local, predefined, sandboxes } = earlier;
  const { names, settings, services, held, balancers, followers, discovery, mesh, egressTable } = earlier;
  const mutex = new KeyedMutex();
  const drainAcks = new DrainAcks({
    peerTable,
    clock,
    services,
    isOwn: (id) => catalogue.endpoint(id) !== undefined,
    inForce: async (networkId) => {
      await balancers.inForce(networkId);
      await mesh.inForce(networkId);
    },
    diverted: (networkId, endpointId) => followers.diverted(networkId, endpointId),
  });
  const tunnelGuard = new TunnelGuard({ kernel, swarm, clock, log });
  const shared = new SharedNetworks({
    catalogue,
    peerTable,
    clock,
    log,
    policy,
    overlay,
    discovery,
    declared: earlier.declared,
    drainAcks,
    sandboxes,
    mesh,
    dataPath: earlier.dataPath,
    tunnelGuard,
    ensureGatewayBridge: (signal) => predefined.ensureGatewayBridge(signal),
  });
  const renewal = new AttachmentRenewal({ catalogue, sandboxes, swarm, onLeft: () => shared.reapSoon(), clock, log });
  const node = new HostNodeNetworks({
    renewal,
    hostPorts: earlier.hostPorts,
    catalogue,
    kernel,
    clock,
    log,
    known,
    overlay,
    local,
    shared,
    services,
    balancers,
    drainAcks,
    held,
    followers,
    sandboxes,
    mesh,
    tunnelGuard,
    mutex,
    policy,
    settings,
  });
  const recovery = new NetworkRecovery({
    kernel,
    catalogue,
    swarm,
    clock,
    log,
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
    socketStore,
  });
  return { mutex, drainAcks, tunnelGuard, shared, renewal, node, recovery };
}

/** The interfaces for the API, the engine and the doctor. */
function wireInterfaces(options: NetworksOptions, earlier: SwarmStage) {
  const { kernel, config, swarm, peerTable, clock, random, log, meter = noMeter } = options;
  const { catalogue, netnsDirectory, bridgeDefaults, forwarding, sourceGuard, policy, overlay, driver } = earlier;
  const { known, hostPorts, local, services, mesh, events, sandboxes, mutex, shared, recovery } = earlier;
  const networks = new HostNetworks({
    gateways: new GatewayEndpoints({ catalogue, sandboxes, mesh, shared, events, log }),
    catalogue,
    peerTable,
    swarm,
    config,
    log,
    known,
    local,
    services,
    driver,
    events,
    mutex,
    predefined: earlier.predefined,
    sandbox: (id) => sandboxes.sandbox(id),
    sandboxRequests: () => sandboxes.requests(),
    firewall: (signal) =>
      reportFirewall(
        {
          kernel,
          catalogue,
          bridges: earlier.bridges,
          config,
          bridgeDefaults,
          hostPorts,
          mesh,
          sandboxes,
          forwarding,
          policy,
          admittedReturns: earlier.admittedReturns,
          firewallProbe: earlier.firewallProbe,
        },
        signal,
      ),
    firewallWarnings: async (ports, signal) => (await earlier.firewallProbe.examine(ports, signal)).warnings,
    knowsHostIn: (ranges) => {
      const known = [...hostPorts.addresses.inRanges(ranges), ...policy.hostAddresses()];
      return known.some((address) => ranges.some((range) => contains(range, address)));
    },
    closedHostPorts: () => hostPortsWithoutAddress(sandboxes.requests(), hostPorts.addresses),
    encryption: () => overlay.encryption(),
    hostLinks: earlier.hostLinks,
    sourceGuard,
  });
  const containers = new HostContainers({
    names: earlier.names,
    catalogue,
    swarm,
    config,
    meter,
    known,
    sandboxes,
    shared,
    recovery,
    events,
  });
  const examiner = openInspector({
    kernel,
    catalogue,
    clock,
    random,
    netnsDirectory,
    remotePeers: (networkId) => overlay.remotePeers(networkId),
    direct: overlay.direct,
    unrecovered: () => [...sandboxes.unrecovered(), ...earlier.renewal.failed()],
    probePaths: new ProbePaths({ monitor: earlier.dataPath, catalogue, sandbox: (id) => sandboxes.sandbox(id) }),
    blockedHosts: () => earlier.dataPath.blockedHosts(),
    forwardedQueries: () => earlier.upstreamLog.recent(),
    sandbox: (id) => sandboxes.sandbox(id),
    isMeshOpen: () => earlier.mesh.isOpen,
  });
  const sandbox = (id: string) => sandboxes.sandbox(id);
  const reader = openNetworkReader({ ...earlier, kernel, swarm, clock, sandbox });
  return { networks, containers, examiner, reader };
}

/** The interface for `edge/`. */
function wireEdge(options: NetworksOptions, earlier: InterfaceStage) {
  const { kernel, config, clock, random, log, meter = noMeter } = options;
  const { catalogue, families, inherited, overlay, hostPorts, containers } = earlier;
  const { names, settings, services, discovery, egressTable, egress } = earlier;
  const floatingPorts = new FloatingPorts({ kernel, hostPorts, settings, hasIpv6: families.includes(6), clock, log });
  const egressGateways = new EgressGateways({
    kernel,
    hostTable: egressTable,
    records: discovery.records,
    inherited,
    clock,
    log,
    containers,
    catalogue,
    settings,
  });
  const peerDnsDeps = { kernel, clock, random, log, meter, names, servers: config.dns.servers };
  const publicAddresses = new PublicAddresses({ kernel, clock, log });
  const edge: EdgeNetworks = {
    publicAddresses,
    setDataPathOnly: (isOn) => earlier.tunnelGuard.setDataPathOnly(isOn),
    floatingPorts,
    egressGateways,
    resolvers: { open: (peer, signal) => openPeerResolver(peerDnsDeps, peer, signal) },
    missingGateways: () => egress.missingGateways(),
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
  return { floatingPorts, publicAddresses, egressGateways, edge };
}
