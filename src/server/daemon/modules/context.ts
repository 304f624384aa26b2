import type { NetworkModule } from "../../../core/network/mod.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import type { Log, RecentLines } from "../../../lib/base/log.ts";
import type { Meter } from "../../../lib/base/meter.ts";
import type { Random } from "../../../lib/base/random.ts";
import type { Seal, Store } from "../../../lib/store/mod.ts";
import type { Feature, FeatureHost } from "../../../swarm/feature/mod.ts";
import type { ApiModules } from "../../api/mod.ts";
import type { DaemonConfig } from "../config.ts";
import type { HostSettings } from "../host-daemon/settings.ts";

export interface ModulesOptions extends DaemonOptions {
  /** The directory `<data root>/weft`. */
  readonly weftRoot: string;
  readonly sealKey: Uint8Array;
  readonly engineId: string;
  readonly meter: Meter;
  readonly features: readonly Feature[];
  /** The host, with the fields that the features have prepared. */
  readonly prepared: FeatureHost;
  readonly onNetwork: (network: NetworkModule) => void;
  /** Resolves when the API can be reached. */
  readonly listening: Promise<void>;
  /** Requests that managers forward are served with these. */
  readonly apiModules: Promise<ApiModules>;
}

/** The functions in this folder open the modules with this. */
export interface ModuleContext {
  readonly options: ModulesOptions;
  /** Nearly every module takes these parts. */
  readonly base: { readonly store: Store; readonly seal: Seal; readonly clock: Clock; readonly random: Random };
  readonly log: (room: string) => Log;
}

export interface DaemonOptions {
  /** This is read at every use, because SIGHUP can change the configuration. */
  readonly config: () => DaemonConfig;
  readonly log: Log;
  readonly recentLines: Pick<RecentLines, "list">;
  readonly clock: Clock;
  readonly random: Random;
  /** Ends this daemon and starts another one in its place. */
  readonly restart: () => void;
  /** Whether all containers and tasks end: weftd is stopped without live restore, or its host shuts down. */
  readonly isLastStop: () => Promise<boolean>;
  /** Set for this host's weftd. */
  readonly host: HostSettings | undefined;
}
