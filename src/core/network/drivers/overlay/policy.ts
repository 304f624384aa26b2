import type { Netns } from "../../../kernel/mod.ts";
import type { Endpoint, Network } from "../../model/model.ts";
import type { OverlayPeer } from "../../model/swarm.ts";

/** Network policy follows the overlays through this interface, and adds fields to their peer records. */
export interface OverlayPolicy {
  /** Undefined if the remote endpoint has gone. */
  setPeer(network: Network, endpointId: string, peer: OverlayPeer | undefined): void;
  describe(network: Network, endpoint: Endpoint): Pick<OverlayPeer, "owner" | "host">;
  /** Resolves when the rules are in force in the network's namespace. Called before each endpoint gets its link. */
  openOverlay(networkId: string, ns: Netns, bridges: readonly string[]): Promise<void>;
  /** Called before the namespace is removed. */
  closeOverlay(networkId: string, signal: AbortSignal): Promise<void>;
  /** Called when this host stops following the network's peers. */
  forgetPeers(networkId: string): void;
}
