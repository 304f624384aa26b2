import type { ContainerList } from "../../core/engine/mod.ts";
import type { GossipMember } from "../../core/gossip/mod.ts";
import type { Networks, SwarmNetworks } from "../../core/network/mod.ts";
import type { HostFacts, ServedModules } from "../../swarm/feature/mod.ts";
import type { Swarm } from "../../swarm/shared/mod.ts";

/** The sources that are read at every request for the metrics. */
export interface MetricSources extends Pick<ServedModules, "dockerVersion" | "events" | "readMetrics"> {
  readonly host: HostFacts;
  readonly containers: Pick<ContainerList, "list">;
  readonly networks: Pick<Networks, "list" | "endpoints" | "sandbox" | "encryption">;
  readonly swarm: Pick<Swarm, "info" | "nodes" | "control" | "certificatesEnd"> & {
    readonly networks: Pick<SwarmNetworks, "list" | "predefined">;
  };
  readonly members: () => readonly GossipMember[];
}
