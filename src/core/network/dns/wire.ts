import type { Host } from "../model/host.ts";
import type { DnsServer, DnsServerOptions } from "./dns.ts";
import { AnswerCache, openDnsServer, openNameTable, QueryLog, UpstreamLog } from "./mod.ts";
import { openPeerResolver, type PeerResolvers } from "./peer-resolver.ts";

export interface DnsPartOptions {
  /** Opens a name server. Tests may give their own; the real one is in `dns/`. */
  readonly openDns?: (options: DnsServerOptions, signal: AbortSignal) => Promise<DnsServer>;
}

export type DnsPart = ReturnType<typeof wireDns>;

export function wireDns(parts: Host & DnsPartOptions) {
  const { kernel, config, clock, random, log, meter } = parts;
  const names = openNameTable();
  const upstreamLog = new UpstreamLog(clock);
  const common = { kernel, clock, random, log, meter };
  const ofContainers = {
    ...common,
    keeper: parts.socketStore,
    silentUpstreams: new Set<string>(),
    upstreamLog,
    cache: config.dnsCache ? new AnswerCache(clock) : undefined,
  };
  const ofPeers = { ...common, names, servers: config.dns.servers };
  const openDns = parts.openDns ?? ((options, signal) => openDnsServer(ofContainers, options, signal));
  const resolvers: PeerResolvers = { open: (peer, signal) => openPeerResolver(ofPeers, peer, signal) };
  return { names, upstreamLog, queries: new QueryLog(clock), openDns, resolvers };
}
