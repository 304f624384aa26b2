import type { ContainerRecord } from "../../../core/engine/mod.ts";
import {
  type Endpoint,
  type EndpointRequest,
  gatewayBridgeName,
  type Network,
  type PortBinding,
  plainEndpoint,
  type Sandbox,
  unlessIdPrefixMatch,
} from "../../../core/network/mod.ts";
import type { ApiVersion } from "../../../lib/api/version.ts";
import { familyOf } from "../../../lib/base/ip.ts";
import { setOwn } from "../../../lib/base/records.ts";

export interface NetworkFacts {
  readonly sandbox: Sandbox | undefined;
  /** Finds the network with this name, id or prefix; undefined if it is gone. */
  readonly findNetwork: (term: string) => Network | undefined;
  readonly version: ApiVersion;
}

/** The field `NetworkSettings.Networks`: the actual state of a running container, otherwise its settings. */
export function endpointSettings(record: ContainerRecord, facts: NetworkFacts): Readonly<Record<string, unknown>> {
  const out: Record<string, unknown> = {};
  if (record.spec.networkMode.startsWith("container:")) return out;
  const started = record.state.kind !== "created";
  for (const request of requestsOf(record)) {
    const network = unlessIdPrefixMatch(request, facts.findNetwork(request.network));
    // compat: Docker fills in the network's id at the first start.
    setOwn(
      out,
      network?.spec.name ?? request.network,
      settings(record, request, {
        networkId: started || facts.version < 44 ? (network?.id ?? "") : "",
        endpoint: undefined,
        version: facts.version,
      }),
    );
  }
  if (record.state.kind !== "running") return out;
  for (const endpoint of visibleEndpoints(facts.sandbox)) {
    setOwn(
      out,
      endpoint.networkName,
      settings(record, endpoint.request, {
        networkId: endpoint.networkId,
        endpoint: facts.findNetwork(endpoint.networkId)?.spec.internal === true ? withoutGateway(endpoint) : endpoint,
        version: facts.version,
      }),
    );
  }
  return out;
}

/** compat: internal networks show no gateway. */
function withoutGateway(endpoint: Endpoint): Endpoint {
  return { ...endpoint, gateway: undefined, gateway6: undefined };
}

export function visibleEndpoints(sandbox: Sandbox | undefined): readonly Endpoint[] {
  return (sandbox?.endpoints ?? []).filter((endpoint) => endpoint.networkName !== gatewayBridgeName);
}

/** The published ports. IPv4 comes first, because scripts take the first binding of a port. */
export function bindingsOf(sandbox: Sandbox | undefined): readonly PortBinding[] {
  const all = (sandbox?.endpoints ?? []).flatMap((endpoint) => endpoint.ports);
  const byPort = Map.groupBy(all, ({ protocol, containerPort }) => `${containerPort}/${protocol}`);
  return [...byPort.values()].flatMap((list) =>
    list.sort((one, other) => familyOf(one.hostAddress) - familyOf(other.hostAddress)),
  );
}

/**
 * The endpoints that the container was created with. Without any it is on the network that the mode names. If the mode
 * is `none`, all networks were disconnected.
 */
export function requestsOf({ spec }: ContainerRecord): readonly EndpointRequest[] {
  if (spec.endpoints.length > 0 || spec.networkMode === "none") return spec.endpoints;
  return [plainEndpoint(spec.networkMode)];
}

function settings(
  record: ContainerRecord,
  request: EndpointRequest,
  facts: { readonly networkId: string; readonly endpoint: Endpoint | undefined; readonly version: ApiVersion },
): Readonly<Record<string, unknown>> {
  const { endpoint, version } = facts;
  const linkLocal = request.linkLocal ?? [];
  const isSpecific = request.ipv4 !== undefined || request.ipv6 !== undefined || linkLocal.length > 0;
  const ipam = {
    ...(request.ipv4 === undefined ? {} : { IPv4Address: request.ipv4 }),
    ...(request.ipv6 === undefined ? {} : { IPv6Address: request.ipv6 }),
    ...(linkLocal.length === 0 ? {} : { LinkLocalIPs: linkLocal }),
  };
  // compat: before 1.45 the short id was one of the aliases.
  const aliases =
    version < 45 && endpoint !== undefined ? [...request.aliases, record.id.slice(0, 12)] : request.aliases;
  return {
    IPAMConfig: isSpecific ? ipam : null,
    Links: orNull(request.links),
    Aliases: orNull([...new Set(aliases)]),
    // compat: the requested address is shown until the first start.
    MacAddress: endpoint?.mac ?? (record.state.kind === "created" ? request.mac : undefined) ?? "",
    DriverOpts: Object.keys(request.driverOptions).length === 0 ? null : request.driverOptions,
    GwPriority: request.gatewayPriority,
    NetworkID: facts.networkId,
    EndpointID: endpoint?.id ?? hostEndpointIdOf(record),
    Gateway: endpoint?.gateway ?? "",
    IPAddress: endpoint?.ipv4?.address ?? "",
    IPPrefixLen: endpoint?.ipv4?.prefix ?? 0,
    IPv6Gateway: endpoint?.gateway6 ?? "",
    GlobalIPv6Address: endpoint?.ipv6?.address ?? "",
    GlobalIPv6PrefixLen: endpoint?.ipv6?.prefix ?? 0,
    DNSNames: endpoint === undefined ? null : orNull(endpoint.dnsNames),
  };
}

/** As in `network inspect host`. Empty unless the container runs on that network. */
function hostEndpointIdOf({ spec, state, sandboxId = "" }: ContainerRecord): string {
  return spec.networkMode === "host" && state.kind === "running" ? sandboxId : "";
}

function orNull<T>(list: readonly T[]): readonly T[] | null {
  return list.length === 0 ? null : list;
}
