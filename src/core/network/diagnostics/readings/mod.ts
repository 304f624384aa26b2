// Reads what this host's kernel has for its networks, and compares it with the records. It changes nothing.
import { setImmediate as nextTurn } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { formatCidr } from "../../../../lib/base/ip.ts";
import {
  type AppliedNetwork,
  AppliedNetworkSchema,
  type NetworkLayout,
  type NetworkReading,
  NetworkReadingSchema,
  type PlainContainer,
} from "../../../../lib/wire/gen/node_networks_pb.ts";
import { parseOverlayOptions } from "../../drivers/overlay/options.ts";
import { formatJoins } from "../../joins/options.ts";
import { listPlainContainers } from "./containers.ts";
import { readHostLinks, readLayout } from "./layout.ts";
import { readMembers } from "./members.ts";
import { readHostPorts, readMeshPorts } from "./ports.ts";
import type { ReadingSources } from "./sources.ts";
import { readVirtualIps } from "./virtual-ips.ts";

export interface NetworkReader {
  /** Reads how the networks are built. Those that are not built on this host are left out. */
  layouts(signal: AbortSignal): Promise<readonly NetworkLayout[]>;
  /** Reads one network, and the mesh's ports of the given services and of those that this host knows on it. */
  read(networkId: string, serviceIds: readonly string[], signal: AbortSignal): Promise<NetworkReading>;
  /** Which form of an overlay this host has brought to all its containers. */
  applied(networkId: string): Promise<AppliedNetwork>;
  /** The running containers that are no tasks, by the records. */
  containers(): PlainContainer[];
}

export function openNetworkReader(sources: ReadingSources): NetworkReader {
  const { catalogue, services } = sources;
  return {
    containers: () => listPlainContainers(sources),

    async applied(networkId) {
      const { network, problem } = (await sources.shared.applied(networkId)) ?? {};
      const join = sources.joinGateways.stateOn(networkId);
      const state = {
        problem: problem ?? "",
        joinProblem: join.problem ?? "",
        joins: formatJoins(join.applied),
        joinedSubnets: join.applied?.subnets.map(formatCidr) ?? [],
      };
      if (network === undefined) return create(AppliedNetworkSchema, state);
      const subnets = network.pools.map(({ subnet }) => formatCidr(subnet));
      const mtu = parseOverlayOptions(network.spec.options).mtuBytes;
      return create(AppliedNetworkSchema, { ...state, subnets, mtu });
    },

    async layouts(signal) {
      const hostLinks = readHostLinks(sources);
      const layouts: NetworkLayout[] = [];
      for (const network of catalogue.networks()) {
        await nextTurn(undefined, { signal });
        const layout = await readLayout(sources, network, hostLinks);
        if (layout !== undefined) layouts.push(layout);
      }
      return layouts;
    },

    async read(networkId, serviceIds, signal) {
      const known = services.services(networkId).map(({ serviceId }) => serviceId);
      const meshPorts = await readMeshPorts(sources, new Set([...serviceIds, ...known]), signal);
      const network = catalogue.network(networkId);
      const layout = network && (await readLayout(sources, network, readHostLinks(sources)));
      if (network === undefined || layout === undefined) {
        const joinProblem = sources.joinGateways.stateOn(networkId).problem;
        return create(NetworkReadingSchema, { frontends: [...meshPorts], joinProblem });
      }

      const members = await readMembers(sources, { network, layout }, signal);
      const { frontends: virtualIps, unreadContainers } = await readVirtualIps(sources, network, signal);
      const frontends = [...virtualIps, ...meshPorts, ...(await readHostPorts(sources, network, signal))];
      return create(NetworkReadingSchema, { layout, members, frontends, unreadContainers });
    },
  };
}
