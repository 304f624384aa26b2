// Makes the view of a network from the readings of its hosts. Pure.
import { hasDhcp, type Network } from "../../core/network/mod.ts";
import { formatCidr, type IpAddress, tryParseIp } from "../../lib/base/ip.ts";
import { addressUsage, type SubnetRemoval, withoutSubnets } from "../../swarm/shared/mod.ts";
import { joinAddresses } from "./addresses.ts";
import { commandsFor } from "./commands.ts";
import { joinFrontends } from "./frontends.ts";
import { compareNaturally, type HostNames, type HostReading } from "./model.ts";
import { recordedFrontends, type SwarmRecords } from "./recorded.ts";
import type { NetworkHost, NetworkSummary, NetworkView } from "./reports/mod.ts";

export interface ViewFacts {
  readonly network: Pick<Network, "id" | "pools"> & {
    readonly spec: Pick<Network["spec"], "name" | "driver" | "ingress"> & {
      readonly ipam: Pick<Network["spec"]["ipam"], "driver">;
    };
  };
  readonly hosts: readonly HostReading[];
  /** The addresses that a manager has given away. Hosts know only those of containers. */
  readonly allocated: ReadonlySet<IpAddress> | undefined;
  readonly removal?: SubnetRemoval | undefined;
  /** The names of the swarm's nodes by their addresses, for those that were not read. */
  readonly nodeNames: ReadonlyMap<string, string>;
}

export function summaryOf(facts: ViewFacts): NetworkSummary {
  const { network, allocated = [], removal } = facts;
  const built = sorted(facts.hosts).flatMap(({ node, reading: { layout } }) => (layout ? { node, layout } : []));
  const nameOfHost = hostNamesOf(facts);
  const inUse = built.flatMap(({ layout }) => layout.addresses.flatMap((text) => tryParseIp(text) ?? []));
  const taken = new Set([...allocated, ...inUse]);
  // Only the server knows which of its addresses are free.
  const usage = hasDhcp(network) ? undefined : addressUsage(network, taken);
  const active = addressUsage(withoutSubnets(network, removal?.subnets), taken) ?? { used: 0, total: 0 };

  return {
    id: network.id,
    name: network.spec.name,
    driver: network.spec.driver,
    isIngress: network.spec.ingress,
    subnets: network.pools.map(({ subnet }) => formatCidr(subnet)),
    ...(hasDhcp(network) && { hasDhcp: true }),
    ...(removal && {
      removal: { subnets: removal.subnets, services: removal.services, containers: removal.containers },
    }),
    usage: usage === undefined ? null : { used: usage.used, free: active.total - active.used },
    hosts: built.map(({ node, layout }): NetworkHost => {
      const { hostAddress: address, uplink, namespace, encryption } = layout;
      const links = layout.links.map(({ name, type, mtu, vni = null, port = null }) => ({
        name,
        type,
        mtu,
        vni,
        port,
      }));
      return {
        node,
        address,
        uplink,
        namespace,
        links,
        encryption,
        directHosts: layout.directHosts.map(nameOfHost).sort(compareNaturally),
      };
    }),
    differences: built.flatMap(({ node, layout }) => layout.faults.map((text) => ({ node, text }))),
  };
}

export function viewOf(facts: ViewFacts, records?: SwarmRecords): Omit<NetworkView, "isComplete"> {
  const hosts = sorted(facts.hosts);
  const summary = summaryOf(facts);
  const { addresses, differences: ofAddresses } = joinAddresses(hosts, hostNamesOf(facts));
  const recorded = records === undefined ? [] : recordedFrontends(facts.network, records);
  const { frontends, differences: ofFrontends } = joinFrontends(hosts, recorded);
  // A task's own kernel may not have been read.
  const named = [...addresses, ...recorded.flatMap(({ backends }) => backends)].filter(({ container }) => container);
  const hostOf = new Map(named.map(({ container, node }) => [container, node]));
  const ofJoins = hosts.flatMap(({ node, reading: { joinProblem } }) =>
    joinProblem === undefined ? [] : { node, text: `it has not joined the network: ${joinProblem}` },
  );
  const differences = [...summary.differences, ...ofJoins, ...ofAddresses, ...ofFrontends];

  return {
    ...summary,
    differences: differences.sort((a, b) => compareNaturally(a.node, b.node)),
    addresses,
    frontends: frontends.map((frontend) => ({
      ...frontend,
      backends: frontend.backends.map((one) => ({ ...one, node: one.node || (hostOf.get(one.container) ?? "") })),
    })),
    commands: hosts.flatMap(commandsFor),
    notes: hosts
      .filter(({ reading }) => reading.unreadContainers > 0)
      .map(({ node, reading }) => `not checked: the virtual IPs of ${reading.unreadContainers} containers on ${node}`),
  };
}

function sorted(hosts: readonly HostReading[]): readonly HostReading[] {
  return hosts.toSorted((a, b) => compareNaturally(a.node, b.node));
}

function hostNamesOf({ hosts, nodeNames }: ViewFacts): HostNames {
  const names = new Map(hosts.map(({ node, reading }) => [reading.layout?.hostAddress || undefined, node]));
  return (address) => names.get(address) ?? nodeNames.get(address) ?? address;
}
