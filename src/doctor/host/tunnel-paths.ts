import type { IpAddress } from "../../base/ip.ts";
import { type Cause, cause, type HostCheck } from "./check.ts";
import type { HostReadings } from "./readings.ts";

/** Checks that packets of tunnels reach each other host and come back, as containers' packets must. Pure. */
export const tunnelPathCheck: HostCheck = {
  name: "connections to other hosts",
  isTrying: true,
  seen: ({ tries, networks }) => {
    const tunnels = tries?.tunnels;
    if (tunnels !== undefined) return `packets of ${tunnels.mtuBytes} bytes sent to ${tunnels.hosts.length} hosts`;
    if (!networks.some(({ driver }) => driver === "overlay")) return "there is no overlay network here";
    return { untested: "they are tested on the network ingress, which is not on this host" };
  },
  find: ([, { tries, swarm, underlay }]) => {
    if (tries?.tunnels === undefined) return [];
    const { mtuBytes, hosts } = tries.tunnels;
    // Hosts that are known to be down are left out, because another finding reports them.
    const down = new Set(swarm.nodes.filter(({ isDown }) => isDown).map(({ address }) => address));
    // So are those to which no tunnel leads.
    for (const { address, path } of underlay?.peers ?? []) if (path === "none") down.add(address);
    const tried = hosts.filter(({ host }) => !down.has(host) && !swarm.silent.includes(host));
    const behind = (isMeant: (largestBytes: number) => boolean) =>
      tried.filter(({ largestBytes }) => isMeant(largestBytes)).map(({ host }) => host);
    // Only with an answering manager is it known which hosts are down, so without one, silent hosts are not reported.
    const isCurrent = !swarm.isLeaderless && swarm.aloneMs === 0;
    const cut = isCurrent ? behind((bytes) => bytes === 0) : [];
    const narrow = behind((bytes) => bytes > 0 && bytes < mtuBytes);
    return [
      ...(cut.length > 0 ? [blocked(cut, tried.length, swarm)] : []),
      ...(narrow.length > 0 ? [tooLarge(narrow, mtuBytes, swarm)] : []),
    ];
  },
};

type Swarm = HostReadings["swarm"];

function named(hosts: readonly IpAddress[], { nodes }: Swarm): string {
  return hosts
    .map((host) => {
      const name = nodes.find(({ address }) => address === host)?.name;
      return name === undefined ? host : `${name} (${host})`;
    })
    .join(", ");
}

function blocked(hosts: readonly IpAddress[], tried: number, swarm: Swarm): Cause {
  const isAlone = hosts.length === tried && tried > 1;
  return cause("WEFT204", "error", {
    what: `containers here do not reach those on ${named(hosts, swarm)}: VXLAN packets get lost`,
    evidence: [
      `nothing came back from ${hosts.length} of ${tried} hosts, on UDP ${swarm.dataPort}`,
      ...(isAlone ? ["no host answers, so check this host's own firewall first"] : []),
    ],
    remedy: `allow UDP ${swarm.dataPort} between this host and ${hosts.join(", ")}, both ways, in cloud firewalls and security groups too; weft doctor A B, with a container on each host, shows in which direction they get lost`,
  });
}

function tooLarge(hosts: readonly IpAddress[], mtuBytes: number, swarm: Swarm): Cause {
  return cause("WEFT208", "error", {
    what: `packets of ${mtuBytes} bytes between containers here and those on ${named(hosts, swarm)} get lost, but smaller ones arrive`,
    evidence: [`VXLAN adds 50 bytes, so the network between the hosts must carry ${mtuBytes + 50}`],
    remedy: `raise the MTU between the hosts, or create the networks with a smaller one: docker network create --opt com.docker.network.driver.mtu=${mtuBytes - 100} …`,
  });
}
