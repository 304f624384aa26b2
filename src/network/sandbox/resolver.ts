import type { Catalogue } from "../catalogue/catalogue.ts";
import type { DnsServer, DnsServerOptions, NameTable } from "../dns/dns.ts";
import { type Attached, gatewayOrder } from "./gateway.ts";
import { attachedOf, type LiveSandbox } from "./live-sandbox.ts";
import { hasNames, linksOf, nameOrder } from "./names.ts";

export interface SandboxResolverDeps {
  readonly catalogue: Catalogue;
  readonly names: NameTable;
  readonly openDns: (options: DnsServerOptions, signal: AbortSignal) => Promise<DnsServer>;
}

/** Opens the container's name server if one of its networks has names, and closes it if none has any more. */
export async function settleResolver(
  { catalogue, names, openDns }: SandboxResolverDeps,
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
      upstreams: () => live.upstreams,
      searchesFirst: () => live.searchesFirst,
    },
    signal,
  );
}
