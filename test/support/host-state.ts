// Shell scripts that print the state of a host for diagnostics.ts. They only read, and send no packets.

/** Prints each command above its output. The time limit is for a daemon that hangs. */
const defineShow = 'show() { echo; echo "# $*"; timeout 20 "$@" 2>&1; }';

/** The rules, links, routes and connections of the script's own network namespace, and of those of the host's networks and containers. */
export function kernelStateScript(execRoot: string): string {
  const readings = [
    "nft list ruleset",
    "ip -d -s address",
    "ip rule",
    "ip route show table all",
    "ip neighbour",
    "bridge fdb",
    "ss -tnoi",
    "grep -m 2000 -v TIME_WAIT /proc/net/nf_conntrack",
  ];
  // Tests without a lab also run this when they pass, so it enters each namespace only once.
  const readAll = readings.map((words) => `echo; echo "# $0: ${words}"; ${words}`).join("; ");
  return `set +e
    for namespace in /proc/self/ns/net '${execRoot}'/netns/*; do
      [ -e "$namespace" ] || continue
      timeout 60 nsenter --net="$namespace" sh -c '${readAll}' "$namespace" 2>&1
    done; true`;
}

/** Containers, nodes and tasks. `network inspect --verbose` has the peers and records that the host knows by gossip. */
export function daemonStateScript(socket: string): string {
  return `set +e; ${defineShow}
    export DOCKER_HOST='unix://${socket}'
    show docker ps --all --no-trunc || exit
    show sh -c 'docker network inspect --verbose $(docker network ls -q)'
    show docker node ls || exit
    show sh -c 'docker service ls -q | xargs -r docker service ps --no-trunc'`;
}
