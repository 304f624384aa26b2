import { ThroughputCalls } from "../../lib/wire/gen/node_throughput_pb.ts";
import type { Feature } from "../../swarm/feature/mod.ts";
import { provide } from "../../swarm/shared/mod.ts";
import { throughputRoutes } from "./api/routes.ts";
import { ThroughputHandlers } from "./handlers.ts";

export const throughputFeature: Feature<{ readonly throughput: ThroughputHandlers }> = {
  start: ({ kernel, networks, containers, network, swarm }) => ({
    throughput: new ThroughputHandlers({
      kernel,
      networks,
      containers,
      examiner: network.examiner,
      dataPathAddress: () => swarm.networks.dataPath?.address,
      hasWireGuard: () => swarm.underlay.here() !== undefined,
    }),
  }),
  calls: (_host, started) =>
    provide(
      ThroughputCalls,
      started.then(({ throughput }) => throughput),
    ),
  routes: throughputRoutes,
};
