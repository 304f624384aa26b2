import type { Clock } from "../../../lib/base/clock.ts";
import type { IpFamily } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Meter } from "../../../lib/base/meter.ts";
import type { Random } from "../../../lib/base/random.ts";
import type { Seal, Store } from "../../../lib/store/mod.ts";
import type { HostKernel, Kernel, SocketStore } from "../../kernel/mod.ts";
import type { DnsServer, DnsServerOptions } from "../dns/dns.ts";
import type { FileWatchOptions } from "../dns/watch-resolv-conf.ts";
import type { PluginDirectories } from "../drivers/plugins/mod.ts";
import type { ForwardingState } from "../firewall/forwarding.ts";
import type { NetworksConfig } from "../model/config.ts";
import type { PeerTable, SwarmNetworks } from "../model/swarm.ts";
import type { FlowEvent } from "../policy/flows/model.ts";
import type { BridgeModule } from "../policy/support.ts";
import type { HostListeners } from "../portmapping/host-listeners.ts";

/** The options that `daemon/` passes to this module. */
export interface NetworksOptions {
  readonly kernel: Kernel & Partial<Pick<HostKernel, "foreignChains">>;
  readonly store: Store;
  readonly seal: Seal;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly meter?: Meter;
  /** The directory for files of running containers. `<execRoot>/netns` has a file for each namespace. */
  readonly execRoot: string;
  readonly config: NetworksConfig;
  /** The engine's id. If no IPv6 pool is configured, it gives this engine one of its own. */
  readonly engineId?: string;
  /** Returns the node's swarm. It is called each time, because the node can join and leave swarms. */
  readonly swarm: () => SwarmNetworks;
  readonly peerTable: PeerTable;
  /** Receives the connections that network policy has evaluated. */
  readonly onFlows?: (events: readonly FlowEvent[]) => void;
  /** Whether ports are also published on IPv6; found out if not given. */
  readonly hasIpv6?: boolean;
  /** The host's forwarding settings; found out if not given. */
  readonly forwardingState?: (family: IpFamily) => ForwardingState;
  /** Puts our rule at the head of foreign FORWARD chains. For tests with a fake kernel, which has no such chains. */
  readonly forwardRule?: (signal: AbortSignal) => Promise<void>;
  /** br_netfilter. Tests with a fake kernel give their own. */
  readonly bridgeModule?: BridgeModule;
  /** The listeners of the host's programs. Tests with a fake kernel give their own. */
  readonly listeners?: HostListeners;
  /** Where network and IPAM plugins are looked for; undefined for Docker's directories. */
  readonly pluginDirectories?: PluginDirectories;
  /** Keeps the sockets of containers' name servers while no weftd runs. */
  readonly socketStore?: SocketStore | undefined;
  /** Watches the host's resolv.conf. Tests may give their own. */
  readonly watchResolvConf?: (options: FileWatchOptions) => Disposable;
  /** Opens a name server. Tests may give their own; the real one is in `dns/`. */
  readonly openDns?: (options: DnsServerOptions, signal: AbortSignal) => Promise<DnsServer>;
}
