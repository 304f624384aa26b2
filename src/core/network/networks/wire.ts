import { bridgeName } from "../drivers/bridge/desired.ts";
import { type PluginDirectories, pluginDirectories } from "../drivers/plugins/mod.ts";
import type { DriversPart } from "../drivers/wire.ts";
import type { FirewallPart } from "../firewall/wire.ts";
import type { Host } from "../model/host.ts";
import type { PortsPart } from "../portmapping/wire.ts";
import type { Catalogue } from "./catalogue/catalogue.ts";
import { KnownNetworks } from "./catalogue/known-networks.ts";
import { LocalNetworks } from "./local/local-networks.ts";
import { PredefinedNetworks } from "./local/predefined-networks.ts";
import { RemoteNetworks } from "./local/remote-networks.ts";

export interface NetworksPartOptions {
  /** Where network and IPAM plugins are looked for; undefined for Docker's directories. */
  readonly pluginDirectories?: PluginDirectories;
}

type Earlier = Omit<Host, "catalogue"> & FirewallPart & DriversPart & PortsPart;

export type NetworksPart = ReturnType<typeof wireNetworks>;

export function wireNetworks(parts: Earlier & NetworksPartOptions & { catalogue: Catalogue }) {
  const { catalogue, swarm, builtIn, bridgeDefaults } = parts;
  const remote = new RemoteNetworks({
    ...parts,
    directories: parts.pluginDirectories ?? pluginDirectories,
    nodeAddress: () => swarm().dataPath?.address,
    isBuiltIn: (name) => builtIn.has(name),
  });
  const driver = (name: string) => builtIn.get(name) ?? remote.driver(name);
  const known = new KnownNetworks(catalogue, swarm);
  const local = new LocalNetworks({
    ...parts,
    driver,
    remote,
    all: () => known.all(),
    attachableElsewhere: () => known.attachableElsewhere(),
    isNamed: (name) => known.named(name).length > 0,
  });
  const predefined = new PredefinedNetworks({ ...parts, driver, local });
  const ensureGatewayBridge = (signal: AbortSignal) => predefined.ensureGatewayBridge(signal);

  const bridges = () => catalogue.networks().filter(({ spec }) => spec.driver === "bridge" && !spec.configOnly);
  parts.hostBridges.add({
    names: () => bridges().map((network) => bridgeName(network, bridgeDefaults)),
    subnets: () => bridges().flatMap(({ pools }) => pools.map(({ subnet }) => subnet)),
  });
  return { catalogue, remote, driver, known, local, predefined, ensureGatewayBridge };
}
