import type { AddressStatus, Finding, Flow, NodeTraffic, NodeTunnels, PeerStatus } from "../api/mod.ts";

/** The lists of objects that the page knows. The server reads them from Docker's API. */
export interface Lists {
  readonly nodes: NodeView;
  readonly services: ServiceView;
  readonly tasks: TaskView;
  readonly networks: NetworkView;
  /** Only the containers of this host, without those of tasks. */
  readonly containers: ContainerView;
}
export type Kind = keyof Lists;

/** The host of the daemon that is asked. */
export interface HostView {
  readonly name: string;
  readonly nodeId: string;
  /** One of `inactive`, `pending`, `active`, `error`, `locked`. */
  readonly swarm: string;
  readonly swarmError: string;
  /** Whether the daemon is a manager, so that it knows nodes, services and tasks. */
  readonly isManager: boolean;
  readonly engine: "weft" | "docker";
  readonly version: string;
}

export interface NodeView {
  readonly id: string;
  readonly name: string;
  readonly isManager: boolean;
  readonly isLeader: boolean;
  /** For managers `reachable` or `unreachable`; empty for workers. */
  readonly reachability: string;
  /** One of `ready`, `down`, `disconnected`, `unknown`. */
  readonly state: string;
  readonly message: string;
  /** One of `active`, `pause`, `drain`. */
  readonly availability: string;
  readonly version: string;
  readonly address: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly changedMs: number;
}

export interface ServiceView {
  readonly id: string;
  readonly name: string;
  readonly stack: string;
  readonly mode: "replicated" | "global" | "replicated-job" | "global-job";
  /** undefined: one task on each node that fits. */
  readonly replicas: number | undefined;
  readonly image: string;
  readonly ports: readonly PortView[];
  readonly networks: readonly Attachment[];
  /** The values of the labels `weft.address`, `weft.affinity` and `weft.egress`. */
  readonly address?: string | undefined;
  readonly affinity?: string | undefined;
  readonly egress?: string | undefined;
  /** The state of the last update, such as `updating`, `paused` or `rollback_paused`; empty when there was none. */
  readonly update: string;
  readonly updateMessage: string;
  readonly createdMs: number;
}

export interface PortView {
  readonly published: number;
  readonly target: number;
  readonly protocol: string;
  /** Whether the port is only open on the nodes where a task runs. */
  readonly isHostMode: boolean;
}

/** A place on a network; `address` may be empty. */
export interface Attachment {
  readonly network: string;
  readonly address: string;
}

export interface TaskView {
  readonly id: string;
  /** The service's id; empty for a plain container on a swarm network. */
  readonly service: string;
  readonly slot: number;
  readonly node: string;
  /** Docker's name for the state, such as `running`, `preparing` or `failed`. */
  readonly state: string;
  readonly desired: string;
  readonly sinceMs: number;
  readonly createdMs: number;
  /** The reason why the task has failed or waits. */
  readonly error: string;
  readonly container: string;
  /** The name of a plain container, if its node has reported it. */
  readonly containerName: string;
  readonly networks: readonly Attachment[];
}

export interface NetworkView {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
  readonly isOfSwarm: boolean;
  readonly subnets: readonly string[];
  readonly isInternal: boolean;
  readonly isAttachable: boolean;
  readonly isEncrypted: boolean;
  readonly isIngress: boolean;
  readonly hasMulticast?: true;
  readonly createdMs: number;
}

export interface ContainerView {
  readonly id: string;
  readonly name: string;
  readonly image: string;
  /** Docker's name for the state, such as `running`, `exited` or `restarting`. */
  readonly state: string;
  /** The state with details, such as `running (unhealthy)` or `exited (1)`. */
  readonly status: string;
  readonly ports: readonly string[];
  readonly networks: readonly Attachment[];
}

/** One line of the page's stream. */
export type Message =
  | { readonly kind: "host"; readonly host: HostView }
  /** All objects of a kind. */
  | { [K in Kind]: { readonly kind: "all"; readonly of: K; readonly items: readonly Lists[K][] } }[Kind]
  /** The current state of the objects in `ids`. Those that are not in `items` do not exist any more. */
  | {
      [K in Kind]: {
        readonly kind: "some";
        readonly of: K;
        readonly ids: readonly string[];
        readonly items: readonly Lists[K][];
      };
    }[Kind]
  /** The current traffic of a node's containers. A Weft node sends it every two seconds. */
  | { readonly kind: "traffic"; readonly traffic: NodeTraffic }
  /** New records of the flow log. */
  | { readonly kind: "flows"; readonly flows: readonly Flow[] }
  /** All findings of `weft doctor` on the host that is asked. They are sent again and again. */
  | { readonly kind: "findings"; readonly findings: readonly Finding[] }
  /** The WireGuard tunnels of all nodes; empty if the swarm has none. They are sent again and again. */
  | { readonly kind: "tunnels"; readonly nodes: readonly NodeTunnels[] }
  /** All floating addresses, and all WireGuard peers. They are sent again and again. */
  | { readonly kind: "addresses"; readonly addresses: readonly AddressStatus[] }
  | { readonly kind: "peers"; readonly peers: readonly PeerStatus[] }
  /** Every list was sent once. */
  | { readonly kind: "ready" }
  /** The daemon does not answer, for the reason in `why`, a sentence. The data on the page is old until the next `host`. */
  | { readonly kind: "lost"; readonly why: string }
  /** There is nothing new. This only shows that the connection is alive. */
  | { readonly kind: "quiet" };
