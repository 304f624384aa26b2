import { contains, familyOf, type IpAddress, isLoopback } from "../../../lib/base/ip.ts";
import type { Kernel } from "../../kernel/mod.ts";
import type { DnsServer, DnsServerOptions, NameTable, QueryingTask, Upstream } from "../dns/dns.ts";
import type { QueryLog } from "../dns/query-log.ts";
import type { EgressRoutes } from "../egress/task-routes.ts";
import type { Owner } from "../model/owner.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import type { NetworkPolicy } from "../policy/network-policy.ts";
import type { SettingsTable } from "../services/settings-table.ts";
import type { ContainerFiles } from "./container-files.ts";
import { hasNotedResolver, noteResolver } from "./files.ts";
import { type Attached, gatewayOrder } from "./gateway.ts";
import { attachedOf, type LiveSandbox } from "./live-sandbox.ts";
import { bringsResolver, isOnlyOnIngress, linksOf, nameOrder } from "./names.ts";
import { isInOwnSubnet } from "./own-subnets.ts";

export interface SandboxResolverDeps {
  readonly catalogue: Catalogue;
  readonly names: NameTable;
  readonly queries: Pick<QueryLog, "record">;
  readonly settings: Pick<SettingsTable, "get">;
  readonly policy: NetworkPolicy;
  readonly egress: Pick<EgressRoutes, "queryOrigin">;
  readonly kernel: Pick<Kernel, "sourceAddressFor">;
  readonly openDns: (options: DnsServerOptions, signal: AbortSignal) => Promise<DnsServer>;
}

/**
 * Whether the container needs a name server: from its first network that brings one until it stops, because programs read
 * resolv.conf only once. If no such network is left, this is noted for the next weftd.
 */
export function needsResolver(live: LiveSandbox, attached: readonly Attached[]): boolean {
  if (live.kind !== "container") return false;
  if (attached.some(({ network }) => bringsResolver(network))) return true;
  if (live.dns !== undefined) noteResolver(live.request.filesDirectory, live.id);
  return hasNotedResolver(live.request.filesDirectory, live.id);
}

export function configureResolver(live: LiveSandbox, files: ContainerFiles): void {
  live.upstreams = files.upstreams(live.path);
  live.directUpstreams = files.directUpstreams(live.path);
  live.searchesFirst = files.searchesFirst;
  live.searchDomains = files.searchDomains;
  live.fallbackDomains = files.fallbackDomains;
}

/** Opens the container's name server, unless it is open. It reads the container's networks for each query. */
export async function openResolver(deps: SandboxResolverDeps, live: LiveSandbox, signal: AbortSignal): Promise<void> {
  const { catalogue, names, openDns, policy, queries } = deps;
  // Rules cannot have names for such a task. Its queries are calls like any other, which rules judge and audits record.
  const hasNoNameRules = () => isOnlyOnIngress(attachedOf(live, catalogue));
  const asksDirectly = () => policy.calls.watchesCalls(live.id) && hasNoNameRules();
  live.dns ??= await openDns(
    {
      namespace: { path: live.path },
      names: names.view(() =>
        nameOrder(gatewayOrder(attachedOf(live, catalogue))).map(({ endpoint, network }) => ({
          id: network.id,
          name: network.spec.name,
          links: linksOf(endpoint.request),
          endpointId: endpoint.id,
          serviceId: endpoint.request.task?.serviceId,
          stack: stackOf(endpoint.owner, deps),
        })),
      ),
      ownsAddress: (address) => {
        const joined = attachedOf(live, catalogue).map(({ network }) => network);
        return isInOwnSubnet(address, { onHost: catalogue.networks(), joined });
      },
      upstreams: () => {
        if (asksDirectly()) return live.directUpstreams;
        return policy.calls.isFiltered(live.id) ? upstreamsUnderPolicy(deps, live) : live.upstreams;
      },
      cacheScope: () => (asksDirectly() ? undefined : cacheScopeOf(live)),
      filter: {
        mayForward: (name) => asksDirectly() || policy.calls.mayForward(live.id, name),
        learn: (name, addresses) => (hasNoNameRules() ? undefined : policy.calls.learn(live.id, name, addresses)),
      },
      searchesFirst: () => live.searchesFirst,
      searchDomains: () => live.searchDomains,
      fallbackDomains: () => live.fallbackDomains,
      onAnswer: (query, answer, tookMs) => {
        const task = queryingTaskOf(live);
        if (task !== undefined) queries.record(task, query, answer, tookMs);
      },
    },
    signal,
  );
}

/** Undefined for a plain container. One that was taken over from Docker has its service only in its endpoints. */
function queryingTaskOf({ request, searchesFirst, searchDomains }: LiveSandbox): QueryingTask | undefined {
  const { service, endpoints, containerName } = request;
  const serviceId = service?.id ?? endpoints.find(({ task }) => task !== undefined)?.task?.serviceId;
  return serviceId === undefined ? undefined : { serviceId, containerName, searchesFirst, searchDomains };
}

function stackOf(owner: Owner | undefined, { settings }: SandboxResolverDeps): string | undefined {
  const workload = owner?.kind === "service" ? settings.get(owner.id)?.workload : owner;
  return workload?.identity.stack;
}

/**
 * The list of upstreams is the container's own, and is replaced when its networks or the host's resolv.conf change.
 * Nothing tells when a container starts a tunnel or reconfigures a name server inside it, so those answers are not cached.
 */
function cacheScopeOf({ upstreams, request }: LiveSandbox): object | undefined {
  const isControlled = ({ from, address }: Upstream) =>
    from !== "host" && (request.controlsNetwork === true || isLoopback(address));
  return upstreams.some(isControlled) ? undefined : upstreams;
}

/**
 * Rules that let weftd's queries out of the container would let its programs query any name too. So servers outside its
 * networks are queried from another namespace, but never around its egress gateway or a tunnel of its own.
 */
function upstreamsUnderPolicy(
  { catalogue, egress, kernel, policy }: SandboxResolverDeps,
  live: LiveSandbox,
): readonly Upstream[] {
  const controlsNetwork = live.request.controlsNetwork === true;
  // Its own firewall may hold queries back while its tunnel is down.
  if (controlsNetwork && !policy.calls.limitsCalls(live.id)) return live.upstreams;
  const attached = attachedOf(live, catalogue);
  const hasEgress = attached.some(({ endpoint }) => endpoint.request.task?.egress !== undefined);
  if (!hasEgress && attached.every(({ network }) => network.spec.internal)) return live.upstreams;
  const isAttached = (address: IpAddress | undefined) =>
    address !== undefined &&
    attached.some(({ network }) => network.pools.some(({ subnet }) => contains(subnet, address)));
  return live.upstreams.flatMap((upstream): readonly Upstream[] => {
    const { address, from } = upstream;
    if (from === "host" || isLoopback(address) || isAttached(address)) return [upstream];
    if (controlsNetwork && !isAttached(kernel.sourceAddressFor(from, address))) return [upstream];
    if (!hasEgress) return [{ ...upstream, from: "host" }];
    const origin = egress.queryOrigin(live.id);
    return origin === undefined || familyOf(address) === 6 ? [] : [{ ...upstream, ...origin }];
  });
}
