import type { FileWatchOptions } from "../dns/watch-resolv-conf.ts";
import type { DnsPartOptions } from "../dns/wire.ts";
import type { FirewallPartOptions } from "../firewall/wire.ts";
import type { Environment } from "../model/host.ts";
import type { NetworksPartOptions } from "../networks/wire.ts";
import type { PolicyPartOptions } from "../policy/wire.ts";
import type { PortsPartOptions } from "../portmapping/wire.ts";

/** The options that `daemon/` passes to this module. */
export interface NetworksOptions
  extends Environment,
    FirewallPartOptions,
    PolicyPartOptions,
    PortsPartOptions,
    NetworksPartOptions,
    DnsPartOptions {
  /** Puts our rule at the head of foreign FORWARD chains. For tests with a fake kernel, which has no such chains. */
  readonly forwardRule?: (signal: AbortSignal) => Promise<void>;
  /** Watches the host's resolv.conf. Tests may give their own. */
  readonly watchResolvConf?: (options: FileWatchOptions) => Disposable;
}
