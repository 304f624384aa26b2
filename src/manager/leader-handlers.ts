import type { SwarmNetworks } from "../network/mod.ts";
import type { NodeStreams, ServiceChanges } from "../swarm/swarm.ts";
import type { Administration } from "./administration.ts";
import type { LeaderHandlers } from "./quorum/leader-client.ts";

/** The functions that other managers may call while this one leads. */
export function leaderHandlers(
  services: ServiceChanges & NodeStreams,
  administration: Administration,
  networks: Pick<SwarmNetworks, "create" | "remove">,
): LeaderHandlers {
  return {
    "swarm.update": (change) => administration.update(...change),
    "swarm.unlockKey": () => administration.unlockKey(),
    "swarm.rotateNetworkKeys": () => administration.rotateNetworkKeys(),
    "swarm.updateNode": (change) => administration.updateNode(...change),
    "swarm.removeNode": (change) => administration.removeNode(...change),
    "swarm.release": ([nodeId]) => administration.release(nodeId),
    "swarm.askNode": (question) => administration.queryNode(...question),
    "swarm.enableUnderlay": ([request]) => administration.enableUnderlay(request),
    "swarm.disableUnderlay": () => administration.disableUnderlay(),
    "networks.create": ([spec], signal) => networks.create(spec, signal),
    "networks.remove": ([id], signal) => networks.remove(id, signal),
    "services.createService": ([spec]) => services.createService(spec),
    "services.updateService": (change) => services.updateService(...change),
    "services.removeService": ([id]) => services.removeService(id),
    "services.rebalance": ([terms, dryRun]) => services.rebalance(terms, dryRun),
    "services.createSecret": ([spec]) => services.createSecret(spec),
    "services.updateSecret": (change) => services.updateSecret(...change),
    "services.removeSecret": ([id]) => services.removeSecret(id),
    "services.createConfig": ([spec]) => services.createConfig(spec),
    "services.updateConfig": (change) => services.updateConfig(...change),
    "services.removeConfig": ([id]) => services.removeConfig(id),
    "services.putVersion": (version) => services.putVersion(...version),
    "services.saveRegistry": (login) => services.saveRegistry(...login),
    "services.removeRegistry": ([server]) => services.removeRegistry(server),
    "services.putResource": (resource) => services.putResource(...resource),
    "services.removeResource": (resource) => services.removeResource(...resource),
    "services.serviceLogs": ([selector, options], signal) => services.serviceLogs(selector, options, signal),
    "services.traffic": (_, signal) => services.traffic(signal),
  };
}
