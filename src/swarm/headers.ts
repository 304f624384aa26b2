// Request headers in which Weft adds facts to swarmkit's own messages. dockerd ignores them.

/** Identifies Weft agents. */
export const agentHeader = "weft-agent";
/** Contains the address that a Weft agent advertises to other nodes. */
export const advertisedHeader = "weft-advertised";
/** Marks a Weft agent's last heartbeat when it leaves the swarm. */
export const leavingHeader = "weft-leaving";
/** Marks a Weft agent's last heartbeat when its weftd stops and the next one takes over. */
export const returningHeader = "weft-returning";
/** Reports that a Weft agent takes `WeftRoute`. Earlier releases take configs and secrets in its place. */
export const routesHeader = "weft-routes";
/** Marks a Weft agent that takes the assignments for every node: settings of services, and attachable networks. */
export const sharedHeader = "weft-shared";
