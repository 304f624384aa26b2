import { join } from "node:path";
import { FlowCalls } from "../../../lib/wire/gen/node_flows_pb.ts";
import type { Feature } from "../../../swarm/feature/mod.ts";
import { provide } from "../../../swarm/shared/mod.ts";
import { flowsRoutes } from "./api/routes.ts";
import { HostFlows } from "./host-flows.ts";
import { flowHandlers } from "./node-flows.ts";
import { type Flows, SwarmFlows } from "./swarm-flows.ts";

export const flowLogFeature: Feature<{ readonly flows: Flows }, { readonly hostFlows: HostFlows }> = {
  async prepare({ weftRoot, clock, random, meter, logOf, networkOpened }, stack) {
    const current = async (name: string, until: AbortSignal) => (await networkOpened).policy.currentFlows(name, until);
    const directory = join(weftRoot, "flows");
    return { hostFlows: stack.use(new HostFlows({ directory, clock, random, meter, log: logOf("flows"), current })) };
  },
  start: ({ hostFlows, swarm, clock }) => ({ flows: new SwarmFlows({ host: hostFlows, swarm, clock }) }),
  calls: ({ hostFlows }) => provide(FlowCalls, flowHandlers(hostFlows)),
  onFlows: (events, { hostFlows }) => hostFlows.record(events),
  routes: flowsRoutes,
};
