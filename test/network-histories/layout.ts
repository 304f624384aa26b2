// The names and addresses that both sites have.

export const hostNumbers = [1, 2] as const;
/** Host 1 is the swarm's manager, and host 2 its worker. */
export type HostNumber = (typeof hostNumbers)[number];

/** A shorter name would at times be the beginning of an overlay's id, on one site. */
export const networkNames = ["net1", "net2", "net3", "net4", "net5"] as const;
export const containerNames = ["c1", "c2", "c3", "c4"] as const;
export const serviceNames = ["s1", "s2"] as const;
export const aliases = ["db", "web"] as const;
export const linkAlias = "linked";

/** A node pulls a task's image first. This registry is the host's own loopback, which refuses at once. */
export const taskImage = "127.0.0.1/toolbox";

/** Every container seems to serve this port, by TCP and UDP. */
export const serverPort = 80;
export const hostPorts = [8001, 8002, 8003] as const;
export const meshPorts = [9001, 9002] as const;

/** The switch: the hosts' router and name server, and a client and server outside. Nothing leads further. */
export const outside = { 4: "10.30.10.1", 6: "fd00:30::1" } as const;
export const outsideName = "outside.test";

export function hostAddresses(host: HostNumber) {
  return { 4: `10.30.10.11${host}`, 6: `fd00:30::11${host}` } as const;
}

/** The beginnings of the addresses in a network's own subnets. The switch has the address 1 in those of a LAN. */
export function prefixesOf(network: string, kind: "private" | "lan") {
  const [range, number] = [kind === "lan" ? 78 : 77, network.slice(-1)];
  return { 4: `10.${range}.${number}.`, 6: `fd00:${range}:${number}::` } as const;
}
