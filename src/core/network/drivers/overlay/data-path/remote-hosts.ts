import { leaveGroup } from "../../../../../lib/base/groups.ts";
import type { IpAddress } from "../../../../../lib/base/ip.ts";
import type { OverlayPeer } from "../../../model/swarm.ts";

export interface OverlayNetwork {
  readonly id: string;
  readonly isEncrypted: boolean;
}

export interface RemoteEndpoint {
  readonly network: OverlayNetwork;
  readonly peer: OverlayPeer;
}

/**
 * Whether a probe on `ingress` shows the path of the endpoint's packets. Encrypted networks use IP protocol 50 and the
 * others UDP, and a firewall may pass only one of them.
 */
export function sharesPath({ network }: RemoteEndpoint, ingress: OverlayNetwork): boolean {
  return network.isEncrypted === ingress.isEncrypted;
}

/** The endpoints of other hosts on this host's overlays, by the hosts' data path addresses. Pure. */
export class RemoteHosts {
  readonly #endpoints = new Map<string, RemoteEndpoint>();
  readonly #byHost = new Map<IpAddress, Map<string, RemoteEndpoint>>();

  /** Stores or removes an endpoint. Returns the hosts that had it or have it now. */
  put(network: OverlayNetwork, endpointId: string, peer: OverlayPeer | undefined): ReadonlySet<IpAddress> {
    const key = keyOf(network.id, endpointId);
    const before = this.#endpoints.get(key)?.peer;
    if (before !== undefined) leaveGroup(this.#byHost, before.vtep, key);
    if (peer === undefined) this.#endpoints.delete(key);
    else {
      const endpoint = { network, peer };
      this.#endpoints.set(key, endpoint);
      this.#byHost.getOrInsertComputed(peer.vtep, () => new Map()).set(key, endpoint);
    }
    return new Set([before?.vtep, peer?.vtep].filter((host) => host !== undefined));
  }

  endpoint(networkId: string, endpointId: string): RemoteEndpoint | undefined {
    return this.#endpoints.get(keyOf(networkId, endpointId));
  }

  hosts(): readonly IpAddress[] {
    return [...this.#byHost.keys()];
  }

  /** The hosts with an endpoint on one of these networks. */
  hostsOn(networkIds: Pick<ReadonlySet<string>, "has">): readonly IpAddress[] {
    const isOnOne = ({ network }: RemoteEndpoint) => networkIds.has(network.id);
    return [...this.#byHost].flatMap(([host, endpoints]) => (endpoints.values().some(isOnOne) ? host : []));
  }

  endpointsOn(host: IpAddress): readonly RemoteEndpoint[] {
    return [...(this.#byHost.get(host)?.values() ?? [])];
  }

  /**
   * The addresses at which a host can be probed; none if it has only its own endpoint on ingress, because nothing is
   * sent there. A Weft node marks that endpoint, and policy may keep its tasks from replying. dockerd marks none.
   */
  targets(host: IpAddress, ingress: OverlayNetwork): readonly IpAddress[] {
    const endpoints = this.endpointsOn(host).filter((endpoint) => sharesPath(endpoint, ingress));
    if (endpoints.length < 2) return [];
    return endpoints
      .filter(({ network, peer }) => network.id === ingress.id && (peer.isEntry === true || peer.isWeft !== true))
      .map(({ peer }) => peer.address.address);
  }
}

function keyOf(networkId: string, endpointId: string): string {
  return `${networkId} ${endpointId}`;
}
