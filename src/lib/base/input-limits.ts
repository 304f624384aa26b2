// The most that one object may have of each thing. docs/network-limits.md has the same table.

export const inputLimits = {
  /** The entries of any other list or map. */
  entries: 10_000,
  /** The labels of any object. Each feature reads them. */
  labels: 2000,
  /** The words of a container's or an exec's command. Scripts pass whole lists of files. */
  words: 50_000,
  /** The exposed or published ports of a container. It is enough for every port of TCP, UDP and SCTP. */
  containerPorts: 200_000,
  /** The published ports of a service. Each of its tasks lists them in gossip. */
  servicePorts: 40_000,
  /** Each list of mounts, devices, secrets or configs. */
  mounts: 2000,
  /** The networks of a container or service, and the subnets of a network. */
  networks: 1000,
  /** Each list by which tasks are placed. The scheduler checks it for every node. */
  placementRules: 1000,
  replicas: 100_000,
} as const;
