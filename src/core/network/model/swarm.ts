import type { Cidr, IpAddress, MacAddress } from "../../../lib/base/ip.ts";
import type { Balancing } from "./balancing.ts";
import type { DataPath } from "./data-path-address.ts";
import type { Network, NetworkSpec, ServicePort, TaskPhase } from "./model.ts";
import type { Owner } from "./owner.ts";

/**
 * The interface that this module needs from whoever makes networks for several hosts: a swarm (`node/`), or a cluster
 * store (`cluster-store/`). `daemon/` passes it in.
 */
export interface SwarmNetworks {
  /** Set if a cluster store makes networks of this scope, on any host. */
  readonly scope?: "global";
  readonly role: "none" | "worker" | "manager";
  /** Whether the manager is locked, so that it knows no networks. */
  readonly isLocked?: boolean;
  /** The node's data-path address and UDP port; undefined outside a swarm. */
  readonly dataPath: DataPath | undefined;
  /** Whether the hosts are connected by WireGuard tunnels, or are about to be. */
  readonly hasTunnels?: boolean;
  /** Every network of the cluster, except the predefined ones. Only managers know them. */
  list(): readonly Network[];
  /** The network of `list` with this id. The cost does not depend on how many there are. */
  find?(networkId: string): Network | undefined;
  /** A network as the user requested it. The allocator leaves some settings out. Only managers know it. */
  requestedSpec?(networkId: string): NetworkSpec | undefined;
  /** `bridge` and `host`, as services name them. Only managers know them. */
  predefined(): readonly Network[];
  /** The overlays that containers may attach to. Workers know them too, if the leader runs Weft. */
  attachable?(): readonly Network[];
  /** The subnets that are being removed from an overlay of `attachable`. */
  retiringSubnets?(networkId: string): readonly Cidr[];
  /** Whether the leader has sent this name of a network. Workers need it, because their `list` is empty. */
  hasName?(name: string): boolean;
  /** Whether the swarm may have networks that this node has not heard of, as while it is cut off from the managers. */
  readonly mayHaveOtherNames?: boolean;
  create(spec: NetworkSpec, signal: AbortSignal): Promise<Network>;
  remove(networkId: string, signal: AbortSignal): Promise<void>;
  /** Asks the manager for an attachment and waits at most 20 s until the network is installed here. */
  attach(
    request: {
      readonly target: string;
      readonly addresses: readonly IpAddress[];
      readonly containerId: string;
      /** The addresses that belong to the container. A leader that runs Weft gives it one of them if it can. */
      readonly formerAddresses?: readonly ContainerAddress[];
      /** The endpoint, for a cluster store, which notifies the other hosts at once. */
      readonly endpoint?: AttachedEndpoint;
    },
    signal: AbortSignal,
  ): Promise<Attachment>;
  /**
   * Like `attach`, for a sandbox whose attachment the leader has freed. A cluster store has no leader.
   * @throws {EngineError} if no leader has decided.
   */
  reattach?(request: Parameters<SwarmNetworks["attach"]>[0], signal: AbortSignal): Promise<Reattachment>;
  detach(attachmentId: string): Promise<void>;
}

/** An address of a plain container, on the network with this id, or for a fixed address with this name. */
export interface ContainerAddress {
  readonly network: string;
  readonly address: IpAddress;
}

export interface Attachment {
  readonly attachmentId: string;
  readonly networkId: string;
  readonly addresses: readonly Cidr[];
}

export type Reattachment =
  | ({ readonly kind: "granted" } & Attachment)
  | { readonly kind: "refused"; readonly reason: string }
  | { readonly kind: "no-network" };

export interface AttachedEndpoint {
  readonly sandboxId: string;
  readonly name: string;
  readonly aliases: readonly string[];
  /** The hardware address, only if the user has chosen it. */
  readonly mac: MacAddress | undefined;
}

/** A remote endpoint. */
export interface OverlayPeer {
  readonly endpointId: string;
  readonly address: Cidr;
  readonly mac: MacAddress;
  readonly vtep: IpAddress;
  /** Whether the host that runs the endpoint is a Weft node. */
  readonly isWeft?: boolean;
  /** Whether this is a Weft node's own endpoint on ingress, where connections from outside enter. */
  readonly isEntry?: boolean;
  /** Set if its host takes packets for it without VXLAN, at this hardware address. */
  readonly hostMac?: MacAddress;
  /** Whose endpoint it is, for network policy. Other engines and earlier releases do not say. */
  readonly owner?: Owner;
  /** Set for an entry, from the release with network policy on. */
  readonly host?: {
    readonly addresses: readonly IpAddress[];
    readonly judgesClients: boolean;
    readonly sendsProxyHeader: boolean;
  };
}

/** A name of a remote endpoint on a swarm network, from gossip. */
export interface RemoteName extends Balancing {
  readonly endpointId: string;
  readonly name: string;
  readonly serviceName: string;
  readonly serviceId: string;
  readonly virtualIp: IpAddress | undefined;
  readonly address: IpAddress;
  /** The same two addresses in IPv6, if the endpoint has one. Other engines do not send them. */
  readonly ipv6?: { readonly address: IpAddress; readonly virtualIp: IpAddress | undefined };
  readonly serviceAliases: readonly string[];
  readonly taskAliases: readonly string[];
  /** A plain container is `active`. What follows for a task is decided in `task-traffic.ts`. */
  readonly phase: TaskPhase;
  /** Published ports; only set on ingress. */
  readonly ingressPorts: readonly ServicePort[];
  /** Ports on all networks except ingress, if there are any. Other engines do not send them. */
  readonly ports?: readonly ServicePort[];
  /** The version of the service that `Balancing` and `ports` are from, if the task's node knows it. */
  readonly settingsVersion?: number;
  /** Whether the host that runs the task is a Weft node. */
  readonly isWeft: boolean;
  /** Whether the task expects a PROXY protocol header from the relays of IPv6 clients. */
  readonly readsProxyHeader?: true;
  /** Only set on ingress: the task's other networks, where a client's address may belong to another container. */
  readonly near?: readonly Cidr[];
  /**
   * The advertised address of the node that owns the record; undefined for this host's own records, or if it is not
   * known.
   */
  readonly owner: IpAddress | undefined;
}

/**
 * The interface that the overlay driver needs from gossip; `daemon/` adapts `gossip/` to it (tables overlay_peer_table and
 * endpoint_table).
 */
export interface PeerTable {
  join(networkId: string): Promise<void>;
  leave(networkId: string): void;
  publishPeer(networkId: string, peer: OverlayPeer): void;
  withdrawPeer(networkId: string, endpointId: string): void;
  publishName(networkId: string, name: RemoteName): void;
  withdrawName(networkId: string, endpointId: string): void;
  /** Reports current peers and every change. The listener gets the complete state of one endpoint. */
  watchPeers(networkId: string, listener: (endpointId: string, peer: OverlayPeer | undefined) => void): Disposable;
  watchNames(networkId: string, listener: (endpointId: string, name: RemoteName | undefined) => void): Disposable;
  /**
   * Calls `listener` once, after the first exchange with the network's other nodes since this process started.
   * Everything they sent has then been reported.
   */
  whenSynced(networkId: string, listener: () => void): Disposable;
  /** Whether that includes the records of nodes that were away, from the previous process. */
  readonly knowsAbsentNodes?: boolean;
  /**
   * Reports endpoints that will never close the connections that they still have: those of a lost host, and tasks of
   * any Weft node that have ended, whose last packets may have been lost.
   */
  watchAbandoned?(
    networkId: string,
    listener: (endpoint: Pick<RemoteName, "endpointId" | "address" | "ipv6">) => void,
  ): Disposable;
  peers(networkId: string): readonly { readonly name: string; readonly address: IpAddress }[];
  /** compat: with a cluster store, `network inspect` shows the containers of all hosts. */
  containers?(networkId: string): readonly (OverlayPeer & { readonly name: string })[];
  /** Names of the network's other nodes. */
  others?(networkId: string): readonly string[];
  /** Announces which stopping endpoints of other nodes get no new connections from here. Replaces the previous list. */
  publishDrainAcks?(networkId: string, endpoints: readonly string[]): void;
  /** Reports the same lists of other nodes, by node name. */
  watchDrainAcks?(
    networkId: string,
    listener: (node: string, endpoints: readonly string[] | undefined) => void,
  ): Disposable;
}
