import { routingTables } from "../../../core/kernel/mod.ts";
import type { HostTunnels, PeerReport } from "../../../core/underlay/mod.ts";
import { advise, onNode, run } from "../remedy.ts";
import { type Cause, cause, type HostCheck } from "./check.ts";
import type { HostReadings, SwarmReadings } from "./readings.ts";

/** Checks the WireGuard tunnels of a swarm that has them. Pure. */
export const underlayCheck: HostCheck = {
  name: "WireGuard tunnels",
  seen: ({ underlay }) => {
    if (underlay === undefined) return "not used";
    const count = (path: PeerReport["path"]) => underlay.peers.filter((peer) => peer.path === path).length;
    return `${count("direct")} direct, ${count("relayed")} relayed, ${count("tcp")} over TCP`;
  },
  find: ([before, { underlay, bypassedPackets = 0n }]) => {
    if (underlay === undefined) return [];
    if (underlay.fault !== "") return [withoutDevice(underlay)];
    const wasLost = new Set(before.underlay?.peers.filter(isLost).map(({ nodeId }) => nodeId));
    const paths = underlay.peers.flatMap((peer) => {
      if (isLost(peer)) return wasLost.has(peer.nodeId) ? withoutPath("this host", underlay.port, peer) : [];
      return peer.path === "tcp" ? overTcp(underlay.port, peer) : [];
    });
    const bypassed = bypassedPackets - (before.bypassedPackets ?? bypassedPackets);
    return bypassed > 0n ? [...paths, outsideTunnels(bypassed)] : paths;
  },
};

/** A node that is down is reported as such. */
export const isLost = ({ path, isDown }: PeerReport): boolean => path === "none" && !isDown;

/** The readings without nodes that gossip misses because no tunnel leads there. Opening gossip's port would not help. */
export function withoutLostPaths({ swarm, underlay }: HostReadings): SwarmReadings {
  const lost = new Set(underlay?.peers.filter(isLost).map(({ address }) => address));
  return { ...swarm, silent: swarm.silent.filter((address) => !lost.has(address)) };
}

function withoutDevice({ fault: problem }: HostTunnels): Cause {
  return cause("WEFT701", "error", {
    what: "this host cannot open its WireGuard tunnels, so its containers may not reach those on other hosts",
    evidence: [problem],
    remedy: "fix the error above; weftd retries automatically",
  });
}

function outsideTunnels(packets: bigint): Cause {
  return cause("WEFT704", "error", {
    what: "packets of encrypted networks leave this host outside the tunnels, so they may not arrive",
    evidence: [`${packets} packets just now`],
    remedy: `ip rule shows which routing rules come before priority ${routingTables.tunnels.firstRule}; move those that match behind Weft's`,
  });
}

export function withoutPath(
  host: string,
  port: number,
  { name, address, tried, relays, lastContactMs }: PeerReport,
): Cause {
  const hasRelays = relays.length > 0;
  return cause("WEFT702", "error", {
    what: `${host} finds no path to ${name}, neither directly nor through a relay`,
    evidence: [
      lastContactMs === null
        ? `${name} has never answered`
        : `${name} last answered ${Math.round(lastContactMs / 1000)} s ago`,
      tried.length === 0
        ? "it has no address that can be tried from here"
        : `no answer from ${tried.join(", ")} by UDP`,
      hasRelays ? `no answer through ${relays.join(", ")}` : `${host} reaches no relay`,
    ],
    remedy: hasRelays
      ? onNode(
          name,
          advise`run ${run`weft doctor`} on ${name}: it must reach one of these relays on UDP ${port}. A relay's own firewall must let packets from weft-wg be forwarded to weft-wg`,
        )
      : `allow UDP ${port} from ${host} to a manager, or make a host that both reach a relay: docker node update --label-add weft.relay=true NODE`,
    peers: [address],
  });
}

function overTcp(port: number, { name, address, tried }: PeerReport): Cause {
  return cause("WEFT703", "warning", {
    what: `the tunnel to ${name} runs over TCP, which is slow and stops while weftd restarts`,
    evidence: tried.length === 0 ? [] : [`no answer from ${tried.join(", ")} by UDP`],
    remedy: advise`allow UDP ${port} to the manager, in cloud firewalls and security groups too; if only another UDP port is open: ${run`weft underlay enable --fallback-port PORT`}`,
    peers: [address],
  });
}
