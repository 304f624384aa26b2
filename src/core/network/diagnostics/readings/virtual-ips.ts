// Reads a network's virtual IPs. Each container has a table of its own for them, which also tracks its connections.
import { contains, familyOf, type IpAddress, type IpFamily, parseIp } from "../../../../lib/base/ip.ts";
import type { Frontend } from "../../../../lib/wire/gen/node_networks_pb.ts";
import { isNotFound, type TranslatedConnections } from "../../../kernel/mod.ts";
import { nftKeywords } from "../../firewall/nft-keywords.ts";
import type { Endpoint, Network } from "../../model/model.ts";
import { balance, balancerTableName, overIpv6 } from "../../services/balancer-table.ts";
import type { ServiceState } from "../../services/service-table.ts";
import { backendsByKey, connectionsByBackend, describeFrontend } from "./frontend.ts";
import { namesOn, type ReadingSources } from "./sources.ts";

/** A host with very many containers and services reads only as many tables as it can in this time. */
const timeLimitMs = 3000;

interface Client {
  readonly name: string;
  readonly path: string;
  /** The backends of its virtual IPs, for each family that it has on the network. */
  readonly tables: ReadonlyMap<IpFamily, ReadonlyMap<string, ReadonlySet<IpAddress>>>;
  readonly connections: readonly TranslatedConnections[];
}

export async function readVirtualIps(
  sources: ReadingSources,
  network: Network,
  signal: AbortSignal,
): Promise<{ readonly frontends: readonly Frontend[]; readonly unreadContainers: number }> {
  if (network.scope !== "swarm" || network.spec.ingress) return { frontends: [], unreadContainers: 0 };

  const { catalogue, clock } = sources;
  const endpoints = catalogue.endpointsOn(network.id).filter(({ dnsNames }) => dnsNames.length > 0);
  const startedAt = clock.now();
  const clients: Client[] = [];
  let unreadContainers = 0;
  for (const endpoint of endpoints) {
    if (clock.now() - startedAt > timeLimitMs) unreadContainers++;
    else clients.push(...(await readClient(sources, endpoint, signal)));
  }
  return { frontends: describeVirtualIps(sources, network, clients), unreadContainers };
}

/** The list is empty if the container has stopped meanwhile. */
async function readClient(
  sources: ReadingSources,
  endpoint: Endpoint,
  signal: AbortSignal,
): Promise<readonly Client[]> {
  const { kernel, sandbox } = sources;
  const path = sandbox(endpoint.sandboxId)?.netnsPath;
  if (path === undefined) return [];
  try {
    const tables = new Map<IpFamily, ReadonlyMap<string, ReadonlySet<IpAddress>>>();
    for (const family of endpoint.ipv6 === undefined ? ([4] as const) : ([4, 6] as const)) {
      const table = { family: nftKeywords(family).ip, name: balancerTableName };
      const verdicts = await kernel.nftMap({ path }, table, "services");
      const slots = backendsByKey(await kernel.nftMap({ path }, table, "slots"));
      tables.set(family, new Map([...slots].filter(([virtualIp]) => verdicts.has(virtualIp))));
    }
    const connections = await kernel.countTranslations({ path }, signal);
    return [{ name: endpoint.containerName, path, tables, connections }];
  } catch (error) {
    if (isNotFound(error) || sandbox(endpoint.sandboxId) === undefined) return [];
    throw error;
  }
}

function describeVirtualIps(
  sources: ReadingSources,
  network: Network,
  clients: readonly Client[],
): readonly Frontend[] {
  const services = new Map<IpAddress, ServiceState>();
  for (const state of sources.services.services(network.id).flatMap((one) => [one, overIpv6(one)])) {
    for (const address of [state.virtualIp, ...(state.formerVirtualIps ?? [])]) {
      if (address !== undefined && state.virtualIp !== undefined && familyOf(address) === familyOf(state.virtualIp)) {
        services.set(address, state);
      }
    }
  }
  const listed = new Set(clients.flatMap(({ tables }) => [...tables.values()].flatMap((table) => [...table.keys()])));
  const ofNetwork = [...listed].map(parseIp).filter((ip) => network.pools.some(({ subnet }) => contains(subnet, ip)));

  const connections = Map.groupBy(
    clients.flatMap((client) => client.connections),
    ({ address }) => address,
  );
  const nameOf = namesOn(sources, network);
  return [...new Set([...services.keys(), ...ofNetwork])].flatMap((address) => {
    const [family, service] = [familyOf(address), services.get(address)];
    const having = clients.filter(({ tables }) => tables.has(family));
    if (having[0] === undefined) return [];
    return describeFrontend({
      kind: "virtual-ip",
      address,
      name: service?.name ?? "",
      map: `${nftKeywords(family).ip} ${balancerTableName} slots`,
      namespace: having[0].path,
      known: service?.backends ?? [],
      wanted: new Set(service === undefined ? [] : balance(service, [], family).buckets),
      tables: having.map(({ name, tables }) => ({
        subject: `${address} in ${name}`,
        backends: tables.get(family)?.get(address) ?? new Set(),
      })),
      connections: connectionsByBackend(connections.get(address) ?? []),
      nameOf,
    });
  });
}
