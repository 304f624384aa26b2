import { contains, isLoopback } from "../../base/ip.ts";
import type { Catalogue } from "../catalogue/catalogue.ts";
import type { DnsServer, DnsServerOptions, NameTable, Upstream } from "../dns/dns.ts";
import type { NetworkPolicy } from "../policy/network-policy.ts";
import { type Attached, gatewayOrder } from "./gateway.ts";
import { attachedOf, type LiveSandbox } from "./live-sandbox.ts";
import { hasNames, linksOf, nameOrder } from "./names.ts";

export interface SandboxResolverDeps {
  readonly catalogue: Catalogue;
  readonly names: NameTable;
  readonly policy: NetworkPolicy;
  readonly openDns: (options: DnsServerOptions, signal: AbortSignal) => Promise<DnsServer>;
}

/** Opens the container's name server if one of its networks has names, and closes it if none has any more. */
export async function settleResolver(
  { catalogue, names, openDns, policy }: SandboxResolverDeps,
  { live, attached }: { live: LiveSandbox; attached: readonly Attached[] },
  signal: AbortSignal,
): Promise<void> {
  const isNeeded = live.kind === "container" && attached.some(({ network }) => hasNames(network));
  if (!isNeeded) {
    await live.dns?.[Symbol.asyncDispose]();
    live.dns = undefined;
    return;
  }
  live.dns ??= await openDns(
    {
      namespace: { path: live.path },
      names: names.view(() =>
        nameOrder(gatewayOrder(attachedOf(live, catalogue))).map(({ endpoint, network }) => ({
          id: network.id,
          name: network.spec.name,
          links: linksOf(endpoint.request),
          serviceId: endpoint.request.task?.serviceId,
        })),
      ),
      upstreams: () =>
        policy.isJudged(live.id) ? fromHost(live.upstreams, attachedOf(live, catalogue)) : live.upstreams,
      filter: {
        mayForward: (name) => policy.mayForward(live.id, name),
        needsAddresses: () => policy.isJudged(live.id),
        learn: (name, addresses) => policy.learn(live.id, name, addresses),
      },
      searchesFirst: () => live.searchesFirst,
    },
    signal,
  );
}

/**
 * Queries servers outside the container's networks from the host. Rules that let the queries of weftd out of the
 * container would let its programs query any name there too.
 */
function fromHost(upstreams: readonly Upstream[], attached: readonly Attached[]): readonly Upstream[] {
  if (attached.every(({ network }) => network.spec.internal)) return upstreams;
  const subnets = attached.flatMap(({ network }) => network.pools.map(({ subnet }) => subnet));
  return upstreams.map((upstream) => {
    const isInside = isLoopback(upstream.address) || subnets.some((subnet) => contains(subnet, upstream.address));
    return isInside ? upstream : { ...upstream, from: "host" };
  });
}
