import type { ContainerList } from "../../core/engine/mod.ts";
import type { GossipMember } from "../../core/gossip/mod.ts";
import type { Networks, SwarmNetworks } from "../../core/network/mod.ts";
import type { Swarm } from "../../swarm/shared/mod.ts";
import type { Doctor } from "../doctor/mod.ts";
import type { HttpProxy } from "../http-routing/mod.ts";

/** The sources that are read at every request for the metrics. */
export interface MetricSources {
  readonly host: {
    readonly id: string;
    readonly machine: string;
    readonly kernelVersion: string;
    readonly operatingSystem: string;
    readonly osVersion: string;
    readonly weftVersion: string;
    readonly gitCommit: string;
    readonly snapshotter: string;
    readonly cpus: number;
    readonly memoryBytes: number;
  };
  /** The Docker version that this engine is compatible with. */
  readonly dockerVersion: string;
  readonly events: { readonly published: number; readonly listeners: number };
  readonly containers: Pick<ContainerList, "list">;
  readonly networks: Pick<Networks, "list" | "endpoints" | "sandbox" | "encryption">;
  readonly swarm: Pick<Swarm, "info" | "nodes" | "control" | "certificatesEnd"> & {
    readonly networks: Pick<SwarmNetworks, "list" | "predefined">;
  };
  readonly proxies: Pick<HttpProxy, "traffic">;
  readonly members: () => readonly GossipMember[];
  readonly doctor: Pick<Doctor, "glance" | "linkGauges">;
}
