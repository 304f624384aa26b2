import type { Hub } from "../../../lib/base/async.ts";
import type { Log } from "../../../lib/base/log.ts";
import { isGatewayBridge } from "../drivers/bridge/gateway-bridge.ts";
import type { NodeMesh } from "../ingress/mod.ts";
import type { Network, NetworkEvent } from "../model/model.ts";
import { ingressSandboxId } from "../model/scope.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { isImplicitGateway } from "../sandbox/live-sandbox.ts";
import type { Sandboxes } from "../sandbox/sandboxes.ts";
import type { SharedNetworks } from "./shared-networks.ts";

interface GatewayEndpointsDeps {
  readonly catalogue: Catalogue;
  readonly sandboxes: Pick<Sandboxes, "disconnectGateway" | "reconnectGateways">;
  readonly mesh: Pick<NodeMesh, "closeEntry">;
  readonly shared: Pick<SharedNetworks, "reopenIngress">;
  readonly events: Hub<NetworkEvent>;
  readonly log: Log;
}

/** compat: operators disconnect the endpoints `gateway_…` by force, to create docker_gwbridge with another subnet. */
export class GatewayEndpoints {
  readonly #deps: GatewayEndpointsDeps;

  constructor(deps: GatewayEndpointsDeps) {
    this.#deps = deps;
    deps.events.listen(({ action, network }) => {
      if (action !== "create" || !isGatewayBridge(network)) return;
      deps.sandboxes.reconnectGateways();
      deps.shared
        .reopenIngress(new AbortController().signal)
        .catch((error: unknown) => deps.log.error("cannot open the routing mesh on the new bridge", { error }));
    });
  }

  /** @returns false if the network has no such endpoint. */
  async disconnect(network: Network, name: string, signal: AbortSignal): Promise<boolean> {
    const { catalogue, sandboxes, mesh, log } = this.#deps;
    const endpoint = catalogue.endpointsOn(network.id).find(({ containerName }) => containerName === name);
    if (endpoint === undefined || !isImplicitGateway({ endpoint, network })) return false;

    const ingress = catalogue.networks().find(({ spec }) => spec.ingress);
    if (endpoint.sandboxId === ingressSandboxId && ingress !== undefined) {
      log.warn("the routing mesh is closed on this node until docker_gwbridge is created again or weftd restarts");
      await mesh.closeEntry(ingress, signal);
    }
    await sandboxes.disconnectGateway(endpoint.sandboxId, signal);
    return true;
  }
}
